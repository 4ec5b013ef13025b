import {
  effectiveRestart,
  hasEnded,
  isOnNode,
  isRunnable,
  isStandingBy,
  msFromDuration,
  msFromTimestamp,
  TaskState,
  UpdateStatus_UpdateState,
  type Task,
} from '../../../api/index.js';
import { movedFrom } from '../../../specs/labels.js';
import { memberWords, objectsIn } from '../../../specs/member-health.js';
import { memberInTheWay } from '../../../specs/member-waits.js';
import { taskWait, updateWait } from '../../../specs/waits.js';
import type { Reason, TaskFacts } from './facts.js';
import { momentWords, nodeWords } from './words.js';

/** Why a task that could start is held at READY. */
export function heldReasons(facts: TaskFacts): readonly Reason[] {
  const { task, siblings, service, tx, nowMs } = facts;
  if (task.desiredState !== TaskState.READY) return [];
  const wait = taskWait(task);
  if (wait !== undefined) return [{ kind: 'start-order', text: `it ${wait.text}` }];
  if (isStandingBy(task)) {
    const member = service && memberInTheWay(service, objectsIn(tx), nowMs);
    if (member !== undefined) return [{ kind: 'predecessor', text: `it waits for ${memberWords(member)}` }];
    const text = `task ${task.standby?.taskId} keeps running until this one is prepared, with its image, and has its turn`;
    return [{ kind: 'predecessor', text }];
  }
  const reasons: Reason[] = [];
  const startsAtMs = delayEndMs(task);
  if (startsAtMs !== undefined && startsAtMs > nowMs && siblings.some(hasEnded)) {
    reasons.push({ kind: 'restart-delay', text: `the restart delay ends at ${momentWords(startsAtMs, nowMs)}` });
  }
  for (const sibling of siblings.filter(isStopping)) {
    const where = nodeWords(tx.get('node', sibling.nodeId), sibling.nodeId);
    reasons.push({ kind: 'predecessor', text: `task ${sibling.id} on ${where} has to stop first` });
  }
  const from = movedFrom(task);
  if (from !== undefined && reasons.length === 0) {
    reasons.push({
      kind: 'held',
      text: `it starts when task ${from} has stopped, and that stops when this one is ready`,
    });
  }
  const status = service && updateWait(service) === undefined ? service.updateStatus?.state : undefined;
  if (status === UpdateStatus_UpdateState.UPDATING || status === UpdateStatus_UpdateState.ROLLBACK_STARTED) {
    reasons.push({ kind: 'update', text: 'an update of its service is in progress and lets it start in its turn' });
  }
  return reasons.length > 0 ? reasons : [{ kind: 'held', text: 'its orchestrator has not let it start yet' }];
}

function delayEndMs(task: Task): number | undefined {
  const created = task.meta?.createdAt;
  if (created === undefined) return undefined;
  return msFromTimestamp(created) + (msFromDuration(effectiveRestart(task.spec?.restart).delay) ?? 0);
}

/** Whether an agent may still be stopping the task. */
function isStopping(task: Task): boolean {
  return !isRunnable(task) && isOnNode(task);
}
