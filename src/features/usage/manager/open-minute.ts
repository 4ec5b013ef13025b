import type { ReportUsageRequest } from '../../../api/index.js';
import { MINUTE_MS } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import type { Average } from './hour.js';

const NANO = 1e9;

/** A node's report may come this much later than its reporting period says. After that, the node counts as silent. */
const LATE_MS = 10_000;

/** The time that a node's first report is taken to cover. Later reports cover the time since the previous one. */
const FIRST_MS = 1_000;

/** Weighted sums of usage, by the id of the node or service. */
type Sums = Map<string, Average>;

/** The sum of one node's reports in a minute. Each report is weighted by the time that it covers. */
interface Reports {
  /** The sums for the node itself, and for each service that has tasks on it. */
  readonly sums: Sums;
  /** The time that the reports cover together. Dividing the sums by it gives the averages. */
  readonly coveredMs: number;
  /** When the newest report arrived. */
  readonly newestMs: number;
  /** When the next report is overdue. */
  readonly overdueMs: number;
  /**
   * Whether these reports have already been counted in a closed minute. They are counted again in later minutes until
   * the node's next report arrives or is overdue, because nodes of a large swarm report less than once a minute.
   */
  isCounted: boolean;
}

/**
 * Collects the nodes' usage reports on the leader during the current minute, which is "open" until `close` is called.
 */
export class OpenMinute {
  readonly #nodes = new Map<string, Reports>();

  /** Adds a node's report. `periodMs` is the interval at which nodes are asked to report. */
  add(nodeId: string, averages: readonly Average[], nowMs: number, periodMs: number): void {
    const before = this.#nodes.get(nodeId);
    const weightMs = before === undefined ? FIRST_MS : Math.max(1, nowMs - before.newestMs);
    const { sums, coveredMs } =
      before?.isCounted === false ? before : { sums: new Map<string, Average>(), coveredMs: 0 };
    for (const average of averages) addTo(sums, average, weightMs);
    const overdueMs = nowMs + periodMs + LATE_MS;
    this.#nodes.set(nodeId, { sums, coveredMs: coveredMs + weightMs, newestMs: nowMs, overdueMs, isCounted: false });
  }

  /**
   * Ends the minute, and returns the average usage of each node and service in it. Reports now go to the next minute.
   */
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

/**
 * Converts a report to one value for the node and one for each task, under the id of the task's service. Tasks that are
 * not assigned to the reporting node are ignored, so a node cannot falsify the usage of others.
 */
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
