import { sleep, type Clock } from '../clock.js';
import { errorText, isBug, isSwarmError, isTransient } from '../swarm-error.js';
import type { Logger } from '../logger.js';
import { backOffMs } from './back-off.js';
import { canceled, LinkedController } from './cancellation.js';

const BACK_OFF = { baseMs: 0, factorMs: 1_000, maxMs: 60_000 };

/** A feature has recovered when it has gone so long without an error. */
const RECOVERY_MS = 5 * 60_000;

/** A refusal is a failure once it has come this often in a row, which takes half a minute. */
const REFUSALS_MAX = 6;

/** How long a crash is reported. */
const CRASH_MS = 7 * 24 * 3_600_000;

/** Stands for the whole process among the names of features. */
export const WHOLE_PROCESS = 'swarmd';

type Part = (signal: AbortSignal) => Promise<void>;

/** Keeps an unexpected error in one feature from ending the node, and remembers which features have failed. */
export class Supervisor {
  readonly #failures = new Map<
    string,
    { readonly sinceMs: number; readonly untilMs: number; readonly count: number }
  >();

  /** @param crashedAtMs when the process last ended by such an error. */
  constructor(
    private readonly deps: { readonly clock: Clock; readonly log: Logger },
    crashedAtMs?: number,
  ) {
    if (crashedAtMs !== undefined) this.noteCrash(crashedAtMs);
  }

  noteCrash(crashedAtMs: number): void {
    this.#failures.set(WHOLE_PROCESS, { sinceMs: crashedAtMs, untilMs: crashedAtMs + CRASH_MS, count: 1 });
  }

  /** By feature: the time of its first error since it last recovered. */
  get failures(): ReadonlyMap<string, number> {
    const nowMs = this.deps.clock.nowMs();
    return new Map(
      [...this.#failures].flatMap(([name, { sinceMs, untilMs }]) => (untilMs > nowMs ? [[name, sinceMs]] : [])),
    );
  }

  /** Returns how many errors the feature has had since it last recovered. */
  report(feature: string, error: unknown): number {
    const { clock, log } = this.deps;
    const [nowMs, last] = [clock.nowMs(), this.#failures.get(feature)];
    const { sinceMs = nowMs, count = 0 } = last !== undefined && last.untilMs > nowMs ? last : {};
    this.#failures.set(feature, { sinceMs, untilMs: nowMs + RECOVERY_MS, count: count + 1 });
    log.error(
      { feature, error: errorText(error), stack: error instanceof Error ? error.stack : undefined },
      'a feature has failed',
    );
    return count + 1;
  }

  async run(feature: string, part: Part, isExpected: (error: unknown) => boolean, signal: AbortSignal): Promise<void> {
    for (;;) {
      using attempt = new LinkedController(signal);
      try {
        return await part(attempt.signal);
      } catch (error) {
        if (signal.aborted || isExpected(error)) throw error;
        attempt.abort(canceled(`the failed run of ${feature}`));
        await sleep(this.deps.clock, backOffMs(this.report(feature, error), BACK_OFF), signal);
      }
    }
  }
}

/**
 * Restarts a part with back-off after each unexpected error. Simulations have no supervisor, so that a bug fails them.
 * @param isExpected such errors go to the caller, as does the end of a session or of the leadership.
 */
export function supervised(
  supervisor: Supervisor | undefined,
  feature: string,
  part: Part,
  isExpected: (error: unknown) => boolean = () => false,
): Part {
  return supervisor === undefined ? part : (signal) => supervisor.run(feature, part, isExpected, signal);
}

/**
 * For a `catch` around a feature's code that SwarmKit's components call. Rethrows expected errors, such as those of
 * the store, and every error if there is no supervisor.
 */
export function containBug(supervisor: Supervisor | undefined, feature: string, error: unknown): void {
  if (supervisor === undefined || isSwarmError(error)) throw error;
  supervisor.report(feature, error);
}

/** Returns undefined if {@link containBug} has reported an error of the work. */
export function contained<T>(supervisor: Supervisor | undefined, feature: string, work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    containBug(supervisor, feature, error);
    return undefined;
  }
}

/** The logger of a feature, through which its loops report the errors that they survive. */
export function featureLog(supervisor: Supervisor | undefined, feature: string, log: Logger): Logger {
  if (supervisor === undefined) return log;
  return {
    debug: (fields, message) => log.debug(fields, message),
    info: (fields, message) => log.info(fields, message),
    warn: (fields, message) => log.warn(fields, message),
    error: (fields, message) => log.error(fields, message),
    child: (fields) => featureLog(supervisor, feature, log.child(fields)),
    reportFailure: (error) => supervisor.report(feature, error),
  };
}

/** For a `catch` that expects errors of the outside world, so that it does not hide a bug. */
export function reportBug(log: Logger | undefined, error: unknown): undefined {
  if (isBug(error)) log?.reportFailure?.(error);
}

/** Reports an error that is unexpected or keeps coming. Returns the wait before the next attempt, in milliseconds. */
export function noteFailure(log: Logger, error: unknown, failures: number): number {
  if (!isSwarmError(error) || (failures >= REFUSALS_MAX && !isTransient(error))) log.reportFailure?.(error);
  return backOffMs(failures, BACK_OFF);
}
