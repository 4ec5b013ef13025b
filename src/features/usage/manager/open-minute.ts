import type { ReportUsageRequest } from '../../../api/index.js';
import { MINUTE_MS } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import type { Average } from './hour.js';

const NANO = 1e9;

/** How much later than its period a report may come. After that, the node has a gap. */
const LATE_MS = 10_000;

/** What a report covers if none came just before it. */
const FIRST_MS = 1_000;

type Sums = Map<string, Average>;

/** The reports of a node, each weighted by the time that it covers. */
interface Reports {
  /** For the node and for the services that it runs. */
  readonly sums: Sums;
  readonly coveredMs: number;
  readonly newestMs: number;
  /** When the next report is overdue. */
  readonly overdueMs: number;
  /** Whether they belong to an earlier minute. They count again while the next report is not overdue. */
  isCounted: boolean;
}

/** Adds up the reports of the current minute. */
export class OpenMinute {
  readonly #nodes = new Map<string, Reports>();

  add(nodeId: string, averages: readonly Average[], nowMs: number, periodMs: number): void {
    const before = this.#nodes.get(nodeId);
    const weightMs = before === undefined ? FIRST_MS : Math.max(1, nowMs - before.newestMs);
    const { sums, coveredMs } =
      before?.isCounted === false ? before : { sums: new Map<string, Average>(), coveredMs: 0 };
    for (const average of averages) addTo(sums, average, weightMs);
    const overdueMs = nowMs + periodMs + LATE_MS;
    this.#nodes.set(nodeId, { sums, coveredMs: coveredMs + weightMs, newestMs: nowMs, overdueMs, isCounted: false });
  }

  /** The averages of nodes and services. The next minute begins. */
  close(nowMs: number, isConnected: (nodeId: string) => boolean): readonly Average[] {
    const all: Sums = new Map();
    for (const [nodeId, reports] of this.#nodes) {
      const isSilent = nowMs > reports.overdueMs || !isConnected(nodeId);
      if (isSilent && (reports.isCounted || nowMs - reports.overdueMs > MINUTE_MS)) this.#nodes.delete(nodeId);
      else for (const sum of reports.sums.values()) addTo(all, sum, 1 / reports.coveredMs);
      reports.isCounted = true;
    }
    return [...all.values()];
  }
}

/** A report as averages of its node and of services. A node can speak only for its own tasks. */
export function averagesOf(
  tx: ReadTransaction,
  nodeId: string,
  { machine, tasks }: ReportUsageRequest,
): readonly Average[] {
  const average = (id: string, used: { nanoCpus: bigint; memoryBytes: bigint }, count: number): Average => ({
    id,
    cpus: Math.max(0, Number(used.nanoCpus) / NANO),
    memoryBytes: Math.max(0, Number(used.memoryBytes)),
    tasks: count,
  });
  const services = tasks.flatMap((used) => {
    const task = tx.get('task', used.taskId);
    return task?.nodeId === nodeId ? [average(task.serviceId, used, 1)] : [];
  });
  return machine === undefined ? services : [average(nodeId, machine, services.length), ...services];
}

function addTo(sums: Sums, { id, cpus, memoryBytes, tasks }: Average, weight: number): void {
  const sum = sums.get(id);
  sums.set(id, {
    id,
    cpus: (sum?.cpus ?? 0) + weight * cpus,
    memoryBytes: (sum?.memoryBytes ?? 0) + weight * memoryBytes,
    tasks: (sum?.tasks ?? 0) + weight * tasks,
  });
}
