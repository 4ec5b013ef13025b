import {
  create,
  EndpointSchema,
  isDown,
  isDrained,
  isRunnable,
  msFromTimestamp,
  TaskSchema,
  TaskState,
  taskState,
  TaskStatusSchema,
  timestampFromMs,
  VersionSchema,
  type Cluster,
  type Node,
  type Service,
  type Task,
} from '../../api/index.js';
import { newId, type Random } from '../../base/index.js';
import { hasWayBack, isPatient } from '../../features/start-order/model/index.js';
import { bindingSpec, sameConstraints, sameProgram } from '../../specs/task-dirty.js';
import { isPerNode, jobIteration } from './mode.js';

/**
 * Creates tasks of one service at one moment. They share everything except id, slot, node and desired state. The specs
 * are the service's own objects, so ten thousand replicas hold one spec.
 */
export class TaskFactory {
  readonly #template: Task;
  readonly #isReplicatedJob: boolean;

  constructor(
    service: Service,
    cluster: Cluster | undefined,
    nowMs: number,
    private readonly random: Random,
  ) {
    const iteration = jobIteration(service);
    this.#isReplicatedJob = service.spec?.mode.case === 'replicatedJob';
    this.#template = {
      ...create(TaskSchema, { serviceId: service.id, specVersion: service.specVersion }),
      ...(iteration === undefined ? {} : { jobIteration: create(VersionSchema, { index: iteration }) }),
      ...(isPatient(service.spec?.task) && hasWayBack(service) && { hasWayBack: true }),
      spec: service.spec?.task,
      serviceAnnotations: service.spec?.annotations,
      status: create(TaskStatusSchema, {
        state: TaskState.NEW,
        timestamp: timestampFromMs(nowMs),
        message: 'created',
      }),
      endpoint: { ...create(EndpointSchema), spec: service.spec?.endpoint },
      logDriver: service.spec?.task?.logDriver ?? cluster?.spec?.taskDefaults?.logDriver,
    };
  }

  /** A new task that may run at once. */
  makeStarted(place: TaskPlace): Task {
    return this.make(place, startedState(this.#template));
  }

  /** A new task. Replicated services set the slot; global services set slot 0 and the node. */
  make(place: TaskPlace, desiredState: TaskState): Task {
    return {
      ...this.#template,
      id: newId(this.random),
      slot: place.slot,
      nodeId: place.nodeId,
      desiredState,
      ...(this.#isReplicatedJob && place.slot === 0n && { hasSlotZero: true }),
    };
  }
}

/** The new task with the code of an old one. */
export function asCopyOf(old: Task, made: Task, service: Service): Task {
  const { previousSpec, previousSpecVersion } = service;
  const own = bindingSpec(old);
  // The old task may have outlived changes of its placement and of registry passwords.
  const isPrevious = sameProgram(previousSpec?.task, own) && sameConstraints(previousSpec?.task, own);
  const [spec, specVersion] = isPrevious ? [previousSpec?.task, previousSpecVersion] : [own, old.specVersion];
  return {
    ...made,
    // The current constraints have chosen the node of a global service.
    spec: spec && service.spec?.mode.case === 'global' ? { ...spec, placement: made.spec?.placement } : spec,
    specVersion,
    ...(old.adoptedPlacement && !isPrevious && { adoptedPlacement: old.adoptedPlacement }),
    ...(old.wasHealthy === true && { wasHealthy: true }),
    serviceAnnotations: old.serviceAnnotations,
    logDriver: old.logDriver,
    endpoint: { ...create(EndpointSchema), spec: old.endpoint?.spec },
  };
}

/** Where a task belongs: a slot of a replicated service, or a node of a global one. */
export interface TaskPlace {
  readonly slot: bigint;
  readonly nodeId: string;
}

/** Where the replacement of this task belongs. */
export function placeOf(service: Service, task: Task): TaskPlace {
  return isPerNode(service) ? { slot: 0n, nodeId: task.nodeId } : { slot: task.slot, nodeId: '' };
}

/** Identifies the slot within its service: the slot's number (a job's begin at 0), or the node. */
export function slotKey(service: Service, task: TaskPlace): string {
  return isPerNode(service) ? task.nodeId : task.slot.toString();
}

/** The slot with this {@link slotKey}. */
export function placeAt(service: Service, key: string): TaskPlace {
  return isPerNode(service) ? { slot: 0n, nodeId: key } : { slot: BigInt(key), nodeId: '' };
}

/** Whether the task runs and should run. */
export function isUp(task: Task): boolean {
  return isRunnable(task) && taskState(task) === TaskState.RUNNING;
}

/** Whether the scheduler has found no node for the task. */
export function isUnschedulable({ status }: Task): boolean {
  return status?.state === TaskState.PENDING && status.err !== '';
}

/** Desired state of a task that does not have to wait. Only tasks of jobs have an iteration. */
export function startedState(task: Task): TaskState {
  return task.jobIteration === undefined ? TaskState.RUNNING : TaskState.COMPLETE;
}

/**
 * Whether the slot no longer has to wait for the task, because it runs or has ended. A task that ended while it was
 * held at READY does not count, as the task before it is still stopping.
 */
export function isThrough(task: Task): boolean {
  return taskState(task) >= TaskState.RUNNING && task.desiredState !== TaskState.READY;
}

/** When the task's status was written, by the manager's clock if known, otherwise by the agent's. */
export function statusTimestampMs(task: Task): number | undefined {
  const timestamp = task.status?.appliedAt ?? task.status?.timestamp;
  return timestamp === undefined ? undefined : msFromTimestamp(timestamp);
}

/** When the task was created; undefined before it is stored. */
export function createdAtMs(task: Task): number | undefined {
  return task.meta?.createdAt === undefined ? undefined : msFromTimestamp(task.meta.createdAt);
}

/**
 * Compares tasks by their last change, newest last. The store's version decides first, as clocks may have been set
 * back, then the time of the status, with unknown times first, and then the id.
 */
export function byLastChange(left: Task, right: Task): number {
  const versions = Number((left.meta?.version?.index ?? 0n) - (right.meta?.version?.index ?? 0n));
  if (versions !== 0) return versions;
  const difference = (statusTimestampMs(left) ?? -Infinity) - (statusTimestampMs(right) ?? -Infinity);
  if (Number.isNaN(difference) || difference === 0) return left.id < right.id ? -1 : 1;
  return difference;
}

/** Whether tasks cannot stay on this node: it is gone, down or drained. */
export function isInvalidNode(node: Node | undefined): boolean {
  return node === undefined || isDown(node) || isDrained(node);
}
