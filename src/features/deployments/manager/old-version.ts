import {
  createdMs,
  hasEnded,
  statusMs,
  TaskState,
  taskState,
  type DeployedService,
  type Service,
  type Task,
} from '../../../api/index.js';
import { replicasOf } from '../../../specs/replicas.js';
import { taskDigest } from '../../stacks/model/index.js';

type OldVersion = Pick<DeployedService, 'oldDigest' | 'oldStoppedMs' | 'oldStartMs'>;

/**
 * Notes what becomes of the version that a deployment replaces. An automatic rollback needs to know, and a new version
 * that crashes soon pushes the old tasks out of the history.
 * @param oldTasks the service's tasks that lack the deployed spec.
 */
export function oldVersionOf(known: OldVersion, service: Service, oldTasks: readonly Task[]): OldVersion {
  const running = oldTasks.find((task) => taskState(task) === TaskState.RUNNING);
  const isNews = !known.oldStoppedMs && oldTasks.some(hasEnded);
  const newest = isNews ? replicasOf(service, oldTasks).flatMap(({ tasks }) => tasks.slice(0, 1)) : [];
  const firstEndMs = newest.filter(hasEnded).reduce((first, task) => Math.min(first, statusMs(task)), Infinity);
  return {
    oldDigest: known.oldDigest || taskDigest(running?.spec),
    oldStoppedMs: known.oldStoppedMs || (firstEndMs === Infinity ? 0 : firstEndMs),
    oldStartMs: known.oldStartMs || (running ? Math.max(1, statusMs(running) - createdMs(running)) : 0),
  };
}
