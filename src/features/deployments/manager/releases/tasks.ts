// The tasks of a service that has a release, and what they allow.
import {
  isComplete,
  isRunnable,
  Release_Step,
  TaskState,
  taskState,
  type Deployment,
  type Release,
  type Service,
  type Task,
  type TaskSpec,
} from '../../../../api/index.js';
import { isLive, replicaKey } from '../../../../specs/replicas.js';
import { replicaCountOf } from '../../../../specs/scaling.js';
import { isHalted } from '../../../../specs/stops.js';
import { startsFirst } from '../../../../specs/update-order.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { runningTasks } from '../../../proxy/manager/index.js';
import { enabledProxy, hasStickySessions, hostsOf } from '../../../proxy/model/index.js';
import { countsTasks } from '../../../proxy/model/site-states.js';
import { isWatched, taskDigest } from '../../../stacks/model/index.js';

/** A release, with the deployment and the service that it belongs to. */
export interface Subject {
  /** Absent for a single update. */
  readonly deployment?: Deployment;
  readonly service: Service;
  readonly release: Release;
}

export function isOfRelease(release: Pick<Release, 'taskDigest'>, spec: TaskSpec | undefined): boolean {
  return taskDigest(spec) === release.taskDigest;
}

/** Whether a stop has ended a rollout. A watch outlasts it, because the same version starts again. */
export function isCutShort(service: Service, release: Release): boolean {
  return isHalted(service) && !isWatched(release);
}

/** The tasks that run, and are meant to keep running. */
export function servingTasks(tx: ReadTransaction, { id }: Service): readonly Task[] {
  return tx.find('task', by.service(id)).filter((task) => isRunnable(task) && taskState(task) === TaskState.RUNNING);
}

/** The tasks of the new version that have crashed, or failed their health check. A site's exit with 0 counts too. */
export function failedTasks(tx: ReadTransaction, { service, release }: Subject): readonly Task[] {
  const hasCrashed = (task: Task): boolean =>
    taskState(task) === TaskState.FAILED ||
    (release.isRouted && isComplete(task) && task.status?.endedByItself === true);
  return tx.find('task', by.service(service.id)).filter((task) => hasCrashed(task) && isOfRelease(release, task.spec));
}

/**
 * Whether a failed version still has tasks. Those that are stopping count too: once the release is over, the proxy may
 * use the virtual address, which still leads to them.
 */
export function isLeaving(tx: ReadTransaction, { id }: Service, release: Release): boolean {
  const tasks = [...tx.find('task', by.service(id)).filter(isLive), ...runningTasks(tx, id)];
  return release.step === Release_Step.WITHDRAWN && tasks.some(({ spec }) => isOfRelease(release, spec));
}

/** For a global service, that is the number of its nodes. */
export function replicaCount(tx: ReadTransaction, service: Service): number {
  const nodes = (): number => new Set(servingTasks(tx, service).map((task) => replicaKey(service, task))).size;
  return Math.max(1, Number(replicaCountOf(service.spec) ?? nodes()));
}

export function isRouted(tx: ReadTransaction, { spec }: Service): boolean {
  return hostsOf(spec).some(({ redirectTo }) => redirectTo === undefined) && enabledProxy(tx) !== undefined;
}

/** Whether both versions can serve at once, and the proxy counts the requests of each. */
export function canCompare(tx: ReadTransaction, service: Service): boolean {
  if (!isRouted(tx, service) || !countsTasks(tx)) return false;
  if (replicaCount(tx, service) > 1) return true;
  return !hasStickySessions(service.spec) && startsFirst(tx, service, servingTasks(tx, service));
}
