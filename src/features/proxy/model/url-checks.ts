// The statuses and limits of URL checks, and the texts about their results.
import { UrlCheck_State, type ListedRoute, type UrlCheck } from '../../../api/index.js';
import { CHECK_LABEL, CHECK_TIMEOUT_LABEL } from './labels.js';

export const ANSWER_TIMEOUT_MS = 10_000;

/**
 * How many batches of checks may be in progress. Checks that a deployment awaits have their own share, so that other
 * sites' timeouts do not delay them.
 */
export const BATCHES_MAX = { awaited: 4, background: 2 };

/** Stands for a request that timed out. */
export const NO_ANSWER = 599;

/** Stands for a 503 with `Retry-After`, by which a site says that it is closed on purpose. */
export const MAINTENANCE_STATUS = 1_503;

export const CHECK_ADVICE = `If a URL needs longer to start, set the label ${CHECK_TIMEOUT_LABEL}. The label ${CHECK_LABEL} sets another path, or false.`;

export function isServerError(status: number): boolean {
  return status >= 500;
}

export function answerText({ url, status }: Pick<UrlCheck, 'url' | 'status'>): string {
  return `${url} ${statusText(status)}`;
}

export function statusText(status: number): string {
  if (status === MAINTENANCE_STATUS) return 'answers 503 with Retry-After';
  return status === NO_ANSWER ? `does not answer within ${ANSWER_TIMEOUT_MS / 1_000} s` : `answers ${status}`;
}

export function failedUrls(urls: readonly UrlCheck[], service?: string): readonly UrlCheck[] {
  return urls.filter((one) => one.state === UrlCheck_State.FAILED && (service ?? one.service) === one.service);
}

export function pendingUrls(urls: readonly UrlCheck[]): readonly UrlCheck[] {
  return urls.filter(({ state }) => state === UrlCheck_State.PENDING);
}

export function failureText(check: UrlCheck): string {
  return `${answerText(check)}, but it worked before`;
}

export function waitText(check: UrlCheck): string {
  return `${answerText(check)}; waiting for it to start`;
}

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
 * The route's problem, or empty if that is a refused port and a URL check has been answered. The proxies try ports only
 * every 15 s, so the check is newer.
 */
export function currentProblem({ url, port, problem }: ListedRoute, checks: readonly UrlCheck[]): string {
  const hasAnswered = checks.some(({ route, status }) => route === url && status > 0 && status < 500);
  return hasAnswered && problem === refusedPortText(port) ? '' : problem;
}
