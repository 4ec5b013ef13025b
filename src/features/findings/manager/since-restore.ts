import { createdMs, hasEnded, isPaused, msFromTimestamp, type Service, type Task } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { dataOfTask, departedMs, undoCopy } from '../../data/model/index.js';

interface Observed {
  readonly service: Service;
  readonly tasks: readonly Task[];
}

/**
 * Leaves out how a service has failed before a restore gave it other files. That says nothing about it now, as when a
 * new version of a database could not open the old files.
 */
export function sinceRestore(tx: ReadTransaction, { service, tasks }: Observed): Observed {
  const live = tasks.find((task) => !hasEnded(task));
  const times = live === undefined ? [] : dataOfTask(tx, live).map((record) => departedMs(undoCopy(record) ?? {}) ?? 0);
  const restoredMs = Math.max(0, ...times);
  if (restoredMs === 0) return { service, tasks };
  const wasPausedBefore = isPaused(service) && msFromTimestamp(service.updateStatus?.startedAt) < restoredMs;
  return {
    service: wasPausedBefore ? { ...service, updateStatus: undefined } : service,
    tasks: tasks.filter((task) => !hasEnded(task) || createdMs(task) >= restoredMs),
  };
}
