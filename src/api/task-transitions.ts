import { TaskState } from './messages.js';

/** The components that write the observed state of a task. */
export type TaskWriter =
  | 'allocator'
  | 'scheduler'
  | 'agent'
  | 'constraint-enforcer'
  | 'volume-enforcer'
  | 'dispatcher'
  | 'control-api';

/**
 * A legal change of the observed state. `from` is a numeric range, so it includes states that newer versions add in
 * between.
 */
export interface Transition {
  readonly from: { readonly min: TaskState; readonly max: TaskState };
  readonly to: TaskState;
  readonly by: readonly TaskWriter[];
  readonly when: string;
}

/**
 * All legal transitions between two states, with the components that may make them. Creation and deletion are not
 * included.
 */
export const TASK_TRANSITIONS: readonly Transition[] = [
  row(TaskState.NEW, TaskState.NEW, TaskState.PENDING, ['allocator'], 'network resources are given'),
  row(TaskState.PENDING, TaskState.PENDING, TaskState.ASSIGNED, ['scheduler'], 'a node was chosen or confirmed'),
  row(TaskState.PENDING, TaskState.PENDING, TaskState.SHUTDOWN, ['scheduler'], 'obsolete before it was placed'),
  row(TaskState.ASSIGNED, TaskState.ASSIGNED, TaskState.ACCEPTED, ['agent'], 'the executor gave a controller'),
  row(TaskState.ACCEPTED, TaskState.ACCEPTED, TaskState.PREPARING, ['agent'], 'desired is beyond'),
  row(TaskState.PREPARING, TaskState.PREPARING, TaskState.READY, ['agent'], 'prepare succeeded'),
  row(TaskState.READY, TaskState.READY, TaskState.STARTING, ['agent'], 'desired is beyond'),
  row(TaskState.STARTING, TaskState.STARTING, TaskState.RUNNING, ['agent'], 'start succeeded'),
  row(TaskState.STARTING, TaskState.RUNNING, TaskState.COMPLETE, ['agent'], 'wait succeeded'),
  row(TaskState.STARTING, TaskState.RUNNING, TaskState.FAILED, ['agent'], 'a fatal error'),
  row(TaskState.ASSIGNED, TaskState.READY, TaskState.REJECTED, ['agent'], 'a fatal error'),
  row(TaskState.ASSIGNED, TaskState.RUNNING, TaskState.SHUTDOWN, ['agent'], 'desired SHUTDOWN, shutdown succeeded'),
  row(
    TaskState.NEW,
    TaskState.RUNNING,
    TaskState.REJECTED,
    ['constraint-enforcer', 'volume-enforcer'],
    'the node or the volume fits no longer',
  ),
  row(TaskState.ASSIGNED, TaskState.RUNNING, TaskState.ORPHANED, ['dispatcher'], 'the node was down for a day'),
  row(TaskState.NEW, TaskState.RUNNING, TaskState.ORPHANED, ['control-api'], 'the node was removed'),
];

function row(min: TaskState, max: TaskState, to: TaskState, by: readonly TaskWriter[], when: string): Transition {
  return { from: { min, max }, to, by, when };
}

/** Whether this component may move a task from one observed state to the other. */
export function mayTransition(from: TaskState, to: TaskState, by: TaskWriter): boolean {
  for (const t of TASK_TRANSITIONS) {
    if (t.to === to && from >= t.from.min && from <= t.from.max && t.by.includes(by)) return true;
  }
  return false;
}
