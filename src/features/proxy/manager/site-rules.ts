import {
  timestampFromMs,
  UrlCheck_State,
  type RequestCounts,
  type ServiceSpec,
  type SiteStates,
} from '../../../api/index.js';
import { checkTimeoutMsOf, START_TIMEOUT_MS } from '../model/check-labels.js';
import { isServerError, MAINTENANCE_STATUS, NO_ANSWER } from '../model/url-checks.js';
import { MINUTE_MS, WINDOW_MS } from './traffic.js';

/** What a proxy answers while the program behind it starts, and what many programs answer themselves in that time. */
const STARTING_STATUSES = [502, 503, 504, NO_ANSWER, MAINTENANCE_STATUS];

/** How long a URL may answer 5xx after a deployment or a restore, unless a label says otherwise. */
const TIMEOUT_MS = { warning: 30_000, error: 60_000, starting: START_TIMEOUT_MS };

/** How long a deployment waits for a proxy that can send the request. */
const UNCHECKED_MS = 30_000;

/** Checks must have failed for this long before they count as an outage. A restart of a database is over sooner. */
const OUTAGE_MS = 15_000;

/** Fewer requests than this say nothing about a site. */
const REQUESTS_MIN = 10;

/** A site has stopped working if its successful requests have fallen to this share of the usual number. */
const REMAINING_SHARE = 0.25;

/** The result of the last check of a URL. Times are monotonic. */
export interface Answer {
  readonly status: number;
  readonly askedMs: number;
  /** When the first check of the current series of failures, or of successes, was sent. */
  readonly sinceMs: number;
}

interface Wait {
  readonly spec: ServiceSpec | undefined;
  readonly hasWorked: boolean;
  /** It has failed without a break since before the change. */
  readonly wasFailing: boolean;
  readonly startedMs: number;
  readonly nowMs: number;
}

/** @param answer to a request that was sent after the wait had started. */
export function checkState(answer: Answer | undefined, wait: Wait): UrlCheck_State {
  const { spec, startedMs, nowMs } = wait;
  const { PENDING, ANSWERED, FAILED, SKIPPED } = UrlCheck_State;
  if (answer !== undefined && !isServerError(answer.status)) return ANSWERED;
  const usualMs = STARTING_STATUSES.includes(answer?.status ?? 0) ? TIMEOUT_MS.starting : TIMEOUT_MS.error;
  const failure = failureState(answer, wait);
  const endMs = startedMs + (checkTimeoutMsOf(spec) ?? (failure === FAILED ? usualMs : TIMEOUT_MS.warning));
  if (answer !== undefined && answer.askedMs >= endMs) return failure;
  return nowMs - (answer === undefined ? startedMs : endMs) < UNCHECKED_MS ? PENDING : SKIPPED;
}

function failureState(answer: Answer | undefined, { hasWorked, wasFailing }: Wait): UrlCheck_State {
  if (answer?.status === MAINTENANCE_STATUS) return UrlCheck_State.MAINTENANCE;
  if (!hasWorked) return UrlCheck_State.NEVER_WORKED;
  return wasFailing ? UrlCheck_State.FAILED_BEFORE : UrlCheck_State.FAILED;
}

/** Sorts the failing routes into those in maintenance and the others. Without an answer, the stored result stays. */
export function sortedFailures(stored: SiteStates, answers: ReadonlyMap<string, Answer | undefined>, nowMs: number) {
  const inMaintenance = [...answers].flatMap(([id, answer]) =>
    (answer ? answer.status === MAINTENANCE_STATUS : stored.inMaintenance.includes(id)) ? id : [],
  );
  const others = [...answers.keys()].filter((id) => !inMaintenance.includes(id));
  const failingSince = Object.fromEntries(others.map((id) => [id, stored.failingSince[id] ?? timestampFromMs(nowMs)]));
  return { inMaintenance, failingSince };
}

export interface SiteFacts {
  readonly spec: ServiceSpec | undefined;
  readonly answer: Answer | undefined;
  readonly window: RequestCounts;
  /** The last minutes before the current one. */
  readonly minutes: readonly RequestCounts[];
  /** Of the service's oldest running task. */
  readonly uptimeMs: number;
  readonly wasDown: boolean;
}

/**
 * The status of a site that mostly answers 5xx. The counters alone cannot tell that from many requests for one broken
 * page. So either its check must fail too, or the successful requests that it usually has must have stopped.
 */
export function outageStatus(facts: SiteFacts): number | undefined {
  const { spec, window, uptimeMs, wasDown } = facts;
  if (window.successes >= REQUESTS_MIN && window.successes > window.serverErrors) return undefined;
  const status = statusByCheck(facts) ?? statusByCounters(facts);
  const isStarting =
    STARTING_STATUSES.includes(status ?? 0) && uptimeMs < (checkTimeoutMsOf(spec) ?? TIMEOUT_MS.starting);
  return isStarting && !wasDown ? undefined : status;
}

function statusByCheck({ answer, wasDown }: SiteFacts): number | undefined {
  if (answer === undefined || !isServerError(answer.status)) return undefined;
  return wasDown || answer.askedMs - answer.sinceMs >= OUTAGE_MS ? answer.status : undefined;
}

function statusByCounters({ window, minutes, wasDown }: SiteFacts): number | undefined {
  const { successes, serverErrors, errorStatus } = window;
  if (serverErrors <= successes) return undefined;
  if (wasDown) return errorStatus;
  const median = minutes.map((minute) => minute.successes).sort((a, b) => a - b)[Math.floor(minutes.length / 2)] ?? 0;
  const usual = (median * WINDOW_MS) / MINUTE_MS;
  return Math.min(serverErrors, usual) >= REQUESTS_MIN && successes <= usual * REMAINING_SHARE
    ? errorStatus
    : undefined;
}
