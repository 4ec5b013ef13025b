import {
  create,
  LogStream,
  PlacementSchema,
  taskState,
  TaskState,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { Code, errorText, isSwarmError, SwarmError } from '../../../base/index.js';
import { backupFailureOf } from '../model/index.js';
import { awaitTask, singleRun, whyNotComplete, withJob } from '../../automation/client/job.js';
import { oneLine } from '../../../cli/swarmctl/render/text.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { withContainer } from './repository.js';
import { ENTRYPOINT } from './script.js';

const LOG_TIMEOUT_MS = 60_000;

/** Lines of a failed task's log that are shown. */
const SHOWN_LINES = 10;

export interface OneOff {
  /** Of its service. */
  readonly name: string;
  readonly task: TaskSpec;
  /** For the script. */
  readonly args: readonly string[];
  /** Replaces the task's own placement. */
  readonly nodeId: string | undefined;
}

/** Runs the script once, and removes the job after `use` has seen its task, which has ended or will never start. */
export function runOnce<T>(session: Session, oneOff: OneOff, use: (task: Task) => Promise<T>): Promise<T> {
  const { name, task, args, nodeId } = oneOff;
  const spec = singleRun(name, {
    ...withContainer(task, { command: ENTRYPOINT, args: [...args], labels: {} }),
    placement: nodeId === undefined ? task.placement : create(PlacementSchema, { constraints: [`node.id==${nodeId}`] }),
  });
  return withJob(session, spec, async (serviceId) => use(await awaitTask(session, serviceId))).catch(forAdmins);
}

/** The manager's own remedy is about the job, and would lead a user to the role deploy or to a label. */
function forAdmins(error: unknown): never {
  if (!isSwarmError(error, Code.PERMISSION_DENIED)) throw error;
  const text = 'reading or restoring backups needs the role admin: let an admin run this command';
  throw new SwarmError(Code.PERMISSION_DENIED, text, { cause: error });
}

/** What a task has printed. */
export async function logOf({ logs, signal }: Session, taskId: string, streams: readonly LogStream[]): Promise<string> {
  const request = { selector: { taskIds: [taskId] }, options: { follow: false, streams: [...streams] } };
  const parts: Uint8Array[] = [];
  for await (const { messages } of logs.subscribeLogs(request, { signal, timeoutMs: LOG_TIMEOUT_MS })) {
    parts.push(...messages.filter(({ stream }) => streams.includes(stream)).map(({ data }) => data));
  }
  return Buffer.concat(parts).toString();
}

/** Shows the last errors of a task that did not complete, and returns its reason with the remedy. */
export async function explainFailure(session: Session, task: Task): Promise<string> {
  const known = backupFailureOf(task);
  if (taskState(task) === TaskState.FAILED) {
    const log = await logOf(session, task.id, [LogStream.STDERR]).catch((error: unknown) => errorText(error));
    const lines = log
      .split('\n')
      .map(oneLine)
      .filter((line) => line !== '' && line !== known?.why);
    for (const line of lines.slice(-SHOWN_LINES)) await session.note(`  ${line}`);
  }
  return known === undefined ? whyNotComplete(task) : `${known.why}: ${known.remedy}`;
}
