import {
  AnnotationsSchema,
  create,
  effectiveUpdate,
  EndpointSchema,
  hasEnded,
  TaskSchema,
  TaskState,
  taskState,
  TaskStatusSchema,
  timestampFromMs,
  UpdateConfig_UpdateOrder,
  type Cluster,
  type Service,
  type Task,
} from '../../../api/index.js';
import { asCopyOf } from '../../../manager/orchestrator/task.js';
import { keptMountsOf } from '../../../specs/kept-mounts.js';
import { MOVE_LABEL, MOVE_REASON_LABEL, movedFrom } from '../../../specs/labels.js';
import { declaredGroupOf } from '../../../specs/members.js';
import { updateWait } from '../../../specs/waits.js';
import { isHeld } from '../../automation/model/index.js';
import { staysWithData } from '../../data/model/index.js';
import { keepsAddress } from '../../ports/model/index.js';
import { REBALANCE_LABEL, MOVE_ORDER_LABEL, whyTasksWait } from '../model/index.js';

/** Maximum number of moves in progress in the whole cluster. Previews have as many of their own. */
export const MOVES_MAX = 100;

/** How long the new task of a move may stay in one state before it runs. This includes the time to pull its image. */
const MOVE_TIMEOUT_MS = 10 * 60_000;

export type MoveReason = 'drain' | 'rebalance';

/** Next step of a move. */
export type MoveStep =
  /** The new task is not ready yet, or too few tasks of the service run. */
  | 'wait'
  /** The new task runs, or is ready to run at once: stop the old one. */
  | 'relieve'
  /** The old task has stopped, or was given up with its node: start the new one. */
  | 'start'
  /** The new task makes no progress, or is no longer needed: remove it, and keep the old one. */
  | 'give-up'
  /** Nothing is left to do. */
  | 'over';

/** Whether the new task may run at the same time as the old one. */
export function isStartFirst(service: Service): boolean {
  if (keepsAddress(service.spec?.task) || declaredGroupOf(service) !== undefined) return false;
  switch (service.spec?.annotations?.labels[MOVE_ORDER_LABEL]) {
    case 'start-first':
      return true;
    case 'stop-first':
      return false;
    default:
      return effectiveUpdate(service.spec?.update).order === UpdateConfig_UpdateOrder.START_FIRST;
  }
}

/** Why tasks of the service cannot be moved now; undefined when they can. */
export function immovableReason(service: Service): string | undefined {
  if (service.spec?.mode.case !== 'replicated') return 'only tasks of replicated services can be moved';
  if (staysWithData(service.spec) || keptMountsOf(service.spec.task).length > 0)
    return 'its tasks stay with their data: see swarmctl data move';
  return whyTasksWait(service);
}

/** Maximum number of moves of the service at the same time. */
export function moveLimit(service: Service, budget: number): number {
  if (budget > 0) return budget;
  const parallelism = service.spec?.update?.parallelism;
  if (parallelism === undefined) return 1;
  return parallelism === 0n ? MOVES_MAX : Number(parallelism);
}

/** Whether the service's tasks should move when nodes join. */
export function movesOnJoin(service: Service, cluster: Cluster | undefined): boolean {
  if (isHeld(cluster)) return false;
  const own = service.spec?.annotations?.labels[REBALANCE_LABEL];
  return (own ?? cluster?.spec?.annotations?.labels[REBALANCE_LABEL]) === 'on-join';
}

/** The new task of a move, with the service's current version unless that still waits. */
export function replacementOf(
  old: Task,
  service: Service,
  made: { readonly id: string; readonly reason: MoveReason; readonly nowMs: number },
): Task {
  const labels = { [MOVE_LABEL]: old.id, [MOVE_REASON_LABEL]: made.reason };
  const task = {
    ...create(TaskSchema, { id: made.id, serviceId: service.id, slot: old.slot }),
    ...(service.spec?.task === undefined ? {} : { spec: service.spec.task }),
    ...(service.specVersion === undefined ? {} : { specVersion: service.specVersion }),
    ...(service.spec?.annotations === undefined ? {} : { serviceAnnotations: service.spec.annotations }),
    ...(old.logDriver === undefined ? {} : { logDriver: old.logDriver }),
    annotations: create(AnnotationsSchema, { labels }),
    status: create(TaskStatusSchema, {
      state: TaskState.NEW,
      timestamp: timestampFromMs(made.nowMs),
      message: 'created',
    }),
    endpoint: {
      ...create(EndpointSchema),
      ...(service.spec?.endpoint === undefined ? {} : { spec: service.spec.endpoint }),
    },
    desiredState: isStartFirst(service) ? TaskState.RUNNING : TaskState.READY,
  };
  return updateWait(service) === undefined ? task : asCopyOf(old, task, service);
}

export function reasonOf(replacement: Task): MoveReason {
  return replacement.annotations?.labels[MOVE_REASON_LABEL] === 'rebalance' ? 'rebalance' : 'drain';
}

/** Whether the task is the new one of a move in progress. */
export function isReplacement(task: Task): boolean {
  return movedFrom(task) !== undefined && task.desiredState <= TaskState.RUNNING && !hasEnded(task);
}

/** State of a move. */
export interface MoveFacts {
  readonly replacement: Task;
  /** Undefined once it is gone. */
  readonly old: Task | undefined;
  /** Whether the old task's node is gone or down. Then it may take a day until the end of the task is known. */
  readonly isOldLost: boolean;
  /** Whether the reason for the move still holds. */
  readonly isWanted: boolean;
  /** Whether the service can do without one running task. */
  readonly canSpareOne: boolean;
  /** Whether the new task has made no progress for too long. */
  readonly isLate: boolean;
}

/** Decides the next step of a move, from the progress of both tasks. */
export function moveStep({ replacement, old, isOldLost, isWanted, canSpareOne, isLate }: MoveFacts): MoveStep {
  if (!isReplacement(replacement)) return 'over';
  const held = replacement.desiredState < TaskState.RUNNING;
  // Until the new task runs, the move counts against the budget, so that moves that fail to start do not pile up.
  const afterwards = taskState(replacement) === TaskState.RUNNING ? 'over' : 'wait';
  if (old === undefined || hasEnded(old)) return held ? 'start' : afterwards;
  // The old task was told to stop. If both must not run at the same time, the new one waits for its end.
  if (old.desiredState > TaskState.RUNNING) return held && isOldLost ? 'start' : afterwards;
  if (taskState(replacement) === TaskState.RUNNING) return 'relieve';
  if (!isWanted || isLate || isUnfit(replacement)) return 'give-up';
  if (!held || taskState(replacement) < TaskState.READY) return 'wait';
  return canSpareOne ? 'relieve' : 'wait';
}

// Whether no node accepts the new task of a rebalance, which is then pointless. A drain waits for capacity instead.
function isUnfit(replacement: Task): boolean {
  const refused = taskState(replacement) === TaskState.PENDING && (replacement.status?.err ?? '') !== '';
  return refused && reasonOf(replacement) === 'rebalance';
}

/** How long the new task of a move may stay in its state. */
export function stateTimeoutMs(replacement: Task): number {
  // If no other node has capacity, the new task waits for as long as the node should be drained.
  return taskState(replacement) <= TaskState.PENDING && reasonOf(replacement) === 'drain' ? Infinity : MOVE_TIMEOUT_MS;
}
