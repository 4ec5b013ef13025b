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
  TaskSchema,
  TaskState,
  TaskStatusSchema,
  timestampFromMs,
  type Service,
  type Task,
} from '../../../api/index.js';
import { newId } from '../../../base/index.js';
import { pinned, pinnedTask, pinOf } from '../../../specs/data-pin.js';
import { membersOfGroups } from '../../../specs/groups.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { MOVE_LABEL, MOVE_REASON_LABEL } from '../../../specs/labels.js';
import { by, type Batch, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import {
  dataOfTask,
  localVolumesOf,
  localVolumeSources,
  pinFor,
  servicesOf,
  staysWithData,
  storageIn,
  unlabelledPatterns,
  type VolumeStorage,
} from '../model/index.js';
import type { DataDeps } from './deps.js';

/** Whether the service needs records of its volumes. A run needs them only until its tasks have ended. */
export function keepsRecords(tx: ReadTransaction, service: Service): boolean {
  if (!staysWithData(service.spec)) return unlabelledPatterns(service).length > 0;
  return isDeclared(service) || tx.find('task', by.service(service.id)).some((task) => !hasEnded(task));
}

/** Whether services mount the volume, and all of them declare it so. */
export function isDeclaredAs(tx: ReadTransaction, volume: string, storage: VolumeStorage): boolean {
  const users = servicesOf(tx, [volume]);
  return users.length > 0 && users.every((service) => storageIn(service, volume) === storage);
}

/** Whether the volume changes its node together with those that are mounted with it, and nothing is copied. */
export function isFollower(tx: ReadTransaction, volume: string): boolean {
  return isDeclaredAs(tx, volume, 'memory') || isDeclaredAs(tx, volume, 'bound');
}

/** The tasks that mount one of the volumes and have not ended, whatever has become of their service. */
export function liveTasksOf(tx: ReadTransaction, volumes: readonly string[]): readonly Task[] {
  return tx
    .find('task', by.all())
    .filter((task) => !hasEnded(task) && localVolumesOf(task).some((own) => volumes.includes(own)));
}

/** The services that mount one of the volumes, and the other members of their groups. */
export function servicesTiedTo(tx: ReadTransaction, volumes: readonly string[]): readonly Service[] {
  const users = servicesOf(tx, volumes);
  return [...new Set([...users, ...membersOfGroups(tx, users)])];
}

/** The ids of the services that a client waits for after a move. */
export function servicesRestartedWith(tx: ReadTransaction, volumes: readonly string[]): string[] {
  return servicesTiedTo(tx, volumes)
    .filter((service) => service.spec?.mode.case === 'replicated' && !isPaused(service))
    .map(({ id }) => id);
}

/** The live tasks that go where the volumes go: those that mount one, and those of their groups that no files hold. */
export function tasksTiedTo(tx: ReadTransaction, volumes: readonly string[]): readonly Task[] {
  const mates = membersOfGroups(tx, servicesOf(tx, volumes))
    .flatMap(({ id }) => tx.find('task', by.service(id)))
    .filter((task) => !hasEnded(task) && dataOfTask(tx, task).every(({ volume }) => isFollower(tx, volume)));
  return [...new Set([...liveTasksOf(tx, volumes), ...mates])];
}

/** Stops the tasks of the volumes and their groups on other nodes. Each gets a successor, whatever its restart policy. */
export function evict(batch: Batch, volumes: readonly string[], nodeId: string, deps: DataDeps): void {
  for (const task of leaving(batch, volumes)) {
    if (!isRunnable(task) || !isOnNode(task) || task.nodeId === nodeId) continue;
    batch.update((tx) => {
      tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
      const mode = tx.get('service', task.serviceId)?.spec?.mode.case;
      const isPerNode = mode === 'global' || mode === 'globalJob';
      const slot = tx.find('task', isPerNode ? by.node(task.nodeId) : by.slot(task.serviceId, task.slot));
      if (mode === undefined || slot.some((mate) => mate.serviceId === task.serviceId && isRunnable(mate))) return;
      tx.create('task', { ...successorOf(withPresentPlacement(tx, task), deps), nodeId: isPerNode ? task.nodeId : '' });
    });
  }
}

/**
 * The tasks on the volumes. Of two in a slot, the later one gets the successor: the new task while an update is under
 * way, and the old one once the update has failed.
 */
function leaving(batch: Batch, volumes: readonly string[]): readonly Task[] {
  return batch.update((tx) => {
    for (const { serviceId, slot } of tasksTiedTo(tx, volumes)) {
      const service = tx.get('service', serviceId);
      if (service === undefined || !isPaused(service)) continue;
      for (const task of tx.find('task', by.slot(serviceId, slot)).filter(isStandingBy)) {
        tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
      }
    }
    return tasksTiedTo(tx, volumes).toSorted((a, b) => Number(isStandingBy(a)) - Number(isStandingBy(b)));
  });
}

/** A change of the constraints leaves a task alone if its node still fits. The next node must fit the new ones. */
export function withPresentPlacement(tx: ReadTransaction, task: Task): Task {
  const placement = tx.get('service', task.serviceId)?.spec?.task?.placement;
  return { ...task, spec: task.spec && { ...task.spec, placement } };
}

/** Its orchestrator starts it. It has the same spec, so that a move continues no paused or waiting update. */
function successorOf(old: Task, { random, clock }: DataDeps): Task {
  const { serviceId, slot, spec, specVersion, serviceAnnotations, logDriver, jobIteration } = old;
  // Labels may say that the task waits for another service.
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

/** Whether records may concern the service, now or after a rollback. */
export function hasLocalVolumes({ spec, previousSpec }: Service): boolean {
  return [spec, previousSpec].some((each) => localVolumeSources(each?.task).length > 0 || pinOf(each?.task) !== '');
}

/** Brings the pins of a service in line with the records. A stock scheduler reads those of the waiting tasks. */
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

/** The specs keep their versions, so no task is replaced and no job runs again. */
function repinSpecs(tx: WriteTransaction, id: string): Service | undefined {
  const service = tx.get('service', id);
  if (service?.spec === undefined) return undefined;
  const [spec = service.spec, previousSpec] = [service.spec, service.previousSpec].map(
    (each) => each && pinned(each, pinFor(tx, { id, spec: each })),
  );
  if (spec === service.spec && previousSpec === service.previousSpec) return service;
  inheritReads(service.spec, spec);
  tx.update('service', { ...service, spec, previousSpec });
  return service;
}
