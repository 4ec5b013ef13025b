import { nameOf, type RequestCounts } from '../../../api/index.js';
import { MINUTE_MS, SECOND_MS } from '../../../base/index.js';
import type { Reading } from '../../../manager/metrics/index.js';
import { doubted, isInDoubt, NO_EVIDENCE } from '../model/evidence.js';
import { DURATION_BOUNDS, noRequests, requestsIn, sumOf } from '../model/request-counts.js';
import type { WatchedSite } from './watched-site.js';

/** For how many minutes a route's request counts are kept. */
export const HISTORY_MINUTES = 60;

/** The period whose requests decide whether a site is down. It is long enough for two reports of each node. */
export const WINDOW_MS = 35_000;

/** The rate of requests is the higher one of these periods: the short one sees a rise, and the long one few requests. */
const RATE_PERIODS_MS = [5_000, 30_000];

/** Outside releases, doubt tests this share of errors against three times that. So it rises above about a tenth. */
const TOLERATED_SHARE = 0.05;

/** What one node has counted in the `periodMs` before `atMs`. */
interface Report {
  readonly counts: RequestCounts;
  readonly atMs: number;
  readonly periodMs: number;
}

/** The requests of one route on all nodes, in the leader's memory. Times are monotonic. */
export class Traffic {
  #total = noRequests();
  readonly #minutes = new Map<number, RequestCounts>();
  #window: readonly Report[] = [];
  #doubt = NO_EVIDENCE;
  #doubtedSinceMs: number | undefined;

  add(counts: RequestCounts, atMs: number, periodMs: number): void {
    const minute = minuteOf(atMs);
    this.#total = sumOf([this.#total, counts]);
    this.#minutes.set(minute, sumOf([this.#minutes.get(minute) ?? noRequests(), counts]));
    for (const old of this.#minutes.keys()) if (old <= minute - HISTORY_MINUTES) this.#minutes.delete(old);
    this.#window = [...this.#window.filter((report) => atMs - report.atMs < WINDOW_MS), { counts, atMs, periodMs }];
    const sample = { requests: requestsIn(counts), bad: counts.serverErrors };
    this.#doubt = doubted(this.#doubt, sample, TOLERATED_SHARE, atMs);
    this.#doubtedSinceMs = isInDoubt(this.#doubt) ? (this.#doubtedSinceMs ?? atMs) : undefined;
  }

  /** Since when many requests have failed. Undefined if they do not. */
  get doubtedSinceMs(): number | undefined {
    return this.#doubtedSinceMs;
  }

  /** Drops the evidence of errors that something else explains. */
  acquit(): void {
    this.#doubt = NO_EVIDENCE;
    this.#doubtedSinceMs = undefined;
  }

  window(nowMs: number): RequestCounts {
    return sumOf(this.#window.filter(({ atMs }) => nowMs - atMs < WINDOW_MS).map(({ counts }) => counts));
  }

  requestsPerSecond(nowMs: number): number {
    const rateIn = (lastMs: number): number => {
      const partOf = ({ atMs, periodMs }: Report): number =>
        Math.max(0, Math.min(1, (atMs - (nowMs - lastMs)) / Math.max(1, periodMs)));
      const requests = this.#window.reduce((sum, report) => sum + requestsIn(report.counts) * partOf(report), 0);
      return (requests * SECOND_MS) / lastMs;
    };
    return Math.max(...RATE_PERIODS_MS.map(rateIn));
  }

  /** The requests of each of the last minutes, oldest first. The last one is the current minute. */
  minutes(length: number, nowMs: number): readonly RequestCounts[] {
    const first = minuteOf(nowMs) - length + 1;
    const none = noRequests();
    return Array.from({ length }, (_, at) => this.#minutes.get(first + at) ?? none);
  }

  /** The route's metrics for Prometheus. */
  readings({ url, service }: WatchedSite): readonly Reading[] {
    const { successes, redirects, clientErrors, serverErrors, durations, seconds } = this.#total;
    const labels = { url, service: nameOf(service) };
    const classes = { '2xx': successes, '3xx': redirects, '4xx': clientErrors, '5xx': serverErrors };
    const requests = ([status, value]: [string, number]): Reading => ({
      name: 'swarm_proxy_requests_total',
      help: 'Requests that the proxy has answered on all nodes.',
      type: 'counter',
      labels: { ...labels, status },
      value,
    });
    const duration = (suffix: string, value: number, more = {}): Reading => ({
      name: 'swarm_proxy_request_duration_seconds',
      help: 'How long the proxy took to answer requests.',
      type: 'histogram',
      suffix,
      labels: { ...labels, ...more },
      value,
    });
    return [
      ...Object.entries(classes).map(requests),
      ...durations.map((count, at) => duration('_bucket', count, { le: `${DURATION_BOUNDS[at] ?? '+Inf'}` })),
      duration('_sum', seconds),
      duration('_count', durations.at(-1) ?? 0),
    ];
  }
}

/** The number of the minute in which a time lies. */
export function minuteOf(ms: number): number {
  return Math.floor(ms / MINUTE_MS);
}
