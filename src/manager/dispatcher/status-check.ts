import { Code, SwarmError } from '../../base/index.js';
import {
  containerOfSpec,
  healthReportIn,
  linesOf,
  withoutValues,
  type Task,
  ServerWaitSchema,
  TaskState,
  toBinary,
  type TaskStatus,
  type UpdateTaskStatusRequest_TaskStatusUpdate,
} from '../../api/index.js';
import type { ReadTransaction } from '../../store/index.js';

/**
 * Maximum length of a status's message or error, in characters; longer ones are cut. A status too large for a log entry
 * would delay those of other nodes in the same write.
 */
export const STATUS_TEXT_MAX = 16_384;

/** Maximum number of ports in one status: twice the number of port numbers. */
const PORTS_MAX = 2 * 65_536;

/** Maximum size in bytes of a container id together with the reason of a wait, and with fields that this version does not know. */
const STATUS_EXTRA_BYTES_MAX = 65_536;

const REPORTABLE: ReadonlySet<TaskState> = new Set(
  Object.values(TaskState).filter((state) => typeof state === 'number' && state !== TaskState.REMOVE) as TaskState[],
);

/** The reports of one call: those to write, and how many were ignored. */
export interface CheckedReports {
  readonly valid: readonly { readonly taskId: string; readonly status: TaskStatus }[];
  /** Numbers of ignored reports by reason, for the log. */
  readonly ignored: Readonly<Record<'noStatus' | 'unknownTask' | 'unknownState' | 'regression', number>>;
}

/**
 * Checks a node's reports on its tasks. Ignores reports without status, on unknown tasks, with a state that no agent
 * may report, or with an earlier state than the stored one. Throws PermissionDenied if a task belongs to another node,
 * and InvalidArgument if a status is too large; then no report of the call counts.
 */
export function checkReports(
  nodeId: string,
  updates: readonly UpdateTaskStatusRequest_TaskStatusUpdate[],
  view: ReadTransaction,
): CheckedReports {
  const valid: { taskId: string; status: TaskStatus }[] = [];
  const ignored = { noStatus: 0, unknownTask: 0, unknownState: 0, regression: 0 };
  for (const { taskId, status } of updates) {
    const task = status === undefined ? undefined : view.get('task', taskId);
    if (status === undefined) ignored.noStatus++;
    else if (task === undefined) ignored.unknownTask++;
    else if (task.nodeId !== nodeId) throw foreignTask(taskId);
    else if (!REPORTABLE.has(status.state)) ignored.unknownState++;
    else if ((task.status?.state ?? TaskState.NEW) > status.state) ignored.regression++;
    else valid.push({ taskId, status: withoutSecrets(trimmed(taskId, status), task, view) });
  }
  return { valid, ignored };
}

/** A health check or a hook may print a secret, which nobody may read back from the swarm. */
function withoutSecrets(status: TaskStatus, { spec }: Task, view: ReadTransaction): TaskStatus {
  const report = status.err === '' ? '' : healthReportIn(status.err);
  if (report === '') return status;
  const values = (containerOfSpec(spec)?.secrets ?? []).flatMap(({ secretId }) => {
    const text = new TextDecoder().decode(view.get('secret', secretId)?.spec?.data).trim();
    return [text, ...linesOf(text)];
  });
  return { ...status, err: status.err.slice(0, -report.length) + withoutValues(report, values) };
}

function foreignTask(taskId: string): SwarmError {
  return new SwarmError(Code.PERMISSION_DENIED, 'cannot update a task not assigned this node', {
    details: { 'task.id': taskId },
  });
}

function trimmed(taskId: string, status: TaskStatus): TaskStatus {
  const ports = status.portStatus?.ports ?? [];
  const containerId = status.runtimeStatus.case === 'container' ? status.runtimeStatus.value.containerId : '';
  const unknown = (status.$unknown ?? []).reduce((bytes, field) => bytes + field.data.length, 0);
  const wait = status.serverWait === undefined ? 0 : toBinary(ServerWaitSchema, status.serverWait).length;
  if (ports.length > PORTS_MAX || containerId.length + wait + unknown > STATUS_EXTRA_BYTES_MAX) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `the status of task ${taskId} is too large`);
  }
  if (status.message.length <= STATUS_TEXT_MAX && status.err.length <= STATUS_TEXT_MAX) return status;
  return {
    ...status,
    message: status.message.slice(0, STATUS_TEXT_MAX),
    err: status.err.slice(0, STATUS_TEXT_MAX),
  };
}
