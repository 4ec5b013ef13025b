import { TaskState, type ContainerSpec, type ContainerStatus, type Task, type TaskSpec } from './messages.js';
import { msFromTimestamp } from './time.js';

/** The name of a task as users see it: `service.slot.id`, or `service.node.id` without a slot. */
export function taskName(task: Task): string {
  if (task.annotations !== undefined && task.annotations.name !== '') return task.annotations.name;
  const slot = task.slot === 0n ? task.nodeId : task.slot.toString();
  return `${task.serviceAnnotations?.name ?? ''}.${slot}.${task.id}`;
}

/** The last part of such a name. */
export function taskIdIn(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1);
}

export function containerOfSpec(spec: TaskSpec | undefined): ContainerSpec | undefined {
  return spec?.runtime.case === 'container' ? spec.runtime.value : undefined;
}

export function hasHealthCheck(spec: TaskSpec | undefined): boolean {
  const test = containerOfSpec(spec)?.healthcheck?.test;
  return test !== undefined && test.length > 0 && test[0] !== 'NONE';
}

/** The image of a task or service; empty if it runs no container. */
export function imageOfSpec(spec: TaskSpec | undefined): string {
  return containerOfSpec(spec)?.image ?? '';
}

/** Empty before the task has a container. */
export function containerIdOf(task: Task): string {
  return containerStatusOf(task)?.containerId ?? '';
}

export function containerStatusOf({ status }: Task): ContainerStatus | undefined {
  return status?.runtimeStatus.case === 'container' ? status.runtimeStatus.value : undefined;
}

/** Name of a task's runtime as filters spell it; empty if none is set. */
export function runtimeName(spec: TaskSpec | undefined): string {
  const runtime = spec?.runtime;
  switch (runtime?.case) {
    case 'container':
    case 'attachment':
      return runtime.case;
    case 'generic':
      return runtime.value.kind.toLowerCase();
    default:
      return '';
  }
}

/** Observed state; NEW before the first status. */
export function taskState(task: Task): TaskState {
  return task.status?.state ?? TaskState.NEW;
}

/** Whether the task has ended and can never run again. */
export function isTerminal(state: TaskState): boolean {
  return state > TaskState.RUNNING;
}

export function hasEnded(task: Task): boolean {
  return isTerminal(taskState(task));
}

/** Whether the task should run, complete (if it belongs to a job), or wait for its turn. */
export function isRunnable(task: Task): boolean {
  return task.desiredState <= TaskState.COMPLETE;
}

/** Whether a node has the task and has not reported its end. It may still run, even unnoticed on a node that is down. */
export function isOnNode(task: Task): boolean {
  const state = taskState(task);
  return state >= TaskState.ASSIGNED && state <= TaskState.RUNNING;
}

/** Whether the task is being prepared to replace one that still runs. It starts only after that one has stopped. */
export function isStandingBy(task: Task): boolean {
  return task.standby !== undefined && task.desiredState === TaskState.READY;
}

/** The task with the note that the one which it stands by for has to stop at once, to free capacity. */
export function needingCapacity(task: Task): Task {
  return task.standby === undefined ? task : { ...task, standby: { ...task.standby, needsRoom: true } };
}

export function hasFailed(task: Task): boolean {
  return taskState(task) === TaskState.FAILED || taskState(task) === TaskState.REJECTED;
}

export function isComplete(task: Task): boolean {
  return taskState(task) === TaskState.COMPLETE;
}

/** When a task, or any other object, was stored first. */
export function createdMs({ meta }: Pick<Task, 'meta'>): number {
  return msFromTimestamp(meta?.createdAt);
}

/** The number of the job's run that the task belongs to. It tells runs apart even if the clock was set back. */
export function jobRunOf({ jobIteration }: Task): bigint {
  return jobIteration?.index ?? 0n;
}

/** When a task, or any other object, was stored last. */
export function updatedMs({ meta }: Pick<Task, 'meta'>): number {
  return msFromTimestamp(meta?.updatedAt);
}

/** When the task entered its state, by the clock of a manager if that is known. */
export function statusMs({ status }: Task): number {
  return msFromTimestamp(status?.appliedAt ?? status?.timestamp);
}

/** The name of a task state, in capitals as in the enum. */
export function taskStateName(state: TaskState): string {
  return TaskState[state] ?? `UNKNOWN(${state})`;
}

export function serviceNameOf({ serviceAnnotations }: Task): string {
  return serviceAnnotations?.name ?? '';
}
