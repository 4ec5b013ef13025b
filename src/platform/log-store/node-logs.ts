import { existsSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { dirname } from 'node:path';

import { Code, errorText, MINUTE_MS, OneAtATime, SECOND_MS, SwarmError, type Clock } from '../../base/index.js';
import type { Block, LogStore } from '../../features/logs/model/log-store.js';
import { logFile } from './log-file.js';
import { callOn, LogThread, type LogCalls } from './log-thread.js';

/** Tasks that together print more in a minute are a flood. */
const QUIET_BYTES_PER_MINUTE_MAX = 2 ** 20;

/** In a larger file, one deletion can take a second. */
const SMALL_FILE_BYTES_MAX = 32 * 2 ** 20;

/** A disk is slow if a write takes longer. That is a quarter of the shortest timeout of an election. */
const QUICK_MS_MAX = 250;

/** The calls of one round, such as a block of each task, share one look at the disk. */
const LOOK_VALID_MS = SECOND_MS;

/** How long the thread stays after it was last needed. Its start takes as much processor time as two idle minutes. */
const THREAD_STAYS_MS = 30 * MINUTE_MS;

const SEARCHES: ReadonlySet<keyof LogStore> = new Set(['contents', 'scan', 'gaps']);

export interface NodeLogsDeps {
  readonly clock: Clock;
  readonly startThread?: (path: string) => LogCalls;
  /** Waits for a write to the file's disk, without blocking this thread. Returns the file's size. */
  readonly tryDisk?: (path: string) => Promise<number>;
}

/**
 * The stored logs of a node. The main thread stores the few lines of quiet tasks. Whatever could delay a heartbeat goes
 * to a thread, which takes 10 MiB: a search, a flood, a large file, and everything while the disk is slow.
 */
export function nodeLogs(path: string, deps: NodeLogsDeps): LogStore {
  const logs = new NodeLogs(path, deps);
  return {
    append: (...given) => logs.call('append', given),
    addGap: (...given) => logs.call('addGap', given),
    contents: (...given) => logs.call('contents', given),
    scan: (...given) => logs.call('scan', given),
    gaps: (...given) => logs.call('gaps', given),
    // A node whose tasks have never printed a line needs no file.
    extent: (...given) => logs.callIfStored('extent', given),
    removeStack: (...given) => logs.callIfStored('removeStack', given),
    trim: (...given) => logs.callIfStored('trim', given),
    trimmedMs: () => logs.callIfStored('trimmedMs', []),
    close: () => logs.close(),
  };
}

/** Both threads use the same file, but never at the same time, so that calls take effect in their order. */
class NodeLogs {
  readonly #file: LogStore;
  readonly #turns = new OneAtATime();
  #thread: LogCalls | undefined;
  #threadUntilMs = -Infinity;
  #lookedMs = -Infinity;
  #minute = { startMs: -Infinity, bytes: 0 };
  #hasFile = false;
  #isClosed = false;

  constructor(
    private readonly path: string,
    private readonly deps: NodeLogsDeps,
  ) {
    this.#file = logFile(path, deps.clock);
  }

  async call<T>(method: keyof LogStore, given: readonly unknown[]): Promise<T> {
    if (this.#isClosed) throw new SwarmError(Code.UNAVAILABLE, 'the node is stopping');
    this.#hasFile = true;
    // The turn ends when the call is passed on. The thread keeps the order of its calls.
    const { result } = await this.#turns.run(async () => {
      if (await this.#needsThread(method, given)) return { result: this.#callThread(method, given) };
      await this.#stopThread();
      return { result: this.#callFile(method, given) };
    });
    return (await result) as T;
  }

  async callIfStored<T>(method: keyof LogStore, given: readonly unknown[]): Promise<T | undefined> {
    return this.#hasFile || existsSync(this.path) ? this.call<T>(method, given) : undefined;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#turns.run(async () => {
      await this.#stopThread();
      await this.#file.close().catch(() => undefined);
    });
  }

  async #needsThread(method: keyof LogStore, given: readonly unknown[]): Promise<boolean> {
    const isFlood = method === 'append' && this.#countBlock(given[1] as Block) > QUIET_BYTES_PER_MINUTE_MAX;
    if (isFlood || SEARCHES.has(method)) this.#keepThread();
    if (this.deps.clock.monotonicMs() < this.#threadUntilMs) return true;
    if (await this.#isFileQuick()) return false;
    this.#keepThread();
    return true;
  }

  #keepThread(): void {
    this.#threadUntilMs = this.deps.clock.monotonicMs() + THREAD_STAYS_MS;
  }

  /** Returns the bytes of the current minute. */
  #countBlock({ data }: Block): number {
    const nowMs = this.deps.clock.monotonicMs();
    if (nowMs - this.#minute.startMs >= MINUTE_MS) this.#minute = { startMs: nowMs, bytes: 0 };
    this.#minute.bytes += data.length;
    return this.#minute.bytes;
  }

  async #isFileQuick(): Promise<boolean> {
    const { clock, tryDisk = writeBeside } = this.deps;
    const startMs = clock.monotonicMs();
    if (startMs - this.#lookedMs < LOOK_VALID_MS) return true;
    const fileBytes = await tryDisk(this.path).catch(() => Infinity);
    this.#lookedMs = clock.monotonicMs();
    return fileBytes <= SMALL_FILE_BYTES_MAX && this.#lookedMs - startMs <= QUICK_MS_MAX;
  }

  async #callFile(method: keyof LogStore, given: readonly unknown[]): Promise<unknown> {
    const { clock } = this.deps;
    const startMs = clock.monotonicMs();
    // The work is done when the call returns.
    const result = callOn(this.#file, method, given);
    if (clock.monotonicMs() - startMs > QUICK_MS_MAX) this.#keepThread();
    return result.catch((error: unknown) => Promise.reject(new SwarmError(Code.UNAVAILABLE, errorText(error))));
  }

  async #callThread(method: keyof LogStore, given: readonly unknown[]): Promise<unknown> {
    if (this.#thread !== undefined) return this.#thread.call(method, given);
    this.#thread = this.deps.startThread?.(this.path) ?? new LogThread(this.path);
    try {
      return await this.#thread.call(method, given);
    } finally {
      // The last connection to close waits for the disk. So ours closes only when the thread has opened its own.
      await this.#file.close().catch(() => undefined);
    }
  }

  async #stopThread(): Promise<void> {
    await this.#thread?.close();
    this.#thread = undefined;
  }
}

/** Changes the time of the file's directory, and waits until the disk has it. */
async function writeBeside(path: string): Promise<number> {
  await using directory = await open(dirname(path));
  const now = new Date();
  await directory.utimes(now, now);
  await directory.sync();
  return existsSync(path) ? (await stat(path)).size : 0;
}
