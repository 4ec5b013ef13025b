import {
  ChartPointSchema,
  create,
  MeasuredSchema,
  toBinary,
  type ChartPoint,
  type ReadChartRequest,
} from '../../../api/index.js';
import { invalid, type Pace } from '../../../base/index.js';
import { DAY_MS, HOUR_MS, KEPT_MS, MINUTE_MS, RANGE_NAMES, RANGES, startOf } from '../model/ranges.js';
import { keyOf, nextRecord, valuesIn, type HistoryFile } from './history-file.js';

/** Each takes about 500 KB. */
const SUBJECTS_MAX = 1_000;

/** The longest steps first. */
const RESOLUTIONS = [
  { series: '1h', stepMs: HOUR_MS, keptMs: KEPT_MS },
  { series: '5m', stepMs: 5 * MINUTE_MS, keptMs: DAY_MS },
  { series: '1m', stepMs: MINUTE_MS, keptMs: HOUR_MS },
] as const;

/** The values of one minute by their names, for subjects such as `stack shop`, `service shop_web` and `node ID`. */
export type Sample = ReadonlyMap<string, Readonly<Record<string, number>>>;

/** Adds a minute to its step in each resolution. Of too many subjects, the stacks come first, and the nodes last. */
export async function addSample(file: HistoryFile, sample: Sample, atMs: number, pace: Pace): Promise<void> {
  for (const subject of [...sample.keys()].sort().slice(-SUBJECTS_MAX)) {
    const minute = create(ChartPointSchema);
    for (const [name, value] of Object.entries(sample.get(subject) ?? {}))
      minute.measures[name] = create(MeasuredSchema, { sum: value, peak: value, minutes: 1 });
    const records = RESOLUTIONS.map(({ series, stepMs }) => {
      const startMs = atMs - (atMs % stepMs);
      const key = keyOf(subject, startMs);
      const old = file.withPrefix(series, key, 1);
      const value = toBinary(ChartPointSchema, joined(startMs, [...valuesIn(ChartPointSchema, old), minute]));
      return nextRecord({ series, key, subject: '', endMs: startMs + stepMs, value }, old[0], atMs);
    });
    file.put(records);
    if (pace.isDue()) await pace.rest();
  }
}

export function expireSamples(file: HistoryFile, nowMs: number): void {
  for (const { series, keptMs } of RESOLUTIONS) file.expire(series, nowMs - keptMs, 2 * SUBJECTS_MAX);
}

export function readChart(file: HistoryFile, request: ReadChartRequest, nowMs: number): ChartPoint[] {
  const { stack, service, nodeId: node } = request;
  const range = RANGE_NAMES.find((name) => name === request.range);
  if (range === undefined) throw invalid(`range: must be one of ${RANGE_NAMES.join(', ')}`);
  const [subject, other] = Object.entries({ stack, service, node }).filter(([, name]) => name !== '');
  if (subject === undefined || other !== undefined) throw invalid('give exactly one of stack, service and node');
  const { stepMs, steps } = RANGES[range];
  const stored = RESOLUTIONS.find((one) => one.stepMs <= stepMs) ?? RESOLUTIONS[0];
  const records = file.withPrefix(stored.series, keyOf(subject.join(' ')), (steps * stepMs) / stored.stepMs);
  const points = valuesIn(ChartPointSchema, records.toReversed()).filter(
    ({ startMs }) => startMs >= startOf(range, nowMs) && startMs <= nowMs,
  );
  return [...Map.groupBy(points, ({ startMs }) => startMs - (startMs % stepMs))].map((step) => joined(...step));
}

function joined(startMs: number, points: readonly ChartPoint[]): ChartPoint {
  const point = create(ChartPointSchema, { startMs });
  for (const [name, { sum, peak, minutes }] of points.flatMap(({ measures }) => Object.entries(measures))) {
    const total = (point.measures[name] ??= create(MeasuredSchema));
    total.sum += sum;
    total.peak = Math.max(total.peak, peak);
    total.minutes += minutes;
  }
  return point;
}
