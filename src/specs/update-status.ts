import {
  create,
  timestampFromMs,
  UpdateStatus_UpdateState,
  UpdateStatusSchema,
  type Service,
  type UpdateStatus,
} from '../api/index.js';
import { withRaisedCount } from './scaling.js';
import { waitedWords, failedWaitOf, withMessage, type Wait } from './waits.js';

/** How an update ended, or why it stopped. */
export type UpdateVerdict =
  | { readonly kind: 'completed' }
  | { readonly kind: 'paused'; readonly failedTaskId: string }
  | { readonly kind: 'rolledBack'; readonly failedTaskId: string };

export const IN_PROGRESS = 'update in progress';

/** The status at the start of an update. The texts are SwarmKit's. */
export function startedStatus(nowMs: number): UpdateStatus {
  return create(UpdateStatusSchema, {
    state: UpdateStatus_UpdateState.UPDATING,
    startedAt: timestampFromMs(nowMs),
    message: IN_PROGRESS,
  });
}

/**
 * The service after the verdict. Undefined when the verdict no longer applies: the user has changed the service, which
 * clears the status, or the update ended before.
 */
export function withVerdict(service: Service, verdict: UpdateVerdict, nowMs: number): Service | undefined {
  const status = service.updateStatus;
  if (status === undefined) return undefined;
  const rollingBack = status.state === UpdateStatus_UpdateState.ROLLBACK_STARTED;
  if (!rollingBack && status.state !== UpdateStatus_UpdateState.UPDATING) return undefined;
  switch (verdict.kind) {
    case 'completed':
      return {
        ...service,
        updateStatus: { ...completed(status, rollingBack, failedWaitOf(service)), completedAt: timestampFromMs(nowMs) },
      };
    case 'paused':
      return { ...service, updateStatus: paused(status, 'update', verdict.failedTaskId) };
    case 'rolledBack':
      // A rollback is never rolled back itself. Without a previous spec, the update can only pause.
      if (rollingBack) return { ...service, updateStatus: paused(status, 'rollback', verdict.failedTaskId) };
      if (service.previousSpec === undefined) {
        return { ...service, updateStatus: paused(status, 'update', verdict.failedTaskId) };
      }
      return rolledBack(service, status, ` due to failure or early termination of task ${verdict.failedTaskId}`);
  }
}

// After a failed wait no task tells the cause, so the message keeps it.
function completed(status: UpdateStatus, rollingBack: boolean, cause: Wait | undefined): UpdateStatus {
  const message = cause === undefined ? 'rollback completed' : `rollback completed: ${waitedWords(cause)}`;
  return rollingBack
    ? withMessage({ ...status, state: UpdateStatus_UpdateState.ROLLBACK_COMPLETED }, message, cause)
    : withMessage({ ...status, state: UpdateStatus_UpdateState.COMPLETED }, 'update completed');
}

// SwarmKit says "update" even when the failure action of a rollback is to pause.
function paused(status: UpdateStatus, what: 'update' | 'rollback', taskId: string): UpdateStatus {
  const { ROLLBACK_STARTED, ROLLBACK_PAUSED, PAUSED } = UpdateStatus_UpdateState;
  const message = `${what} paused due to failure or early termination of task ${taskId}`;
  return withMessage({ ...status, state: status.state === ROLLBACK_STARTED ? ROLLBACK_PAUSED : PAUSED }, message);
}

/** @param cause the end of the message. */
export function rolledBack(service: Service, status: UpdateStatus, cause: string, wait?: Wait): Service {
  const state = UpdateStatus_UpdateState.ROLLBACK_STARTED;
  return {
    ...service,
    spec: service.previousSpec && { ...withRaisedCount(service.previousSpec, service) },
    specVersion: service.previousSpecVersion,
    previousSpec: undefined,
    previousSpecVersion: undefined,
    updateStatus: withMessage({ ...status, state }, `update rolled back${cause}`, wait),
  };
}
