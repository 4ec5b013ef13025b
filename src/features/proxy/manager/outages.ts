import {
  create,
  logReport,
  OutageSchema,
  textMask,
  timestampFromMs,
  type Logs,
  type Outage,
  type Service,
  type Task,
} from '../../../api/index.js';
import { within, type Clock } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import type { ReadTransaction, Store } from '../../../store/index.js';
import type { WatchedSite } from './watched-site.js';
import { runningTasks } from './routed-tasks.js';

const LOG_LINES = 3n;
const LOG_TIMEOUT_MS = 3_000;

/** Tells which deployment or restore came just before an outage, so that the finding can name it. */
export interface RecentChanges {
  /** Notes the current changes. It is called every few seconds, because the record of a restore is soon removed. */
  observe(tx: ReadTransaction): void;
  /** Describes the change to the service's stack that came just before `atMs`. Empty if there was none. */
  before(tx: ReadTransaction, service: Service, atMs: number): string;
}

export interface OutageDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly changes: RecentChanges;
  readonly connectLogs: () => RpcClient<typeof Logs>;
}

/** A site that is down, with its HTTP status and the start of its outage. */
export interface DownSite {
  readonly site: WatchedSite;
  readonly status: number;
  readonly sinceMs: number;
}

/**
 * One outage for each service with sites that are down. An outage that is already stored keeps its start time and the
 * change that preceded it. Its excerpt of a task's log is read again when the HTTP status changes, or when that task
 * has ended.
 */
export function outagesOf(
  down: readonly DownSite[],
  stored: readonly Outage[],
  deps: OutageDeps,
  signal: AbortSignal,
): Promise<Outage[]> {
  const { store, changes } = deps;
  const outages = [...Map.groupBy(down, ({ site }) => site.service.id)].map(async ([serviceId, all]) => {
    const { site, status, sinceMs } = all[0] as DownSite;
    const routeIds = all.map((one) => one.site.id);
    const known = stored.find((outage) => outage.serviceId === serviceId);
    const tasks = store.view((tx) => runningTasks(tx, serviceId));
    const [task] = tasks;
    const isQuoteCurrent = task === undefined || tasks.some(({ id }) => id === known?.taskId);
    if (known?.status === status && isQuoteCurrent) return { ...known, routeIds };
    const since = known?.since ?? timestampFromMs(Math.round(sinceMs));
    const change = known?.change ?? store.view((tx) => changes.before(tx, site.service, sinceMs));
    const log = task === undefined ? '' : await endOfLog(task, deps, signal);
    return create(OutageSchema, { serviceId, routeIds, status, since, change, log, taskId: task?.id ?? '' });
  });
  return Promise.all(outages);
}

/**
 * The last lines of a task's log, with the values of its variables masked. Empty if the log cannot be read, as with
 * some log drivers.
 */
async function endOfLog(task: Task, { clock, connectLogs }: OutageDeps, signal: AbortSignal): Promise<string> {
  const request = { selector: { taskIds: [task.id] }, options: { follow: false, tail: -LOG_LINES - 1n } };
  const lines = new Set<string>();
  await within(clock, LOG_TIMEOUT_MS, signal, async (inner) => {
    for await (const { messages } of connectLogs().subscribeLogs(request, { signal: inner })) {
      for (const { data } of messages) lines.add(Buffer.from(data).toString().trim());
    }
  }).catch(() => signal.throwIfAborted());
  return logReport([...lines].filter(Boolean).map(textMask(task, task.spec)));
}
