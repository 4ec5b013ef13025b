import { mayTransition, TaskState, taskStateName, type ServerWait } from '../api/index.js';
import { Code, SwarmError, errorText, isSwarmError } from '../base/index.js';
import { DisplacedError, ExitError, ServerWaitError, TemporaryError } from './exec/index.js';

/** A controller call that advances a task. */
export type Operation = 'prepare' | 'start' | 'wait' | 'shutdown';

export type Step =
  /** Do nothing until the desired state or the definition changes. */
  | { readonly kind: 'pause' }
  /** Go to the next state without a controller call. */
  | { readonly kind: 'advance'; readonly to: TaskState; readonly message: string }
  /** Call the controller. Success leads to the next state. */
  | { readonly kind: 'operate'; readonly operation: Operation; readonly to: TaskState; readonly message: string };

const PAUSE: Step = { kind: 'pause' };
const SHUTDOWN: Step = { kind: 'operate', operation: 'shutdown', to: TaskState.SHUTDOWN, message: 'shutdown' };
export const WAIT = { kind: 'operate', operation: 'wait', to: TaskState.COMPLETE, message: 'finished' } as const;

/** Steps that continue even when the desired state is reached, because their work has begun. */
const UNDER_WAY: ReadonlyMap<TaskState, Step> = new Map<TaskState, Step>([
  [TaskState.PREPARING, { kind: 'operate', operation: 'prepare', to: TaskState.READY, message: 'prepared' }],
  [TaskState.STARTING, { kind: 'operate', operation: 'start', to: TaskState.RUNNING, message: 'started' }],
  [TaskState.RUNNING, WAIT],
]);

/** Steps that need a desired state beyond the current one. */
const PAUSING: ReadonlyMap<TaskState, Step> = new Map<TaskState, Step>([
  [TaskState.ASSIGNED, { kind: 'advance', to: TaskState.ACCEPTED, message: 'accepted' }],
  [TaskState.ACCEPTED, { kind: 'advance', to: TaskState.PREPARING, message: 'preparing' }],
  [TaskState.READY, { kind: 'advance', to: TaskState.STARTING, message: 'starting' }],
]);

/** The next step of a task in `state` whose desired state is `desired`. */
export function nextStep(state: TaskState, desired: TaskState): Step {
  if (state > TaskState.RUNNING) return PAUSE;
  if (desired >= TaskState.SHUTDOWN) return SHUTDOWN;
  if (state > desired) return PAUSE;
  const underWay = UNDER_WAY.get(state);
  if (underWay !== undefined) return underWay;
  return state < desired ? (PAUSING.get(state) ?? PAUSE) : PAUSE;
}

/** Whether the task has ended and must not run, so that a restart from outside is undone. */
export function isToStayStopped(state: TaskState, desired: TaskState): boolean {
  return state > TaskState.RUNNING && desired >= TaskState.SHUTDOWN;
}

/** The result of a step. */
export type StepResult =
  | { readonly kind: 'done' }
  /** Aborted in favour of another step. */
  | { readonly kind: 'canceled' }
  /** Retry. `error` is shown in the status; undefined if it explains nothing, as with a timeout. */
  | { readonly kind: 'temporary'; readonly error: string | undefined; readonly serverWait?: ServerWait }
  | { readonly kind: 'displaced'; readonly reason: string }
  | { readonly kind: 'fatal'; readonly error: string; readonly exitCode: number | undefined };

/** Longest error text in a status, in characters, because the statuses of many tasks share one message. */
const ERROR_TEXT_MAX = 16_384;

/** The outcome for an error that was thrown. `aborted`: the caller itself aborted the operation. */
export function outcomeOf(error: unknown, aborted: boolean): StepResult {
  const text = errorText(error).slice(0, ERROR_TEXT_MAX);
  if (error instanceof ExitError) return { kind: 'fatal', error: text, exitCode: error.exitCode };
  if (error instanceof DisplacedError) return { kind: 'displaced', reason: text };
  if (aborted) return { kind: 'canceled' };
  if (error instanceof ServerWaitError) return { kind: 'temporary', error: text, serverWait: error.wait };
  if (error instanceof TemporaryError) return { kind: 'temporary', error: text };
  if (isSwarmError(error, Code.CANCELED) || isSwarmError(error, Code.DEADLINE_EXCEEDED)) {
    return { kind: 'temporary', error: undefined };
  }
  return { kind: 'fatal', error: text, exitCode: undefined };
}

/** Changes to a task's status. Absent fields stay as they are. */
export interface Settlement {
  readonly state: TaskState;
  readonly message?: string;
  readonly err?: string;
  /** What `err` says, for programs. It goes when `err` is set without it. */
  readonly serverWait?: ServerWait;
  /** Retry the same step after the delay. */
  readonly retry: boolean;
}

/** The result of a step for a task in `state`. It never goes backwards, and only follows {@link TASK_TRANSITIONS}. */
export function settle(state: TaskState, step: Exclude<Step, { kind: 'pause' }>, outcome: StepResult): Settlement {
  switch (outcome.kind) {
    case 'done':
      return checked(state, { state: step.to, message: step.message, err: '', retry: false });
    case 'canceled':
      return { state, retry: false };
    case 'temporary': {
      const { error, serverWait } = outcome;
      return { state, retry: true, ...(error !== undefined && { err: error }), ...(serverWait && { serverWait }) };
    }
    case 'displaced':
      return checked(state, { state: TaskState.SHUTDOWN, message: outcome.reason, err: '', retry: false });
    case 'fatal':
      return checked(state, { state: failureState(state), err: outcome.error, retry: false });
  }
}

/** The terminal state after a fatal error in `state`. */
export function failureState(state: TaskState): TaskState {
  if (state > TaskState.RUNNING) return state;
  return state < TaskState.STARTING ? TaskState.REJECTED : TaskState.FAILED;
}

function checked(from: TaskState, settlement: Settlement): Settlement {
  if (!mayTransition(from, settlement.state, 'agent')) {
    throw new SwarmError(
      Code.INTERNAL,
      `an agent may not move a task from ${taskStateName(from)} to ${taskStateName(settlement.state)}`,
    );
  }
  return settlement;
}
