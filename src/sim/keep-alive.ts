import { sleep, type Clock } from '../base/index.js';
import type { KeepAliveEnd } from '../gossip/index.js';

/** Linux waits this long for the answer to a keep-alive, and as long before the next one. */
const PERIOD_MS = 1_024;
/** A closed connection is noticed within one step. Two connections take turns, so every second step has a keep-alive. */
const STEP_MS = PERIOD_MS / 4;

/** What the kernel sees of another host. */
export interface KeepAlivePath {
  /** Rejects if the other member does not reply. */
  readonly connect: () => Promise<unknown>;
  readonly isReachable: () => boolean;
  /** Whether the next keep-alive or its answer gets lost. */
  readonly isLost?: () => boolean;
  /** Whether the process that has replied still runs. */
  readonly isOpen: () => boolean;
  /** Whether the own process still runs. One that was killed goes no further. */
  readonly isAlive?: () => boolean;
}

/** The kernel's part of `GossipTransport.keepAlive`. The clock must be one that no stall of a process holds back. */
export async function simulateKeepAlive(
  clock: Clock,
  { connect, isReachable, isLost = () => false, isOpen, isAlive = () => true }: KeepAlivePath,
  onStarted: () => void,
  signal: AbortSignal,
): Promise<KeepAliveEnd> {
  try {
    await connect();
  } catch {
    signal.throwIfAborted();
    return 'closed';
  }
  onStarted();
  let failsAtMs = Infinity;
  for (let step = 1; ; step++) {
    await sleep(clock, STEP_MS, signal);
    if (!isAlive()) return new Promise<never>(() => undefined);
    const nowMs = clock.monotonicMs();
    if (nowMs + STEP_MS / 2 >= failsAtMs) return 'unanswered';
    if (isReachable() && !isOpen()) return 'closed';
    const isMissed = step % 2 === 0 && (!isReachable() || isLost());
    if (isMissed) failsAtMs = Math.min(failsAtMs, nowMs + PERIOD_MS);
  }
}
