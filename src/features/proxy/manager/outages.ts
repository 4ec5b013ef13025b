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

/** Knows the deployments and restores of the swarm. */
export interface RecentChanges {
  /** Is called every few seconds, because the record of a restore is soon removed. */
  observe(tx: ReadTransaction): void;
  /** The change of the service's stack that came just before this time, in words. Empty if there is none. */
  before(tx: ReadTransaction, service: Service, atMs: number): string;
}

export interface OutageDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly changes: RecentChanges;
  readonly connectLogs: () => RpcClient<typeof Logs>;
}

export interface DownSite {
  readonly site: WatchedSite;
  readonly status: number;
  readonly sinceMs: number;
}

/**
 * One outage for each service with sites that are down. A stored outage keeps its start and its cause. It quotes the
 * log again when the status changes, or the quoted task has ended.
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

/** The last lines of a task's log, with its variables masked. Empty if the log cannot be read, as with some drivers. */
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
