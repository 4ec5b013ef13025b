import { sleep, type Clock } from '../clock.js';
import { errorText, isBug, isSwarmError, isTransient } from '../swarm-error.js';
import type { FeatureLog, Logger } from '../logger.js';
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

/** What a finding calls the failed code: a folder of `src/features`, or a part of one that users know by its own name. */
// biome-ignore format: a list of words
export type FeatureName =
  | 'adoption' | 'alerts' | 'automation' | 'backups' | 'certificates' | 'data' | 'deployments' | 'disks' | 'explain'
  | 'findings' | 'folders' | 'history' | 'images' | 'inventory' | 'jobs' | 'logins' | 'logs' | 'migrations' | 'paths'
  | 'placement' | 'previews' | 'proxy' | 'rebalance' | 'restores' | 'secret-versions' | 'sites' | 'start-order'
  | 'coordination' | 'stops' | 'tunnels' | 'usage' | 'users' | 'variables';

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
  report(feature: FeatureName, error: unknown): number {
    const { clock, log } = this.deps;
    const nowMs = clock.nowMs();
    const last = this.#failures.get(feature);
    const { sinceMs = nowMs, count = 0 } = last !== undefined && last.untilMs > nowMs ? last : {};
    this.#failures.set(feature, { sinceMs, untilMs: nowMs + RECOVERY_MS, count: count + 1 });
    logFailure(log, feature, error);
    return count + 1;
  }

  async run(
    feature: FeatureName,
    part: Part,
    isExpected: (error: unknown) => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    for (;;) {
      using attempt = new LinkedController(signal);
      try {
        return await part(attempt.signal);
      } catch (error) {
        if (signal.aborted || (isExpected(error) && !isBug(error))) throw error;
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
  feature: FeatureName,
  part: Part,
  isExpected: (error: unknown) => boolean = () => false,
): Part {
  return supervisor === undefined ? part : (signal) => supervisor.run(feature, part, isExpected, signal);
}

/**
 * For a `catch` around a feature's code that SwarmKit's components call. Rethrows expected errors, such as those of
 * the store, and every error if there is no supervisor.
 */
export function containBug(supervisor: Supervisor | undefined, feature: FeatureName, error: unknown): void {
  if (supervisor === undefined || (isSwarmError(error) && !isBug(error))) throw error;
  supervisor.report(feature, error);
}

/** Returns undefined if {@link containBug} has reported an error of the work. */
export function contained<T>(supervisor: Supervisor | undefined, feature: FeatureName, work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    containBug(supervisor, feature, error);
    return undefined;
  }
}

/** The logger of a feature, through which its loops report the errors that they survive. */
export function featureLog(supervisor: Supervisor | undefined, feature: FeatureName, log: Logger): FeatureLog {
  return {
    hasSupervisor: supervisor !== undefined,
    debug: (fields, message) => log.debug(fields, message),
    info: (fields, message) => log.info(fields, message),
    warn: (fields, message) => log.warn(fields, message),
    error: (fields, message) => log.error(fields, message),
    child: (fields) => featureLog(supervisor, feature, log.child(fields)),
    reportFailure: (error) => (supervisor ? supervisor.report(feature, error) : logFailure(log, feature, error)),
  };
}

/** For loops that features share with SwarmKit's components, whose errors end the node. */
export function isSupervised(log: Logger): log is FeatureLog {
  return 'hasSupervisor' in log && log.hasSupervisor === true;
}

/** For a `catch` that expects errors of the outside world, so that it does not hide a bug. */
export function reportBug(log: FeatureLog, error: unknown): undefined {
  if (isBug(error)) log.reportFailure(error);
}

/** Reports a bug, or an error that keeps coming. Returns the wait before the next attempt, in milliseconds. */
export function noteFailure(log: FeatureLog, error: unknown, failures: number): number {
  if (isBug(error) || (failures >= REFUSALS_MAX && !isTransient(error))) log.reportFailure(error);
  return backOffMs(failures, BACK_OFF);
}

function logFailure(log: Logger, feature: FeatureName, error: unknown): void {
  const stack = error instanceof Error ? error.stack : undefined;
  log.error({ feature, error: errorText(error), stack }, 'a feature has failed');
}
