import type { Clock } from '../clock.js';
import type { Logger } from '../logger.js';
import { errorText, isTransient } from '../swarm-error.js';
import { isSupervised, noteFailure } from './supervisor.js';

/**
 * Keeps one bad object from holding up the others in a loop that passes over them again and again. An object whose work
 * throws is skipped until its back-off has ended. Without a supervisor, the error goes to the caller.
 */
export class Isolation {
  readonly #failed = new Map<string, { readonly count: number; readonly dueMs: number }>();

  constructor(
    private readonly deps: { readonly clock: Clock; readonly log: Logger },
    private readonly signal: AbortSignal,
  ) {}

  hasFailed(key: string): boolean {
    return this.#failed.has(key);
  }

  /** The result of `work`, which may be a promise. Undefined if it fails or is skipped. */
  run<T>(key: string, work: () => Promise<T>): Promise<T | undefined> | undefined;
  run<T>(key: string, work: () => T): T | undefined;
  run(key: string, work: () => unknown): unknown {
    const { clock, log } = this.deps;
    if (!isSupervised(log)) return work();
    const { count = 0, dueMs = -Infinity } = this.#failed.get(key) ?? {};
    if (dueMs > clock.monotonicMs()) return undefined;
    this.#failed.delete(key);
    const fail = (error: unknown): void => {
      if (this.signal.aborted || isTransient(error)) throw error;
      log.warn({ object: key, error: errorText(error) }, 'cannot reconcile an object, will retry');
      this.#failed.set(key, { count: count + 1, dueMs: clock.monotonicMs() + noteFailure(log, error, count + 1) });
    };
    try {
      const result = work();
      return result instanceof Promise ? result.catch(fail) : result;
    } catch (error) {
      return fail(error);
    }
  }

  /** Ends a pass, and returns the time of the next one. An object that was due and has not come up is gone. */
  endPass(startMs: number, wakeAtMs: number | undefined): number | undefined {
    let nextMs = wakeAtMs;
    for (const [key, { dueMs }] of this.#failed) {
      if (dueMs <= startMs) this.#failed.delete(key);
      else nextMs = Math.min(nextMs ?? Infinity, dueMs);
    }
    return nextMs;
  }
}
