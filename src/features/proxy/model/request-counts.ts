import { create, RequestCountsSchema, type RequestCounts } from '../../../api/index.js';

/**
 * The buckets of the histogram of response times, in seconds. Each adds a line to Traefik's metrics for every route,
 * status and method.
 */
export const DURATION_BOUNDS = [0.01, 0.025, 0.1, 0.25, 1, 2.5, 10];

/** The period that `proxy status` and the dashboard's table sum up. */
export const RECENT_MINUTES = 5;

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
export function p95Text({ durations }: RequestCounts): string {
  const count = durations.at(-1) ?? 0;
  if (count === 0) return '';
  const bound = DURATION_BOUNDS.find((_bound, at) => (durations[at] ?? 0) >= 0.95 * count);
  if (bound === undefined) return `>${DURATION_BOUNDS.at(-1)} s`;
  return bound < 1 ? `<${bound * 1_000} ms` : `<${bound} s`;
}
