// The statuses and limits of URL checks, which are the test requests that the proxy sends to a site. Also the messages
// about their results.
import { UrlCheck_State, type ListedRoute, type UrlCheck } from '../../../api/index.js';
import { CHECK_LABEL, CHECK_TIMEOUT_LABEL } from './labels.js';

/** How long a URL check waits for an answer. */
export const ANSWER_TIMEOUT_MS = 10_000;

/**
 * How many batches of checks may be in progress. Checks that a deployment awaits have their own share, so that other
 * sites' timeouts do not delay them.
 */
export const BATCHES_MAX = { awaited: 4, background: 2 };

/** The status that a URL check gets if its request has timed out. */
export const NO_ANSWER = 599;

export const NOT_FOUND = 404;

export const UNAVAILABLE = 503;

/** The status that a URL check gets for a 503 with `Retry-After`, by which a site says that it is closed on purpose. */
export const MAINTENANCE_STATUS = 1_503;

/** The advice that goes with a failed URL check. */
export const CHECK_ADVICE = `If a URL needs longer to start, set the label ${CHECK_TIMEOUT_LABEL}. The label ${CHECK_LABEL} sets another path, or false.`;

/**
 * What the URL checks say about a task that joins the other version. It is `excused` if the other version fails too,
 * and `failing` while it still has time to start.
 */
export interface Admission {
  readonly state: 'pending' | 'passed' | 'excused' | 'failing' | 'failed';
  /** The URL and its answer, in words. */
  readonly answer: string;
}

export function isServerError(status: number): boolean {
  return status >= 500;
}

/** Whether the URL has a page, or redirects to one. */
export function isPage(status: number): boolean {
  return status > 0 && status < 400;
}

/** Such as `https://shop.example.org answers 502`. */
export function answerText({ url, status }: Pick<UrlCheck, 'url' | 'status'>): string {
  return `${url} ${statusText(status)}`;
}

export function statusText(status: number): string {
  if (status === MAINTENANCE_STATUS) return 'answers 503 with Retry-After';
  return status === NO_ANSWER ? `does not answer within ${ANSWER_TIMEOUT_MS / 1_000} s` : `answers ${status}`;
}

/** The checks of URLs that have worked before and fail now, optionally only those of one service. */
export function failedUrls(urls: readonly UrlCheck[], service?: string): readonly UrlCheck[] {
  return urls.filter((one) => one.state === UrlCheck_State.FAILED && (service ?? one.service) === one.service);
}

export function pendingUrls(urls: readonly UrlCheck[]): readonly UrlCheck[] {
  return urls.filter(({ state }) => state === UrlCheck_State.PENDING);
}

/** The message for a URL that has worked before a deployment or a restore, and fails after it. */
export function failureText(check: UrlCheck): string {
  return `${answerText(check)}, but it worked before`;
}

/** The progress message for a URL that is still awaited. */
export function waitText(check: UrlCheck): string {
  return `${answerText(check)}; waiting for it to start`;
}

/** The warnings for checks that have not passed, but do not fail a deployment. */
export function urlWarnings(urls: readonly UrlCheck[]): readonly string[] {
  const warnings = urls.flatMap((check) => {
    if (check.state === UrlCheck_State.SKIPPED) return `URLs were not checked, because ${check.reason}`;
    if (check.state === UrlCheck_State.MAINTENANCE)
      return `${answerText(check)} with Retry-After, so it counts as closed for maintenance`;
    const logs = `see swarmctl service logs ${check.service}`;
    if (check.state === UrlCheck_State.FAILED_BEFORE)
      return `${answerText(check)}, and has failed since ${check.reason}, before this deployment: ${logs}`;
    return check.state === UrlCheck_State.NEVER_WORKED ? `${answerText(check)}, and has never worked: ${logs}` : [];
  });
  return [...new Set(warnings)];
}

export function refusedPortText(port: number): string {
  return `the service refuses connections to port ${port}`;
}

/**
 * The route's problem, or empty if it is outdated. A refused port and an outage are outdated once a URL check has got
 * an answer: the proxies try the ports only every 15 s, and their counters hold the failed requests even longer. An
 * outage is also left out beside a check that has failed, which says the same.
 */
export function currentProblem({ url, port, problem, isDown }: ListedRoute, checks: readonly UrlCheck[]): string {
  const status = checks.find((check) => check.route === url && check.status > 0)?.status;
  if (status === undefined) return problem;
  return (problem === refusedPortText(port) ? !isServerError(status) : isDown) ? '' : problem;
}
