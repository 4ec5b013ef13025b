import {
  create,
  hasEnded,
  HealthWait,
  isRunnable,
  TaskState,
  taskState,
  UpdateStatus_UpdateState,
  waitInLabel,
  waitInMessage,
  WaitNote_Obstacle,
  WaitNote_State,
  WaitNoteSchema,
  type Service,
  type Task,
  type UpdateStatus,
  type WaitNote,
} from '../api/index.js';
import { WAITS_LABEL } from './labels.js';

/** What a service waits for. The leader stores it with the status of the update, or with the first tasks. */
export interface Wait {
  /** `waiting` ends by itself. `blocked` and `failed` need a correction; only `failed` fails an update. */
  readonly state: keyof typeof STATES;
  readonly obstacle: Obstacle;
  /** The name of the service or job that it is about; empty for the rest of a deployment. */
  readonly service: string;
  /** For people, such as `waits for job migrate, which failed`. */
  readonly text: string;
}

export type Obstacle = keyof typeof OBSTACLES;

const STATES = {
  waiting: WaitNote_State.WAITING,
  blocked: WaitNote_State.BLOCKED,
  failed: WaitNote_State.FAILED,
} as const;

/** The endings must not change because they are all that a stock manager keeps of a wait. */
export const OBSTACLES = {
  busy: { stored: WaitNote_Obstacle.BUSY, state: 'waiting', ending: '' },
  deployment: { stored: WaitNote_Obstacle.DEPLOYMENT, state: 'waiting', ending: '' },
  missing: { stored: WaitNote_Obstacle.MISSING, state: 'blocked', ending: ', which does not exist' },
  cycle: { stored: WaitNote_Obstacle.CYCLE, state: 'blocked', ending: ', which waits for itself' },
  cron: { stored: WaitNote_Obstacle.CRON, state: 'blocked', ending: ', which is a cron job' },
  stopped: { stored: WaitNote_Obstacle.STOPPED, state: 'blocked', ending: ', which is stopped' },
  outdated: { stored: WaitNote_Obstacle.OUTDATED, state: 'blocked', ending: ', which still has the old image' },
  failed: { stored: WaitNote_Obstacle.FAILED, state: 'failed', ending: ', which failed' },
  updateFailed: { stored: WaitNote_Obstacle.UPDATE_FAILED, state: 'failed', ending: ', whose update failed' },
} as const;

const STATE_NAMES = Object.keys(STATES) as readonly Wait['state'][];
const OBSTACLE_NAMES = Object.keys(OBSTACLES) as readonly Obstacle[];

export const DEPLOYMENT_WAIT: Wait = {
  state: 'waiting',
  obstacle: 'deployment',
  service: '',
  text: 'waits for the rest of the deployment',
};

export function isSameWait(one: Wait, other: Wait | undefined): boolean {
  return one.obstacle === other?.obstacle && one.service === other.service;
}

/** The status with a new message, and with the wait that the message describes. */
export function withMessage(status: UpdateStatus, message: string, wait?: Wait): UpdateStatus {
  return { ...status, message, wait: wait && waitNote(wait, message) };
}

export function waitNote({ state, obstacle, service, text }: Wait, sentence: string): WaitNote {
  const stored = { state: STATES[state], obstacle: OBSTACLES[obstacle].stored };
  return create(WaitNoteSchema, { sentence, ...stored, service, text });
}

/** What the update or the first tasks of a service wait for. */
export function waitOf(service: Service, tasks: readonly Task[]): Wait | undefined {
  const held = tasks.find((task) => taskWait(task) !== undefined);
  return updateWait(service) ?? (held && taskWait(held));
}

export function updateWait({ updateStatus: status }: Service): Wait | undefined {
  const { UPDATING, PAUSED } = UpdateStatus_UpdateState;
  return status?.state === UPDATING || status?.state === PAUSED ? waitIn(status) : undefined;
}

export function taskWait(task: Task): Wait | undefined {
  const label = task.annotations?.labels[WAITS_LABEL];
  if (label === undefined || task.desiredState !== TaskState.READY) return undefined;
  return task.wait?.sentence === label ? noted(task.wait) : waitInLabel(label);
}

/** The wait that has paused the update or rolled it back. */
export function failedWaitOf({ updateStatus }: Service): Wait | undefined {
  const wait = updateStatus && waitIn(updateStatus);
  return wait?.state === 'failed' ? wait : undefined;
}

/** Why the update paused or rolled back, if the cause is what it waited for. */
export function failedWait(service: Service): string | undefined {
  const wait = failedWaitOf(service);
  return wait && (updateWait(service) === undefined ? waitedWords(wait) : `it ${wait.text}`);
}

/** Such as `it waited for job migrate, which failed`. */
export function waitedWords({ text }: Wait): string {
  return `it ${text.replace('waits', 'waited')}`;
}

/** For lists: the task with its own wait, or that of its service's update, in the place of an error. */
export function withWaitShown(task: Task, service?: Service): Task {
  const { status, desiredState } = task;
  if (status?.err !== '' || desiredState > TaskState.COMPLETE || hasEnded(task)) return task;
  const wait = taskWait(task) ?? (service && status.state === TaskState.RUNNING ? updateWait(service) : undefined);
  return wait === undefined ? task : { ...task, status: { ...status, err: wait.text } };
}

function waitIn({ wait, message }: UpdateStatus): Wait | undefined {
  return wait?.sentence === message ? noted(wait) : waitInMessage(message);
}

/** A later release may store values that this one does not know. */
function noted({ state, obstacle, service, text }: WaitNote): Wait {
  return {
    state: STATE_NAMES.find((name) => STATES[name] === state) ?? 'blocked',
    obstacle: OBSTACLE_NAMES.find((name) => OBSTACLES[name].stored === obstacle) ?? 'busy',
    service,
    text,
  };
}

export function hasWaitLabel({ annotations }: Task): boolean {
  return annotations?.labels[WAITS_LABEL] !== undefined;
}

/** Its container runs, and has never been healthy. */
export function awaitsHealth(task: Task): boolean {
  return healthWaitOf(task) !== HealthWait.NONE;
}

/** It awaits its health for longer than its health check allows. */
export function isOverdue(task: Task): boolean {
  return healthWaitOf(task) === HealthWait.OVERDUE;
}

/** It does not listen on a routed port, although its time to start is over. */
export function hasClosedPort(task: Task): boolean {
  return healthWaitOf(task) === HealthWait.PORT_CLOSED;
}

/** A closed port fails no change that is younger than this, because the node may not know the corrected label yet. */
export const PORT_CORRECTION_MS = 15_000;

function healthWaitOf(task: Task): HealthWait {
  return (isRunnable(task) && taskState(task) === TaskState.STARTING && task.status?.healthWait) || HealthWait.NONE;
}
