import type { Clock } from '../../base/index.js';
import type { GiveWay } from '../../store/index.js';

/**
 * How long the components wait after a client's write, in milliseconds. A client on this machine then finds a free
 * processor for its answer.
 */
const ANSWER_MS = 1;

/** Writes in quick succession wake the components only this often, in milliseconds. */
const PERIOD_MS = 5;

/** Lets clients have their answers before a manager's components look at their writes. */
export function answersFirst(clock: Clock): GiveWay {
  let lastMs = -Infinity;
  const delay = (next: () => void): void => {
    const nowMs = clock.monotonicMs();
    lastMs = Math.max(nowMs + ANSWER_MS, Math.min(lastMs, nowMs) + PERIOD_MS);
    clock.setTimer(lastMs - nowMs, next);
  };
  // A timer with a delay is slow to set, so that waits until the answer is sent too.
  return (next, origin) => void clock.setTimer(0, origin === 'transaction' ? () => delay(next) : next);
}
