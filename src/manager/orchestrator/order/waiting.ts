import {
  AnnotationsSchema,
  create,
  effectiveUpdate,
  incumbents,
  isJob,
  sameProgram,
  TaskState,
  UpdateConfig_FailureAction,
  UpdateStatus_UpdateState,
  updateWait,
  WAITED_IN_VAIN,
  waitMessage,
  WAITS_LABEL,
  type Service,
  type Task,
  type Wait,
} from '../../../api/index.js';
import { isUp } from '../task.js';
import { IN_PROGRESS, rolledBack, startedStatus } from '../update-status.js';

const { UPDATING, PAUSED } = UpdateStatus_UpdateState;

/** The service whose update waits, or has failed by its failure action. The same object if it says so already. */
export function withWait(service: Service, wait: Wait, nowMs: number): Service {
  const status = service.updateStatus ?? startedStatus(nowMs);
  const goesBack = effectiveUpdate(service.spec?.update).failureAction === UpdateConfig_FailureAction.ROLLBACK;
  if (wait.state === 'failed' && goesBack && service.previousSpec !== undefined) {
    return rolledBack(service, status, wait.text.replace('waits for ', WAITED_IN_VAIN));
  }
  const message = waitMessage(wait);
  if (message === status.message) return service;
  return { ...service, updateStatus: { ...status, state: wait.state === 'failed' ? PAUSED : UPDATING, message } };
}

export function withoutWait(service: Service): Service {
  if (service.updateStatus === undefined || updateWait(service) === undefined) return service;
  return { ...service, updateStatus: { ...service.updateStatus, state: UPDATING, message: IN_PROGRESS } };
}

/** The task that added replicas copy during the wait; undefined if nothing has run yet, and for jobs. */
export function modelTask(service: Service, tasks: readonly Task[]): Task | undefined {
  if (isJob(service)) return undefined;
  const isOld = (task: Task): boolean => !sameProgram(service.spec?.task, task.spec);
  const candidates = incumbents(tasks);
  return candidates.find((task) => isUp(task) && isOld(task)) ?? candidates.find(isOld);
}

export function asWaiting(task: Task, { text }: Wait): Task {
  const annotations = create(AnnotationsSchema, { labels: { ...task.annotations?.labels, [WAITS_LABEL]: text } });
  return { ...task, annotations, desiredState: TaskState.READY };
}

export function withoutWaitLabel(task: Task): Task {
  const { [WAITS_LABEL]: _, ...labels } = task.annotations?.labels ?? {};
  return { ...task, annotations: Object.keys(labels).length === 0 ? undefined : create(AnnotationsSchema, { labels }) };
}

export function hasWaitLabel({ annotations }: Task): boolean {
  return annotations?.labels[WAITS_LABEL] !== undefined;
}
