import { createRegistry, equals } from '@bufbuild/protobuf';

import {
  create,
  StandbySchema,
  TaskSchema,
  TaskState,
  TaskStatusSchema,
  taskState,
  type Task,
  type TaskStatus,
} from '../../api/index.js';

/** Fields that the agent or the store writes, so that the agent need not get them. */
const UNSTABLE_FIELDS: ReadonlySet<string> = new Set(['status', 'meta']);

/** Unknown fields count too: a newer manager may have written them. */
const EQUALITY = { registry: createRegistry(), unknown: true };

const STABLE_FIELDS = TaskSchema.fields
  .map((field) => field.localName as keyof Task)
  .filter((name) => !UNSTABLE_FIELDS.has(name));

/** Whether two versions of a task are the same to an agent. Ignores status and metadata. */
export function tasksEqualStable(left: Task, right: Task): boolean {
  if (left === right) return true;
  // Versions of a task share unchanged fields, so this check nearly always decides.
  if (STABLE_FIELDS.every((name) => left[name] === right[name]) && left.$unknown === right.$unknown) return true;
  if (left.id !== right.id || left.nodeId !== right.nodeId || left.desiredState !== right.desiredState) return false;
  return equals(TaskSchema, stablePart(left), stablePart(right), EQUALITY);
}

/**
 * Whether `task` has nothing new for an agent that has `known`. Managers write the states up to ASSIGNED, so until then
 * the status counts too.
 */
export function isEcho(known: Task, task: Task): boolean {
  if (taskState(task) <= TaskState.ASSIGNED && known.status !== task.status) return false;
  return tasksEqualStable(known, task);
}

/** The task without what only the leader needs. Any change of a task makes its agent begin a pull again. */
export function forAgent(task: Task): Task {
  if (task.standby === undefined && task.adoptedPlacement === undefined) return task;
  return { ...task, standby: task.standby && create(StandbySchema), adoptedPlacement: undefined };
}

/** Whether a report repeats the stored status. Which manager applied it, and when, does not matter. */
export function isKnownStatus(stored: TaskStatus, reported: TaskStatus): boolean {
  if (stored.state !== reported.state) return false;
  return equals(TaskStatusSchema, unapplied(stored), unapplied(reported), EQUALITY);
}

function stablePart(task: Task): Task {
  const { status: _status, meta: _meta, ...stable } = task;
  return stable;
}

function unapplied(status: TaskStatus): TaskStatus {
  const { appliedAt: _appliedAt, ...rest } = status;
  return { ...rest, appliedBy: '' };
}
