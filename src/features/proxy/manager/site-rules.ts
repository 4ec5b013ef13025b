// What the URL checks and the request counters say about a site: a deployment's result, an outage, a failing replica.
import {
  create,
  FailingReplicaSchema,
  timestampFromMs,
  UrlCheck_State,
  type FailingReplica,
  type RequestCounts,
  type ServiceSpec,
  type SiteStates,
} from '../../../api/index.js';
import { MINUTE_MS } from '../../../base/index.js';
import { checkTimeoutMsOf, START_TIMEOUT_MS } from '../model/labels.js';
import { isPage, isServerError, MAINTENANCE_STATUS, NO_ANSWER, NOT_FOUND } from '../model/url-checks.js';
import { WINDOW_MS } from './traffic.js';

/** The statuses of a program that is still starting, from Traefik or from the program itself. */
const STARTING_STATUSES = [502, 503, 504, NO_ANSWER, MAINTENANCE_STATUS];

/**
 * How long a URL may answer 5xx after a deployment or a restore, unless the label check-timeout is set. `warning`
 * applies if the failure would only be a warning, `starting` to `STARTING_STATUSES`, and `error` to other statuses.
 */
const TIMEOUT_MS = { warning: 30_000, error: 60_000, starting: START_TIMEOUT_MS };

/** How long a deployment waits for a proxy that can send a URL check. After that, the check is skipped. */
const UNCHECKED_MS = 30_000;

/**
 * Checks must have failed for this long before they count as an outage. A mere restart of a database takes less time.
 */
const OUTAGE_MS = 15_000;

/** The fewest requests from which the counters may conclude that a site works or is down. */
const REQUESTS_MIN = 10;

/** A site has stopped working if its successful requests have fallen to this share of the usual number. */
const REMAINING_SHARE = 0.25;

/** A replica whose checks have begun to fail this often is no better than one that fails now. */
const FLAKY_FAILURES = 2;

/** The result of the last check of a URL. Times are monotonic. */
export interface Answer {
  readonly status: number;
  readonly askedMs: number;
  /** When the first check of the current series of failures, or of successes, was sent. */
  readonly sinceMs: number;
  /** How many series of failures the checks have had. */
  readonly failures: number;
}

interface DeploymentWait {
  readonly spec: ServiceSpec | undefined;
  /** Whether any check of the URL has ever got a status below 500. */
  readonly hasWorked: boolean;
  /** Whether the URL has failed without a break since before the deployment or restore. */
  readonly wasFailing: boolean;
  /** Whether the other version has a page at the URL. Only then is 404 a failure: many a service has no front page. */
  readonly hadPage: boolean;
  /** Whether a check that gets lost counts as one without an answer. Otherwise the URL is skipped. */
  readonly mustAnswer?: boolean;
  readonly startedMs: number;
  readonly nowMs: number;
}

/**
 * The state of a URL for which a deployment, a joining task or a restore waits.
 * @param answer the last answer, if its request was sent after the wait had started.
 */
export function checkState(answer: Answer | undefined, wait: DeploymentWait): UrlCheck_State {
  const { spec, hadPage, mustAnswer, startedMs, nowMs } = wait;
  const { PENDING, ANSWERED, FAILED, SKIPPED } = UrlCheck_State;
  const isMissing = hadPage && answer?.status === NOT_FOUND;
  if (answer !== undefined && !isServerError(answer.status) && !isMissing) return ANSWERED;
  const failure = failureState(answer, wait);
  const deadlineMsOf = (status: number): number => {
    const failureTimeoutMs = STARTING_STATUSES.includes(status) ? TIMEOUT_MS.starting : TIMEOUT_MS.error;
    return startedMs + (checkTimeoutMsOf(spec) ?? (failure === FAILED ? failureTimeoutMs : TIMEOUT_MS.warning));
  };
  const answerDueMs = answer === undefined ? startedMs : deadlineMsOf(answer.status);
  if (answer !== undefined && answer.askedMs >= answerDueMs) return failure;
  if (nowMs - answerDueMs < UNCHECKED_MS) return PENDING;
  if (!mustAnswer) return SKIPPED;
  return nowMs < deadlineMsOf(NO_ANSWER) ? PENDING : failure;
}

/** The state that the URL gets if it still fails at the deadline. */
function failureState(answer: Answer | undefined, { hasWorked, wasFailing }: DeploymentWait): UrlCheck_State {
  if (answer?.status === MAINTENANCE_STATUS) return UrlCheck_State.MAINTENANCE;
  if (!hasWorked) return UrlCheck_State.NEVER_WORKED;
  return wasFailing ? UrlCheck_State.FAILED_BEFORE : UrlCheck_State.FAILED;
}

/**
 * Splits the failing routes into those in maintenance and the others, with the time since which each of the others has
 * failed. A route without an answer keeps its stored class.
 */
export function classifyFailures(stored: SiteStates, answers: ReadonlyMap<string, Answer | undefined>, nowMs: number) {
  const inMaintenance = [...answers].flatMap(([id, answer]) =>
    (answer ? answer.status === MAINTENANCE_STATUS : stored.inMaintenance.includes(id)) ? id : [],
  );
  const others = [...answers.keys()].filter((id) => !inMaintenance.includes(id));
  const failingSince = Object.fromEntries(others.map((id) => [id, stored.failingSince[id] ?? timestampFromMs(nowMs)]));
  return { inMaintenance, failingSince };
}

/** The last answer of a URL to this leader. */
interface PageAnswer {
  readonly url: string;
  /** 0 if there is none. */
  readonly status: number;
  /** Whether the service's newest version may have given the answer. */
  readonly isOfNewest: () => boolean;
}

/** Finds the URLs that have a page, and since when others have been missing theirs. An error says nothing about that. */
export function classifyPages(stored: SiteStates, answers: readonly PageAnswer[], nowMs: number) {
  const known = new Set(stored.pages);
  const found = { pages: [] as string[], missingSince: {} as SiteStates['missingSince'] };
  for (const { url, status, isOfNewest } of answers) {
    const isUnknown = status === 0 || isServerError(status);
    if (isUnknown ? known.has(url) : isPage(status)) found.pages.push(url);
    else if (isUnknown || status === NOT_FOUND) {
      const since = known.has(url) && isOfNewest() ? timestampFromMs(nowMs) : stored.missingSince[url];
      if (since !== undefined) found.missingSince[url] = since;
    }
  }
  return found;
}

/** What the leader knows about a site, to decide whether it is down. */
export interface SiteFacts {
  readonly spec: ServiceSpec | undefined;
  readonly answer: Answer | undefined;
  /** The requests in the last 35 s (`WINDOW_MS` in traffic.ts). */
  readonly window: RequestCounts;
  /** The requests in each of the last minutes before the current one. */
  readonly minutes: readonly RequestCounts[];
  /** The uptime of the service's oldest running task. */
  readonly uptimeMs: number;
  /** Whether an outage is stored for the site. Less evidence is then needed for it to count as down. */
  readonly wasDown: boolean;
}

/**
 * The HTTP status of a site that is down, or undefined if it is not. The request counters alone cannot tell an outage
 * from many requests for one broken page. So either the site's URL check must fail too, or its usual successful
 * requests must have stopped.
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
  const usualSuccesses = (median * WINDOW_MS) / MINUTE_MS;
  const hasEnoughRequests = Math.min(serverErrors, usualSuccesses) >= REQUESTS_MIN;
  return hasEnoughRequests && successes <= usualSuccesses * REMAINING_SHARE ? errorStatus : undefined;
}

/** One task behind a URL. */
interface Replica {
  readonly taskId: string;
  readonly routeId: string;
  readonly answer: Answer | undefined;
  /** Set if the task is already stored as failing, and so gets no requests. */
  readonly stored: FailingReplica | undefined;
}

/**
 * The replicas that must get no requests. A replica is taken out after two failed checks, if another replica has passed
 * a check in the same period. It gets requests again after two good checks, or when no other replica works. Without
 * answers, as under a new leader, nothing changes.
 */
export function failingAmong(replicas: readonly Replica[], nowMs: number): readonly FailingReplica[] {
  const working = replicas.filter(
    ({ answer, stored }) => !stored && !isServerError(answer?.status ?? 0) && (answer?.failures ?? 0) < FLAKY_FAILURES,
  );
  if (working.length === 0) return [];
  return replicas.flatMap(({ taskId, routeId, answer, stored }) => {
    const isConfirmed = answer !== undefined && answer.askedMs !== answer.sinceMs;
    if (!isConfirmed) return stored ?? [];
    const { status, askedMs, sinceMs } = answer;
    if (!isServerError(status)) return [];
    if (stored !== undefined) return { ...stored, status };
    const hasAnotherPassed = working.some(
      ({ answer: other }) => other && other.sinceMs < askedMs && other.askedMs > sinceMs,
    );
    if (!hasAnotherPassed) return [];
    return create(FailingReplicaSchema, { taskId, routeId, status, since: timestampFromMs(Math.round(nowMs)) });
  });
}
