import { getHeapStatistics } from 'node:v8';

import { delayOnGrid, SECOND_MS, sleep, type Clock } from '../../base/index.js';
import { loadKoffi, type NativeCall } from './koffi.js';

const CHECK_PERIOD_MS = 10 * SECOND_MS;

/** A process works while it uses more than this share of one processor. An idle worker uses a fifth of it. */
const BUSY_SHARE = 0.01;

/** A smaller growth is not worth the processor time of a full collection. */
const GROWTH_BYTES_MIN = 2 * 2 ** 20;

/** A collection stops the process for about 5 ms per MiB. A longer pause could delay heartbeats or answers to pings. */
const HEAP_BYTES_MAX = 48 * 2 ** 20;

/** What a process has used so far, and a way to return its free memory to the kernel. */
export interface ProcessResources {
  processorMs(): number;
  residentBytes(): number;
  heapBytes(): number;
  release(): void;
}

/**
 * Returns free memory to the kernel, once each time that the process has grown and become quiet. V8 and glibc would keep
 * it for the next work, which on most nodes is hours away. Rejects when the signal aborts.
 */
export async function releaseMemoryAfterWork(
  { clock, resources = new OwnResources() }: { readonly clock: Clock; readonly resources?: ProcessResources },
  signal: AbortSignal,
): Promise<never> {
  // The start of the process counts as work.
  let hasWorked = true;
  let releasedToBytes = 0;
  for (;;) {
    const startMs = clock.monotonicMs();
    const usedMs = resources.processorMs();
    await sleep(clock, delayOnGrid(clock, CHECK_PERIOD_MS), signal);
    const isBusy = resources.processorMs() - usedMs > BUSY_SHARE * (clock.monotonicMs() - startMs);
    if (hasWorked && !isBusy) {
      const hasGrown = resources.residentBytes() - releasedToBytes >= GROWTH_BYTES_MIN;
      if (hasGrown && resources.heapBytes() <= HEAP_BYTES_MAX) {
        resources.release();
        releasedToBytes = resources.residentBytes();
      }
    }
    hasWorked = isBusy;
  }
}

/** This process. It compacts its heap only if Node.js runs with `--expose-gc`. */
class OwnResources implements ProcessResources {
  #trim: NativeCall | undefined;

  processorMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  }

  residentBytes(): number {
    return process.memoryUsage.rss();
  }

  heapBytes(): number {
    return getHeapStatistics().used_heap_size;
  }

  release(): void {
    // Only this flavor also compacts the heap and shrinks the young generation.
    globalThis.gc?.({ type: 'major', execution: 'sync', flavor: 'last-resort' });
    this.#trim ??= loadMallocTrim();
    this.#trim?.(0);
  }
}

/** Undefined without Koffi, or with another C library than glibc. */
function loadMallocTrim(): NativeCall | undefined {
  try {
    return loadKoffi()?.load('libc.so.6').func('int malloc_trim(size_t)');
  } catch {
    return undefined;
  }
}
