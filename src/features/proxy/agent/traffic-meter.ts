import { create, TrafficReportSchema, type RequestCounts, type TrafficReport } from '../../../api/index.js';
import { Code } from '../../../base/index.js';
import { DURATION_BOUNDS, noRequests } from '../model/request-counts.js';
import { isServerError } from '../model/url-checks.js';

/** The histograms that are read, with the pattern that finds a name in a series: of a router, or of a task's URL. */
const HISTOGRAMS = [
  { kind: 'routers', prefix: 'traefik_router_request_duration_seconds_', name: /\brouter="(https?-\w+)(-grpc)?@/ },
  { kind: 'servers', prefix: 'traefik_service_request_duration_seconds_', name: /\bservice="(\w+:\/\/[\d.:]+)@/ },
] as const;

/**
 * The shortest time between two readings of Traefik's metrics, unless a release needs them sooner. The agent may poll
 * the proxy many times a second, but the metrics can have megabytes, so most polls leave them out.
 */
const PERIOD_MS_MIN = 5_000;

/**
 * A reading after a longer gap, as while there was no leader, counts nothing. The requests of the whole gap would look
 * like a burst.
 */
const GAP_MS_MAX = 120_000;

/** The HTTP status that Traefik records for a request whose client has disconnected. */
const CANCELED = 499;

/**
 * The code that Traefik records for a gRPC call if it has seen no status header. That is so for successful calls, whose
 * status comes in a trailer, and for calls that never got a status.
 */
const GRPC_UNSEEN: number = Code.UNKNOWN;

/**
 * The HTTP status that each gRPC code counts as, indexed by the code. Source: google/rpc/code.proto, with two
 * exceptions. Unknown counts as 200, because successful calls have it (see `GRPC_UNSEEN`). Unimplemented counts as 404,
 * so that a call of a missing method is no server error.
 */
const GRPC_STATUSES = [200, CANCELED, 200, 400, 504, 404, 409, 403, 429, 400, 409, 400, 404, 500, 503, 500, 401];

/** Turns the growing counters of one Traefik into the counts since the last reading. */
export class TrafficMeter {
  #values = new Map<string, number>();
  #readMs = -Infinity;

  isDue(monotonicMs: number): boolean {
    return monotonicMs - this.#readMs >= PERIOD_MS_MIN;
  }

  /**
   * Takes the lines of Traefik's metrics, and returns the new requests. The first reading counts nothing, because an
   * earlier agent may have reported those requests.
   */
  read(lines: readonly string[], monotonicMs: number): TrafficReport {
    const periodMs = monotonicMs - this.#readMs;
    const before = periodMs <= GAP_MS_MAX ? this.#values : undefined;
    this.#values = new Map();
    this.#readMs = monotonicMs;
    const report = create(TrafficReportSchema, { periodMs: before ? periodMs : 0 });
    for (const line of lines) {
      const histogram = HISTOGRAMS.find(({ prefix }) => line.startsWith(prefix));
      if (histogram === undefined) continue;
      const end = line.lastIndexOf(' ');
      const series = line.slice(0, end);
      const value = Number(line.slice(end));
      if (!Number.isFinite(value)) continue;
      this.#values.set(series, value);
      const earlier = before === undefined ? value : (before.get(series) ?? 0);
      const name = value === earlier ? undefined : histogram.name.exec(series)?.[1];
      if (name === undefined) continue;
      // A counter that has fallen was reset: Traefik starts again at 0 for a route that was removed and has come back.
      const increase = value < earlier ? value : value - earlier;
      const counts = (report[histogram.kind][name] ??= noRequests());
      add(counts, series.slice(histogram.prefix.length), increase);
    }
    return report;
  }
}

/** Adds the increase of one series of the histogram: its `count`, its `sum` or a `bucket`. */
function add(counts: RequestCounts, series: string, amount: number): void {
  if (series.startsWith('count')) {
    const code = Number(/\bcode="(\d+)"/.exec(series)?.[1]);
    const isGrpc = /\bprotocol="grpc/.test(series);
    addStatus(counts, isGrpc ? (GRPC_STATUSES[code] ?? code) : code, amount);
    if (isGrpc && code === GRPC_UNSEEN) counts.unverified += amount;
    return;
  }
  if (/\bprotocol="(websocket|sse)"/.test(series)) return;
  const bound = /\ble="([^"]+)"/.exec(series)?.[1];
  const at = bound === '+Inf' ? DURATION_BOUNDS.length : DURATION_BOUNDS.indexOf(Number(bound));
  if (bound === undefined) counts.seconds += amount;
  else if (at >= 0) counts.durations[at] = (counts.durations[at] ?? 0) + amount;
}

function addStatus(counts: RequestCounts, status: number, amount: number): void {
  if (isServerError(status)) {
    if (amount > counts.serverErrors) counts.errorStatus = status;
    counts.serverErrors += amount;
  } else if (status >= 400) {
    counts.clientErrors += amount;
  } else if (status >= 300) {
    counts.redirects += amount;
  } else {
    counts.successes += amount;
  }
  if (status === CANCELED) counts.canceled += amount;
}
