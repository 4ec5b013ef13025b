import {
  acceptsTasks,
  create,
  isRunnable,
  needingCapacity,
  taskState,
  TaskState,
  TaskStatusSchema,
  timestampFromMs,
  VolumePublishStatus_State,
  VolumePublishStatusSchema,
  VolumeSpec_VolumeAvailability,
  type Task,
  type TaskStatus,
  type Volume,
} from '../../api/index.js';
import type { Random } from '../../base/index.js';
import type { WriteTransaction } from '../../store/index.js';
import { claimNode } from './affinities.js';
import { withoutSafeDrain } from './draining-homes.js';
import type { Assignment, Decision } from './place-tasks.js';
import { isAttachment } from './requirements.js';

/**
 * Result of writing a decision. `stale`: something that it depends on has changed. `too-large`: the log will not accept
 * it until the task changes.
 */
export type CommitOutcome = 'written' | 'unchanged' | 'stale' | 'too-large';

/** Statuses of assigned tasks. Tasks assigned within one millisecond share one, in the store and when encoded. */
export class AssignedStatuses {
  #nowMs = 0;
  #last: TaskStatus | undefined;

  at(nowMs: number, message: string): TaskStatus {
    if (this.#last?.message !== message || this.#nowMs !== nowMs) {
      this.#nowMs = nowMs;
      this.#last = create(TaskStatusSchema, {
        state: TaskState.ASSIGNED,
        timestamp: timestampFromMs(nowMs),
        message,
      });
    }
    return this.#last;
  }
}

export interface CommitContext {
  readonly nowMs: number;
  readonly statuses: AssignedStatuses;
  readonly random: Random;
}

/** Writes a decision, after checking again that it still holds. */
export function commitDecision(tx: WriteTransaction, decision: Decision, context: CommitContext): CommitOutcome {
  const task = tx.get('task', decision.task.id);
  if (task === undefined || taskState(task) !== TaskState.PENDING || task.nodeId !== decision.task.nodeId)
    return 'stale';
  switch (decision.kind) {
    case 'assign':
      return commitAssignment(tx, task, decision, context);
    case 'refuse':
      if (statusOf(task).err === decision.error && decision.needsRoom !== true) return 'unchanged';
      return write(
        tx,
        decision.needsRoom === true ? needingCapacity(task) : task,
        { err: decision.error },
        context.nowMs,
      );
    case 'shut-down':
      return write(tx, task, { state: TaskState.SHUTDOWN, err: '' }, context.nowMs);
  }
}

function commitAssignment(
  tx: WriteTransaction,
  task: Task,
  decision: Assignment,
  { nowMs, statuses, random }: CommitContext,
): CommitOutcome {
  if (!isRunnable(task)) return 'stale';
  const node = tx.get('node', decision.nodeId);
  if (node === undefined) return 'stale';
  if (!acceptsTasks(decision.isDespiteDrain === true ? withoutSafeDrain(node) : node) && !isAttachment(task))
    return 'stale';
  if (!claimNode(tx, task, node.id, random)) return 'stale';
  if (decision.volumes.length > 0) {
    const volumes = decision.volumes.map((attachment) => tx.get('volume', attachment.id));
    if (!volumes.every(isUsable)) return 'stale';
    for (const volume of new Set(volumes)) publish(tx, volume, decision.nodeId);
  }
  tx.update('task', {
    ...task,
    nodeId: decision.nodeId,
    assignedGenericResources: decision.generic,
    volumes: decision.volumes,
    status: statuses.at(nowMs, decision.message),
  });
  return 'written';
}

function isUsable(volume: Volume | undefined): volume is Volume {
  return volume?.spec?.availability === VolumeSpec_VolumeAvailability.ACTIVE && !volume.pendingDelete;
}

/** Requests that the volume be published on the node, unless it already is. */
function publish(tx: WriteTransaction, volume: Volume, nodeId: string): void {
  if (volume.publishStatus.some((status) => status.nodeId === nodeId)) return;
  const pending = create(VolumePublishStatusSchema, { nodeId, state: VolumePublishStatus_State.PENDING_PUBLISH });
  tx.update('volume', { ...volume, publishStatus: [...volume.publishStatus, pending] });
}

function write(tx: WriteTransaction, task: Task, changes: Partial<TaskStatus>, nowMs: number): CommitOutcome {
  const status = { ...statusOf(task), ...changes, timestamp: timestampFromMs(nowMs) };
  tx.update('task', { ...task, status });
  return 'written';
}

function statusOf(task: Task): TaskStatus {
  return task.status ?? create(TaskStatusSchema);
}
