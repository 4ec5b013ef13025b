import {
  ChartPointSchema,
  create,
  MeasuredSchema,
  toBinary,
  type ChartPoint,
  type ReadChartRequest,
} from '../../../api/index.js';
import { DAY_MS, HOUR_MS, invalid, MINUTE_MS, type Pace } from '../../../base/index.js';
import { KEPT_MS, RANGE_NAMES, RANGES, startOf } from '../model/ranges.js';
import { decodeValues, keyPrefix, newerRecord, pagesOf, recordKey, type HistoryFile } from './history-file.js';

/** The limit on the subjects that get charts. A subject is a stack, a service or a node, and takes about 500 KB. */
const SUBJECTS_MAX = 1_000;

/**
 * The three series of points in the file. `stepMs` is the time that one point covers, and `keptMs` how long it is kept.
 * Every sample is added to all three. The longest step comes first.
 */
const RESOLUTIONS = [
  { series: '1h', stepMs: HOUR_MS, keptMs: KEPT_MS },
  { series: '5m', stepMs: 5 * MINUTE_MS, keptMs: DAY_MS },
  { series: '1m', stepMs: MINUTE_MS, keptMs: HOUR_MS },
] as const;

/** Values of one minute by their names, such as `cpus` and `requests`. */
export type Measures = Readonly<Record<string, number>>;

/** The measures of one minute by their subjects, such as `stack shop`, `service shop_web` and `node ID`. */
export type Sample = ReadonlyMap<string, Measures>;

/** Adds the sample of the minute that begins at `atMs` to the point that covers this minute in each series. */
export async function addSample(file: HistoryFile, sample: Sample, atMs: number, pace: Pace): Promise<void> {
  // In sorted order, "node" comes before "service" and "stack". So if there are too many subjects, taking the last ones
  // drops the nodes first.
  const subjects = [...sample.keys()].sort().slice(-SUBJECTS_MAX);
  for (const page of pagesOf(subjects)) {
    for (const { series, stepMs } of RESOLUTIONS) {
      const startMs = startOfStep(atMs, stepMs);
      const keys = page.map((subject) => recordKey(subject, startMs));
      const found = await file.withPrefixes(series, keys, 1);
      const records = page.map((subject, at) => {
        const stored = found[at] ?? [];
        const minute = pointOf(sample.get(subject) ?? {});
        const point = mergePoints(startMs, [...decodeValues(ChartPointSchema, stored), minute]);
        const fields = { series, key: recordKey(subject, startMs), subject: '', endMs: startMs + stepMs };
        return newerRecord({ ...fields, value: toBinary(ChartPointSchema, point) }, stored[0], atMs);
      });
      await file.put(records);
      if (pace.isDue(page.length)) await pace.rest();
    }
  }
}

/**
 * Removes expired points. Call it every minute. It removes up to twice as many points as a minute adds, so that it
 * catches up after the manager was stopped.
 */
export async function expireSamples(file: HistoryFile, nowMs: number): Promise<void> {
  for (const { series, keptMs } of RESOLUTIONS) await file.expire(series, nowMs - keptMs, 2 * SUBJECTS_MAX);
}

/**
 * The points of a chart, the oldest first. They are merged from the series with the longest step that fits the chart.
 */
export async function readChart(file: HistoryFile, request: ReadChartRequest, nowMs: number): Promise<ChartPoint[]> {
  const range = RANGE_NAMES.find((name) => name === request.range);
  if (range === undefined) throw invalid(`range: must be one of ${RANGE_NAMES.join(', ')}`);
  const subject = subjectOf(request);
  const { stepMs, steps } = RANGES[range];
  const resolution = RESOLUTIONS.find((one) => one.stepMs <= stepMs) ?? RESOLUTIONS[0];
  const pointsMax = (steps * stepMs) / resolution.stepMs;
  const [newestFirst = []] = await file.withPrefixes(resolution.series, [keyPrefix(subject)], pointsMax);
  const points = decodeValues(ChartPointSchema, newestFirst.toReversed()).filter(
    ({ startMs }) => startMs >= startOf(range, nowMs) && startMs <= nowMs,
  );
  const byStep = Map.groupBy(points, ({ startMs }) => startOfStep(startMs, stepMs));
  return [...byStep].map(([startMs, ofStep]) => mergePoints(startMs, ofStep));
}

function subjectOf({ stack, service, nodeId }: ReadChartRequest): string {
  const given = Object.entries({ stack, service, node: nodeId }).filter(([, name]) => name !== '');
  const [subject] = given;
  if (subject === undefined || given.length > 1) throw invalid('give exactly one of stack, service and node');
  return subject.join(' ');
}

function startOfStep(atMs: number, stepMs: number): number {
  return atMs - (atMs % stepMs);
}

function pointOf(measures: Measures): ChartPoint {
  const point = create(ChartPointSchema);
  for (const [name, value] of Object.entries(measures)) {
    point.measures[name] = create(MeasuredSchema, { sum: value, peak: value, minutes: 1 });
  }
  return point;
}

/**
 * Merges points into one that starts at `startMs`. A point stores sums and the number of minutes instead of averages,
 * so the result is exact.
 */
function mergePoints(startMs: number, points: readonly ChartPoint[]): ChartPoint {
  const merged = create(ChartPointSchema, { startMs });
  for (const [name, { sum, peak, minutes }] of points.flatMap(({ measures }) => Object.entries(measures))) {
    const total = (merged.measures[name] ??= create(MeasuredSchema));
    total.sum += sum;
    total.peak = Math.max(total.peak, peak);
    total.minutes += minutes;
  }
  return merged;
}
