import {
  AnnotationsSchema,
  create,
  EndpointSchema,
  hasEnded,
  inheritReads,
  isOnNode,
  isPaused,
  isRunnable,
  isStandingBy,
  StandbySchema,
  TaskSchema,
  TaskState,
  TaskStatusSchema,
  timestampFromMs,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../api/index.js';
import { newId } from '../../../base/index.js';
import { pinned, pinnedTask, pinOf } from '../../../specs/data-pin.js';
import { servicesGroupedWith } from '../../../specs/groups.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { MOVE_LABEL, MOVE_REASON_LABEL } from '../../../specs/labels.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import { by, type Batch, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import {
  dataOfTask,
  localVolumesOf,
  localVolumeSources,
  pinFor,
  servicesOf,
  storageIn,
  type VolumeStorage,
} from '../model/index.js';
import type { DataDeps } from './deps.js';

/**
 * Whether the service still needs the records that it asks for. If it exists only for one run of a cron job, or to run
 * a single command for another service, it needs them only until its tasks have ended.
 */
export function needsRecords(tx: ReadTransaction, service: Service): boolean {
  return isDeclared(service) || tx.find('task', by.service(service.id)).some((task) => !hasEnded(task));
}

/**
 * Whether services mount the volume, and the driver and driver options in all their mounts mean this kind of storage,
 * such as `plain` or `memory` (a tmpfs). {@link VolumeStorage} lists the kinds.
 */
export function isDeclaredAs(tx: ReadTransaction, volume: string, storage: VolumeStorage): boolean {
  const users = servicesOf(tx, [volume]);
  return users.length > 0 && users.every((service) => storageIn(service, volume) === storage);
}

/**
 * Whether a move only records another node for the volume, together with the volumes that are mounted with it, and
 * copies nothing. That holds for a tmpfs, which keeps no files. It also holds for a volume that its driver options bind
 * to a directory of the node (`o=bind`), because every node may have the same network file system in that directory.
 */
export function movesWithoutCopy(tx: ReadTransaction, volume: string): boolean {
  return isDeclaredAs(tx, volume, 'memory') || isDeclaredAs(tx, volume, 'bound');
}

/** The tasks that mount one of the volumes and have not ended, whatever has become of their service. */
export function liveTasksOf(tx: ReadTransaction, volumes: readonly string[]): readonly Task[] {
  return tx
    .find('task', by.all())
    .filter((task) => !hasEnded(task) && localVolumesOf(task).some((own) => volumes.includes(own)));
}

/**
 * The services that move with the volumes: those that mount one, and those that the label `com.swarmkit.group` keeps on
 * the same node.
 */
export function servicesTiedTo(tx: ReadTransaction, volumes: readonly string[]): readonly Service[] {
  const users = servicesOf(tx, volumes);
  return [...new Set([...users, ...servicesGroupedWith(tx, users)])];
}

/** The ids of the services that restart after a move of the volumes, and for which the client therefore waits. */
export function servicesRestartedWith(tx: ReadTransaction, volumes: readonly string[]): string[] {
  return servicesTiedTo(tx, volumes)
    .filter((service) => service.spec?.mode.case === 'replicated' && !isPaused(service))
    .map(({ id }) => id);
}

/**
 * The tasks that move with the volumes and have not ended. They are the tasks that mount one of the volumes, and the
 * other tasks of their groups of services, unless those have volumes with files of their own.
 */
export function tasksTiedTo(tx: ReadTransaction, volumes: readonly string[]): readonly Task[] {
  const ofGroups = servicesGroupedWith(tx, servicesOf(tx, volumes))
    .flatMap(({ id }) => tx.find('task', by.service(id)))
    .filter((task) => !hasEnded(task) && dataOfTask(tx, task).every(({ volume }) => movesWithoutCopy(tx, volume)));
  return [...new Set([...liveTasksOf(tx, volumes), ...ofGroups])];
}

/**
 * Stops the tasks that move with the volumes, except those on the node `nodeId`. If `nodeId` is empty, all are stopped.
 * Each stopped task gets a replacement, whatever its restart policy.
 */
export function evict(
  batch: Batch,
  volumes: readonly string[],
  nodeId: string,
  deps: Pick<DataDeps, 'random' | 'clock'>,
): void {
  for (const task of tasksToEvict(batch, volumes)) {
    if (!isRunnable(task) || !isOnNode(task) || task.nodeId === nodeId) continue;
    batch.update((tx) => {
      const stored = tx.get('task', task.id);
      if (stored === undefined || !isRunnable(stored)) return;
      if (task.wasHealthy === true && evictWaitingMember(tx, task, nodeId, deps)) return;
      tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
      const spec = tx.get('service', task.serviceId)?.spec;
      const mode = spec?.mode.case;
      const isPerNode = mode === 'global' || mode === 'globalJob';
      const slot = tx.find('task', isPerNode ? by.node(task.nodeId) : by.slot(task.serviceId, task.slot));
      const hasSuccessor = slot.some((other) => other.serviceId === task.serviceId && isRunnable(other));
      if (mode === undefined || hasSuccessor) return;
      const successor = { ...successorOf(withCurrentPlacement(tx, task), deps), nodeId: isPerNode ? task.nodeId : '' };
      // Without this mark, a member whose update is paused would get the new version if the successor fails to start.
      const keepsVersion = task.wasHealthy === true && !sameProgram(spec?.task, task.spec);
      tx.create('task', keepsVersion ? { ...successor, wasHealthy: true } : successor);
    });
  }
}

/**
 * A member of a replicated group whose update waits comes back in its own version, and its new task stands by again.
 * Returns false, and changes nothing, if no update waits.
 */
function evictWaitingMember(
  tx: WriteTransaction,
  task: Task,
  nodeId: string,
  deps: Pick<DataDeps, 'random' | 'clock'>,
): boolean {
  const waiting = tx.find('task', by.slot(task.serviceId, task.slot)).find(isStandingBy);
  if (waiting === undefined) return false;
  const successor = { ...successorOf(withCurrentPlacement(tx, task), deps), wasHealthy: true };
  const standby = create(StandbySchema, { taskId: successor.id });
  if (isOnNode(waiting) && waiting.nodeId !== nodeId) {
    // The update follows the first task that the slot gets after this one's end, so that must be the new version.
    tx.update('task', { ...waiting, desiredState: TaskState.SHUTDOWN });
    tx.create('task', { ...successorOf(withCurrentPlacement(tx, waiting), deps), standby });
  } else tx.update('task', { ...waiting, standby });
  tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
  tx.create('task', successor);
  return true;
}

/**
 * The tasks that `evict` considers. During an update, a slot may have two tasks: the old one, and a new one that stands
 * by to replace it. `evict` creates a replacement only when it stops the slot's last runnable task, and copies that
 * task's spec. So the new task is listed last while the update is under way. If the update is paused, the new task is
 * shut down here, and the old spec is used.
 */
function tasksToEvict(batch: Batch, volumes: readonly string[]): readonly Task[] {
  return batch.update((tx) => {
    for (const { serviceId, slot } of tasksTiedTo(tx, volumes)) {
      const service = tx.get('service', serviceId);
      if (service === undefined || !isPaused(service)) continue;
      const mates = tx.find('task', by.slot(serviceId, slot));
      if (mates.some((mate) => isRunnable(mate) && mate.wasHealthy === true)) continue;
      for (const task of mates.filter(isStandingBy)) {
        tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
      }
    }
    return tasksTiedTo(tx, volumes).toSorted((a, b) => Number(isStandingBy(a)) - Number(isStandingBy(b)));
  });
}

/**
 * Returns the task with its service's current placement. A change of the constraints does not replace a task whose node
 * still fits, so the task may have old constraints. The node that it moves to must fit the new ones.
 */
export function withCurrentPlacement(tx: ReadTransaction, task: Task): Task {
  const placement = tx.get('service', task.serviceId)?.spec?.task?.placement;
  return { ...task, spec: task.spec && { ...task.spec, placement } };
}

/**
 * Makes the task that replaces an evicted one, which the orchestrator then starts. It has the spec of the old task, and
 * not the service's, so that a move does not apply an update that is paused or waiting.
 */
function successorOf(old: Task, { random, clock }: Pick<DataDeps, 'random' | 'clock'>): Task {
  const { serviceId, slot, spec, specVersion, serviceAnnotations, logDriver, jobIteration } = old;
  // The old task's labels are kept, because they may say that the task waits for another service.
  const { [MOVE_LABEL]: _, ...labels } = old.annotations?.labels ?? {};
  const status = { state: TaskState.NEW, timestamp: timestampFromMs(clock.nowMs()), message: 'created' };
  return {
    ...create(TaskSchema, { id: newId(random), serviceId, slot, desiredState: TaskState.READY }),
    spec,
    specVersion,
    serviceAnnotations,
    logDriver,
    jobIteration,
    annotations: create(AnnotationsSchema, { labels: { ...labels, [MOVE_REASON_LABEL]: 'data' } }),
    status: create(TaskStatusSchema, status),
    endpoint: { ...create(EndpointSchema), spec: old.endpoint?.spec },
  };
}

/** Whether the service's current or previous spec has local volumes, or a constraint for the node of such volumes. */
export function hasLocalVolumes({ spec, previousSpec }: Service): boolean {
  return [spec, previousSpec].some((each) => localVolumeSources(each?.task).length > 0 || pinOf(each?.task) !== '');
}

/**
 * Updates the pin, which is the constraint that names the node of the service's volumes, from the data records. The
 * service's tasks that still wait for a node are updated too, because a scheduler of stock Docker reads their
 * constraints.
 */
export function repin(batch: Batch, serviceId: string): void {
  const service = batch.update((tx) => repinSpecs(tx, serviceId));
  if (service?.spec === undefined) return;
  const { spec } = service;
  for (const task of batch.update((tx) => tx.find('task', by.service(serviceId)))) {
    const own = task.spec;
    if (task.nodeId !== '' || !isRunnable(task) || own === undefined) continue;
    batch.update((tx) => {
      const nodeId = pinFor(tx, { id: serviceId, spec: { ...spec, task: own } });
      if (nodeId !== pinOf(own)) tx.update('task', { ...task, spec: pinnedTask(own, nodeId) });
    });
  }
}

/**
 * Updates the pins in the service's specs. The specs keep their versions, so no task is replaced and no job runs again.
 */
function repinSpecs(tx: WriteTransaction, id: string): Service | undefined {
  const service = tx.get('service', id);
  if (service?.spec === undefined) return undefined;
  const repinned = (old: ServiceSpec): ServiceSpec => pinned(old, pinFor(tx, { id, spec: old }));
  const spec = repinned(service.spec);
  const previousSpec = service.previousSpec && repinned(service.previousSpec);
  if (spec === service.spec && previousSpec === service.previousSpec) return service;
  // A client that has read the service before the pin changed may still update it without a version conflict.
  inheritReads(service.spec, spec);
  tx.update('service', { ...service, spec, previousSpec });
  return service;
}
