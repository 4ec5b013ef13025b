import { UrlCheck_State, type UrlCheck } from '../../../api/index.js';
import { CHECK_LABEL, CHECK_TIMEOUT_LABEL } from './labels.js';

export const ANSWER_TIMEOUT_MS = 10_000;

/** Orders in progress. Deployments have their own, so that sites which time out do not delay them. */
export const ORDERS_MAX = { awaited: 4, background: 2 };

/** Stands for a request that timed out. */
export const NO_ANSWER = 599;

export const CHECK_ADVICE = `If a URL needs longer to start, set the label ${CHECK_TIMEOUT_LABEL}. The label ${CHECK_LABEL} sets another path, or false.`;

export function isServerError(status: number): boolean {
  return status >= 500;
}

export function answerText({ url, status }: Pick<UrlCheck, 'url' | 'status'>): string {
  return `${url} ${statusText(status)}`;
}

export function statusText(status: number): string {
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
    if (check.state !== UrlCheck_State.NEVER_WORKED) return [];
    return `${answerText(check)}, and has never worked: see swarmctl service logs ${check.service}`;
  });
  return [...new Set(warnings)];
}
