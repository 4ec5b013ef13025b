import { msFromTimestamp, type ChartPoint } from '../api/index.js';
import { MINUTE_MS } from '../base/index.js';
import { RANGES, startOf } from '../features/history/model/ranges.js';
import { unlessUnknown } from '../features/leader-abilities.js';
import { meanMs, requestsIn } from '../features/proxy/model/request-counts.js';
import { historyList, rangeIn, subjectIn, type HistoryContext } from './history.js';
import { callOf } from './manager.js';
import type { ChartData, ChartStep } from './model/history.js';
import type { UsageReader } from './usage.js';

type ChartContext = HistoryContext & { readonly usage: Pick<UsageReader, 'history'> };

interface Part {
  readonly steps: readonly (readonly [atMs: number, ChartStep])[];
  readonly notes: readonly string[];
}

const NOTHING: Part = { steps: [], notes: [] };

export async function chartData(context: ChartContext): Promise<ChartData> {
  const { request, manager, feed, clock } = context;
  const range = rangeIn(request.query);
  const subject = subjectIn(request.query);
  const [stored, marks, live] = await Promise.all([
    manager()
      .history.readChart({ range, ...subject }, callOf(request))
      .catch(unlessUnknown),
    historyList(context, ['deployment', 'finding', 'outage']),
    // Without a leader, the stored minutes are all there is.
    range === 'hour' ? liveHour(context).catch(() => NOTHING) : NOTHING,
  ]);
  const { stepMs, steps: length } = RANGES[range];
  const startMs = startOf(range, clock.nowMs());
  const steps = Array.from({ length }, (): ChartStep => ({}));
  const kept = (stored?.points ?? []).map((point) => [point.startMs, stepOf(point, range !== 'hour')] as const);
  for (const [atMs, step] of [...kept, ...live.steps]) {
    const index = Math.floor((atMs - startMs) / stepMs);
    if (index in steps) steps[index] = { ...steps[index], ...step };
  }
  const node = feed.swarm.nodes.get(subject.nodeId);
  const disk = steps.findLast(({ diskTotal }) => diskTotal !== undefined)?.diskTotal ?? 0;
  const more = marks.hasMore ? [`Only the newest ${marks.rows.length} deployments and problems are marked.`] : [];
  return {
    startMs,
    stepMs,
    steps,
    capacity: node === undefined ? {} : { cpus: node.cpus, memory: node.memory, disk },
    marks: marks.rows,
    notes: [...live.notes, ...marks.notes, ...more],
  };
}

function stepOf({ measures }: ChartPoint, hasPeaks: boolean): ChartStep {
  const { seconds, ...shown } = measures;
  const all = Object.entries(shown);
  const requests = measures['requests']?.sum ?? 0;
  const short = (amount: number): number => Number(amount.toPrecision(5));
  return {
    ...Object.fromEntries(all.map(([name, { sum, minutes }]) => [name, short(sum / minutes)])),
    ...(seconds && requests > 0 && { duration: short((1_000 * seconds.sum) / requests) }),
    ...(hasPeaks && { peaks: Object.fromEntries(all.map(([name, { peak }]) => [name, short(peak)])) }),
  };
}

/** The leader's memory is newer than the files, and stock nodes are measured only for an hour. */
async function liveHour({ request, manager, feed, usage }: ChartContext): Promise<Part> {
  const { stack, service, nodeId } = subjectIn(request.query);
  if (stack !== '') {
    const { history } = await manager().proxy.readProxy({ historyOf: stack }, callOf(request));
    const minutes = history?.minutes.some((counts) => requestsIn(counts) > 0) ? history.minutes : [];
    const steps = minutes.toReversed().map((counts, back) => {
      const requests = requestsIn(counts);
      const errors = counts.serverErrors;
      const duration = meanMs(counts);
      const atMs = msFromTimestamp(history?.lastMinuteAt) - back * MINUTE_MS;
      return [atMs, { requests, errors, ...(duration !== undefined && { duration }) }] as const;
    });
    return { steps, notes: [] };
  }
  const { id = '' } = [...feed.swarm.services.values()].find(({ name }) => name === service) ?? {};
  const { minutes, endMs, notes } = await usage.history(nodeId ? { node: nodeId } : { service: id }, request.signal);
  return { steps: minutes.toReversed().map((used, back) => [endMs - back * MINUTE_MS, used ?? {}]), notes };
}
