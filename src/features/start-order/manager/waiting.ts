import {
  AnnotationsSchema,
  create,
  effectiveUpdate,
  isJob,
  TaskState,
  UpdateConfig_FailureAction,
  UpdateStatus_UpdateState,
  type Service,
  type Task,
} from '../../../api/index.js';
import { isUp } from '../../../manager/orchestrator/task.js';
import { IN_PROGRESS, rolledBack, startedStatus } from '../../../specs/update-status.js';
import { WAITS_LABEL } from '../../../specs/labels.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import { isSameWait, updateWait, waitedWords, waitNote, withMessage, type Wait } from '../../../specs/waits.js';
import { currentTasks } from '../model/index.js';

const { UPDATING, PAUSED } = UpdateStatus_UpdateState;

/**
 * The service with a status that says that its update waits, or with its failure action applied if the dependency has
 * failed. The same object if nothing changes.
 */
export function withWait(service: Service, wait: Wait, nowMs: number): Service {
  const status = service.updateStatus ?? startedStatus(nowMs);
  const goesBack = effectiveUpdate(service.spec?.update).failureAction === UpdateConfig_FailureAction.ROLLBACK;
  if (wait.state === 'failed' && goesBack && service.previousSpec !== undefined) {
    return rolledBack(service, status, `: ${waitedWords(wait)}`, wait);
  }
  if (isSameWait(wait, updateWait(service))) return service;
  const [state, message] =
    wait.state === 'failed' ? [PAUSED, `update paused: it ${wait.text}`] : [UPDATING, `update ${wait.text}`];
  return { ...service, updateStatus: withMessage({ ...status, state }, message, wait) };
}

export function withoutWait(service: Service): Service {
  if (service.updateStatus === undefined || updateWait(service) === undefined) return service;
  return { ...service, updateStatus: withMessage({ ...service.updateStatus, state: UPDATING }, IN_PROGRESS) };
}

/** The task that added replicas copy during the wait; undefined if nothing has run yet, and for jobs. */
export function modelTask(service: Service, tasks: readonly Task[]): Task | undefined {
  if (isJob(service)) return undefined;
  const isOld = (task: Task): boolean => !sameProgram(service.spec?.task, task.spec);
  // A version that was stopped before the update must not come back during a migration.
  const candidates = currentTasks(tasks).filter((task) => task.wasHalted !== true || updateWait(service) !== undefined);
  return candidates.find((task) => isUp(task) && isOld(task)) ?? candidates.find(isOld);
}

export function asWaiting(task: Task, wait: Wait): Task {
  const { text } = wait;
  const annotations = create(AnnotationsSchema, { labels: { ...task.annotations?.labels, [WAITS_LABEL]: text } });
  return { ...task, annotations, wait: waitNote(wait, text), desiredState: TaskState.READY };
}

export function withoutWaitLabel(task: Task): Task {
  const { [WAITS_LABEL]: _, ...labels } = task.annotations?.labels ?? {};
  const annotations = Object.keys(labels).length === 0 ? undefined : create(AnnotationsSchema, { labels });
  return { ...task, annotations, wait: undefined };
}
