import { WAITS_LABEL } from '../labels.js';
import { TaskState, type Service, type Task } from '../messages.js';
import { isTerminal, taskState } from '../task.js';

/**
 * What a service waits for. The leader stores only the text: in the message of the update, or in a label of the first
 * tasks. Its forms are `waits for X`, `waits for X, WHAT IS WRONG` and `waits for X, … failed`.
 */
export interface Wait {
  /** `waiting` ends by itself. `blocked` and `failed` need a correction; only `failed` fails an update. */
  readonly state: 'waiting' | 'blocked' | 'failed';
  readonly text: string;
}

const UPDATE_MESSAGE = /^update (?:paused: it )?(waits for .*)$/s;

/** Precedes the cause in the message of a rollback, also of a completed one. */
export const WAITED_IN_VAIN = ': it waited for ';

export function waitFrom(text: string): Wait {
  if (!text.includes(', ')) return { state: 'waiting', text };
  return { state: text.endsWith(' failed') ? 'failed' : 'blocked', text };
}

export function waitMessage({ state, text }: Wait): string {
  return state === 'failed' ? `update paused: it ${text}` : `update ${text}`;
}

/** What the update or the first tasks of a service wait for. */
export function waitOf(service: Service, tasks: readonly Task[]): Wait | undefined {
  const held = tasks.find((task) => taskWait(task) !== undefined);
  return updateWait(service) ?? (held && taskWait(held));
}

export function updateWait({ updateStatus }: Service): Wait | undefined {
  const text = updateStatus && UPDATE_MESSAGE.exec(updateStatus.message)?.[1];
  return text === undefined ? undefined : waitFrom(text);
}

export function taskWait(task: Task): Wait | undefined {
  const text = task.annotations?.labels[WAITS_LABEL];
  return text === undefined || task.desiredState !== TaskState.READY ? undefined : waitFrom(text);
}

/** Why the update paused or rolled back, if the cause is what it waited for. */
export function failedWait(service: Service): string | undefined {
  const wait = updateWait(service);
  if (wait?.state === 'failed') return `it ${wait.text}`;
  const cause = service.updateStatus?.message.split(WAITED_IN_VAIN)[1];
  return cause && `it waited for ${cause}`;
}

/** For lists: the task with its own wait, or that of its service's update, in the place of an error. */
export function withWaitShown(task: Task, service?: Service): Task {
  const { status, desiredState } = task;
  if (status?.err !== '' || desiredState > TaskState.COMPLETE || isTerminal(taskState(task))) return task;
  const wait = taskWait(task) ?? (service && status.state === TaskState.RUNNING ? updateWait(service) : undefined);
  return wait === undefined ? task : { ...task, status: { ...status, err: wait.text } };
}
