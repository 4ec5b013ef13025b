import { canceled, LinkedController, WakeUp, type Clock } from '../../base/index.js';

/** The head start of the first attempt, which is ample for a login, and of each further one. */
const FIRST_MS = 3_000;
const NEXT_MS = 500;

/**
 * Starts the attempts in turn: each when the one before has failed or had its head start. The first success counts,
 * and the others are aborted.
 * @param discard takes a result that comes too late.
 * @throws AggregateError with the error of each attempt.
 */
export async function firstToAnswer<T>(
  clock: Clock,
  attempts: readonly ((signal: AbortSignal) => Promise<T>)[],
  discard: (late: T) => void,
  signal: AbortSignal,
): Promise<T> {
  const lives = new Set<LinkedController>();
  const running = [] as Promise<T>[];
  const ended = new WakeUp();
  const race = { isWon: false };
  const run = async (attempt: (inner: AbortSignal) => Promise<T>): Promise<T> => {
    using life = new LinkedController(signal);
    lives.add(life);
    try {
      const result = await attempt(life.signal);
      lives.delete(life);
      if (race.isWon) discard(result);
      race.isWon = true;
      for (const other of lives) other.abort(canceled('an attempt'));
      return result;
    } finally {
      lives.delete(life);
      ended.notify();
    }
  };
  for (const [at, attempt] of attempts.entries()) {
    if (at > 0) await ended.waitUntil(clock, clock.monotonicMs() + (at === 1 ? FIRST_MS : NEXT_MS), signal);
    if (race.isWon) break;
    const started = run(attempt);
    started.catch(() => undefined);
    running.push(started);
  }
  return Promise.any(running);
}
