import { create, RequestCountsSchema, type RequestCounts } from '../../../api/index.js';

/**
 * The buckets of the histogram of response times, in seconds. Each adds a line to Traefik's metrics for every route,
 * status and method.
 */
export const DURATION_BOUNDS = [0.01, 0.025, 0.1, 0.25, 1, 2.5, 10];

/** The period that `proxy status` and the dashboard's table sum up. */
export const RECENT_MINUTES = 5;

/** A slow request takes longer than `seconds`, and than `factor` times the usual 95th percentile. */
const SLOW = { seconds: 1, factor: 4 };

const SUMMED_FIELDS = [
  'successes',
  'redirects',
  'clientErrors',
  'serverErrors',
  'canceled',
  'unverified',
  'seconds',
] as const;

/** Request counts that are all zero. */
export function noRequests(): RequestCounts {
  return create(RequestCountsSchema, { durations: [...DURATION_BOUNDS, Infinity].map(() => 0) });
}

export function sumOf(parts: readonly RequestCounts[]): RequestCounts {
  const sum = noRequests();
  for (const part of parts) {
    for (const field of SUMMED_FIELDS) sum[field] += part[field];
    sum.durations = sum.durations.map((count, at) => count + (part.durations[at] ?? 0));
    sum.errorStatus = part.errorStatus || sum.errorStatus;
  }
  return sum;
}

/** The total number of requests. */
export function requestsIn({ successes, redirects, clientErrors, serverErrors }: RequestCounts): number {
  return successes + redirects + clientErrors + serverErrors;
}

/** The mean response time. Undefined without requests. */
export function meanMs({ durations, seconds }: RequestCounts): number | undefined {
  const count = durations.at(-1) ?? 0;
  return count === 0 ? undefined : (1_000 * seconds) / count;
}

/** The smallest bucket of response times that holds 95 % of the requests, such as `<250 ms`. Empty without requests. */
export function p95Text(counts: RequestCounts): string {
  if (!counts.durations.at(-1)) return '';
  const bound = p95Seconds(counts);
  if (bound === Infinity) return `>${DURATION_BOUNDS.at(-1)} s`;
  return bound < 1 ? `<${bound * 1_000} ms` : `<${bound} s`;
}

/**
 * The time after which a request is slow, for a service with these usual requests: a second, or the bound that is four
 * times their 95th percentile. It is 0 if there is no such bound.
 */
export function slowSecondsOf(usual: RequestCounts): number {
  const least = Math.max(SLOW.seconds, SLOW.factor * p95Seconds(usual));
  return DURATION_BOUNDS.find((bound) => bound >= least) ?? 0;
}

/** The requests that took longer than one of the bounds, also those whose client gave up. 0 for any other time. */
export function slowerThan({ durations }: RequestCounts, seconds: number): number {
  const at = DURATION_BOUNDS.indexOf(seconds);
  return at < 0 ? 0 : (durations.at(-1) ?? 0) - (durations[at] ?? 0);
}

function p95Seconds({ durations }: RequestCounts): number {
  return DURATION_BOUNDS.find((_bound, at) => (durations[at] ?? 0) >= 0.95 * (durations.at(-1) ?? 0)) ?? Infinity;
}
