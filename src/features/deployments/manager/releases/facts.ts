// Gathers what the rule of a release needs to know, from the store and from the proxy.
import {
  DeployedService_Change,
  DeployedService_State,
  isJob,
  isRunnable,
  isUpdating,
  stackOf,
  statusMs,
  TaskState,
  taskState,
  type DeployedService,
  type Release,
  type RequestCounts,
  type Service,
  type Task,
} from '../../../../api/index.js';
import { SECOND_MS, type Instant } from '../../../../base/index.js';
import { isLive, replicaKey, uptimeMs } from '../../../../specs/replicas.js';
import { hasStopPhase } from '../../../../specs/stops.js';
import { sameProgram } from '../../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { requestsIn, slowerThan } from '../../../proxy/model/request-counts.js';
import { isFinished, servicesOfStack, UPDATE_RELEASES } from '../../../stacks/model/index.js';
import { storedUpstreamOf } from '../../../start-order/model/stored-upstream.js';
import type { Traffic } from './begin.js';
import { mayStartOld } from './old-task.js';
import { NO_REQUESTS, type Tally } from './scores.js';
import { isJoining, type Facts } from './steps.js';
import { canCompare, failedTasks, isOfRelease, replicaCount, servingTasks, type Subject } from './tasks.js';

/** Crashes are put down to a service that is needed until that one has run for this long again. */
const RECOVERY_MS = 20 * SECOND_MS;

interface Sources {
  readonly traffic: Traffic | undefined;
  readonly now: Instant;
  /** The failed tasks that earlier looks have seen. */
  readonly knownFailureIds: ReadonlySet<string>;
}

export function factsOf(tx: ReadTransaction, subject: Subject, { traffic, now, knownFailureIds }: Sources): Facts {
  const { service, release } = subject;
  const isNew = ({ spec }: Task): boolean => isOfRelease(release, spec);
  const live = tx.find('task', by.service(service.id)).filter(isLive);
  const serving = servingTasks(tx, service);
  const requests = release.isRouted ? traffic?.take(tx, service.id, serving) : undefined;
  const joins = (task: Task): boolean => isJoining(release, { id: task.id, isNew: isNew(task) });
  const peerOf = (task: Task): Task | undefined => serving.find((other) => isNew(other) !== isNew(task));
  const crashes = failedTasks(tx, subject).filter(({ id }) => !knownFailureIds.has(id));
  const starting = live.filter((task) => isNew(task) && !isBeingPrepared(task));
  return {
    ...now,
    replicas: replicaCount(tx, service),
    tasks: serving.map((task) => ({
      id: task.id,
      isNew: isNew(task),
      uptimeMs: uptimeMs(task, now.nowMs),
      tally: tallyOf(requests?.byTask.get(task.id), release),
      admission: joins(task) ? traffic?.admissionOf(tx, service, task, peerOf(task)) : undefined,
    })),
    hasOldTasks: !live.every(isNew),
    startingMs: starting.reduce((most, task) => Math.max(most, Math.abs(now.nowMs - statusMs(task))), 0),
    // The requests for a service that a user has stopped fail in any version.
    tally: hasStopPhase(service) ? NO_REQUESTS : tallyOf(requests?.all, release),
    silentMs: requests?.silentMs ?? 0,
    requestsPerSecond: traffic?.requestsPerSecond(service.id),
    canCompare: release.isRouted && canCompare(tx, service),
    mayStartOld: () => !hasStopPhase(service) && mayStartOld(tx, subject),
    areOthersChanging: areOthersChanging(tx, subject),
    crashes: crashes.map((task) => ({ taskId: task.id, slot: replicaKey(service, task) })),
    isDependencyDown: crashes.length > 0 && isDependencyDown(tx, subject, now.nowMs),
  };
}

function tallyOf(counts: RequestCounts | undefined, { usual }: Release): Tally {
  if (counts === undefined) return NO_REQUESTS;
  const slow = slowerThan(counts, usual?.slowSeconds ?? 0);
  return { requests: requestsIn(counts), errors: counts.serverErrors, slow };
}

function isBeingPrepared(task: Task): boolean {
  return taskState(task) > TaskState.PENDING && taskState(task) < TaskState.READY;
}

/** Whether another service of the stack is on its way to its new version, and nothing holds it. */
function areOthersChanging(tx: ReadTransaction, subject: Subject): boolean {
  const { deployment, service } = subject;
  if (deployment !== undefined)
    return !isFinished(deployment) && deployment.services.some((one) => isChanging(one, subject));
  const hasOldTasks = (other: Service): boolean =>
    servingTasks(tx, other).some(({ spec }) => !sameProgram(spec, other.spec?.task));
  return othersInStack(tx, service).some(
    (other) => isUpdating(other) && hasOldTasks(other) && UPDATE_RELEASES.get(tx, other.id)?.release?.isHeld !== true,
  );
}

function othersInStack(tx: ReadTransaction, { id, spec }: Service): readonly Service[] {
  const stack = stackOf(spec);
  return stack === undefined ? [] : servicesOfStack(tx, stack).filter((other) => other.id !== id);
}

function isChanging(entry: DeployedService, { service, release }: Subject): boolean {
  if (entry.serviceId === service.id || entry.isJob || release.workerIds.includes(entry.serviceId)) return false;
  const isUpdated = entry.change === DeployedService_Change.UPDATED || entry.change === DeployedService_Change.CREATED;
  return isUpdated && entry.state === DeployedService_State.WORKING && entry.release?.isHeld !== true;
}

/**
 * Whether a service that this one starts after is down, or has only just come back. Few files declare all that a
 * service needs, so the stack's unchanged services count too, unless they are meant to have no tasks.
 */
function isDependencyDown(tx: ReadTransaction, { deployment, service }: Subject, nowMs: number): boolean {
  const declared = storedUpstreamOf(tx, service).flatMap((upstream) => upstream.service ?? []);
  const isUnchanged = ({ id }: Service): boolean =>
    deployment?.services.find(({ serviceId }) => serviceId === id)?.change === DeployedService_Change.UNCHANGED;
  const unchanged = othersInStack(tx, service)
    .filter((other) => deployment === undefined || isUnchanged(other))
    .filter(({ id }) => tx.find('task', by.service(id)).some(isRunnable));
  return [...declared, ...unchanged]
    .filter((other) => !isJob(other))
    .some((other) => !servingTasks(tx, other).some((task) => uptimeMs(task, nowMs) >= RECOVERY_MS));
}
