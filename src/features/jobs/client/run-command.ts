import {
  hasFailed,
  hasTaskReason,
  isComplete,
  isPaused,
  LogStream,
  taskReason,
  taskState,
  TaskState,
  type Node,
  type Service,
  type Task,
} from '../../../api/index.js';
import { canceled, Code, LinkedController, newId, oneLine, SwarmError, type Random } from '../../../base/index.js';
import { openTask } from '../../../rpc/index.js';
import { hasAbility, ONE_OFF_ABILITY } from '../../../specs/abilities.js';
import { updateWait } from '../../../specs/waits.js';
import type { Connection, Report } from '../../connection.js';
import { pipeStdio } from '../../tunnels/client/exec.js';
import type { Stdio } from '../../tunnels/client/stdio.js';
import { tasksWithRuns } from '../manager/index.js';
import { commandSpec, type CommandOverrides } from './command-spec.js';
import { whyNotComplete } from '../model/single-run.js';
import { awaitTask, withJob, type JobEvent } from './job.js';

/** A start that takes longer is reported. */
const SLOW_START_MS = 5_000;

export type CommandEvent =
  | JobEvent
  | { readonly kind: 'update pending'; readonly service: Service }
  | { readonly kind: 'waiting'; readonly reason: string }
  | { readonly kind: 'no input'; readonly node: Node }
  | { readonly kind: 'stream lost'; readonly error: unknown }
  | { readonly kind: 'last errors'; readonly text: string }
  | { readonly kind: 'failed'; readonly reason: string };

interface CommandDeps {
  readonly stdio: Stdio;
  readonly random: Random;
  readonly report: Report<CommandEvent>;
}

/** Runs a command beside a service, and returns its exit code. */
export async function runCommand(
  connection: Connection,
  service: Service,
  overrides: CommandOverrides,
  deps: CommandDeps,
): Promise<number> {
  const { report } = deps;
  const tasks = await tasksWithRuns(connection, overrides.owner === undefined ? [service] : []);
  if (isPaused(service) || updateWait(service) !== undefined) await report({ kind: 'update pending', service });
  const spec = commandSpec(service, tasks, overrides, newId(deps.random).slice(0, 8));
  return withJob(connection, spec, report, async (jobId) => {
    const task = await untilStarting(connection, jobId, deps);
    if (!hasBegun(task)) return exitCodeOf(task, deps);
    const { node } = await connection.control.getNode({ nodeId: task.nodeId }, connection.call);
    if (node === undefined || hasAbility(node, ONE_OFF_ABILITY)) return runAttached(connection, task, deps);
    await report({ kind: 'no input', node });
    return exitCodeOf(await copyLog(connection, task, deps), deps);
  });
}

function hasBegun(task: Task): boolean {
  if (task.status?.serverWait !== undefined) return false;
  return task.nodeId !== '' && taskState(task) >= TaskState.STARTING && taskState(task) !== TaskState.REJECTED;
}

/** Waits until the task is starting without an error. With one, it has yet to pass the check of its volumes. */
async function untilStarting(connection: Connection, jobId: string, { report }: CommandDeps): Promise<Task> {
  const startMs = connection.clock.monotonicMs();
  let reported = '';
  return awaitTask(connection, jobId, async (task) => {
    if (hasBegun(task) && !hasTaskReason(task)) return true;
    const why =
      oneLine(taskReason(task)) || (task.nodeId === '' ? 'it has no node yet' : 'its node is pulling the image');
    if (why !== reported && connection.clock.monotonicMs() - startMs >= SLOW_START_MS) {
      await report({ kind: 'waiting', reason: why });
      reported = why;
    }
    return false;
  });
}

/** Attaches to the prepared container, which makes its node start it. */
async function runAttached(connection: Connection, { id, serviceId }: Task, deps: CommandDeps): Promise<number> {
  const action = { case: 'attach', value: { takesInput: true } } as const;
  using life = new LinkedController(connection.signal);
  let isOpening = true;
  // Only now does the node report whether the command would be a second server on a database. It then never starts.
  const watching = awaitTask(connection, serviceId, () => !isOpening).then(
    ({ status }) => isOpening && status?.serverWait && life.abort(canceled('the command')),
    () => undefined,
  );
  const opened = await openTask(connection.tunnels, id, action, life.signal).catch(async (error: unknown) => {
    isOpening = false;
    await watching;
    const task = await awaitTask(connection, serviceId, () => true);
    if (hasFailed(task) || task.status?.serverWait !== undefined) return exitCodeOf(task, deps);
    throw error;
  });
  if (typeof opened === 'number') return opened;
  using tunnel = opened;
  isOpening = false;
  const { size } = deps.stdio;
  if (tunnel.ready.tty && size !== undefined) await tunnel.resize(size);
  const exitCode = await pipeStdio(deps.stdio, tunnel).catch(async (error: unknown) => {
    if (connection.signal.aborted) throw error;
    // Wait for the end: removing the job now could stop a migration half-way.
    await deps.report({ kind: 'stream lost', error });
    const ended = await awaitTask(connection, serviceId);
    if (!isComplete(ended)) await reportLastErrors(connection, id, deps);
    throw incomplete(ended);
  });
  if (exitCode === 0) return 0;
  const ended = await awaitTask(connection, serviceId);
  if (isComplete(ended)) throw incomplete(ended);
  return exitCodeOf(ended, deps);
}

/**
 * Reports the end of a command's error output. A command has no log, but its node keeps that much while the job exists.
 * A stock node does not.
 */
async function reportLastErrors(
  { tunnels, signal }: Connection,
  taskId: string,
  { report }: CommandDeps,
): Promise<void> {
  const parts: Uint8Array[] = [];
  try {
    using tunnel = await openTask(tunnels, taskId, { case: 'attach', value: { logs: true, noStream: true } }, signal);
    for await (const part of tunnel.output) if (part.case === 'errorData') parts.push(part.value);
  } catch {
    signal.throwIfAborted();
  }
  if (parts.length > 0) await report({ kind: 'last errors', text: Buffer.concat(parts).toString() });
}

/** The error for lost input or output. A command whose dump is cut off has failed, whatever its exit code. */
function incomplete(task: Task): SwarmError {
  return new SwarmError(Code.ABORTED, `some input or output of the command was lost; ${whyNotComplete(task)}`);
}

/** Reports what the exit code does not say. Throws if the task has failed without one. */
async function exitCodeOf(task: Task, { report }: CommandDeps): Promise<number> {
  if (isComplete(task)) return 0;
  const exitCode = taskState(task) === TaskState.FAILED ? (task.status?.runtimeStatus.value?.exitCode ?? 0) : 0;
  const why = oneLine(whyNotComplete(task));
  if (exitCode <= 0) throw new SwarmError(Code.ABORTED, `the command failed: ${why}`);
  if (why !== `it ended with exit code ${exitCode}`) await report({ kind: 'failed', reason: why });
  return exitCode;
}

/** Follows the log until the task has ended, and then reads it again for the last lines. Returns the ended task. */
async function copyLog(connection: Connection, task: Task, { stdio }: CommandDeps): Promise<Task> {
  const shown = new Map<LogStream, number>();
  const show = async (follow: boolean, signal: AbortSignal): Promise<void> => {
    const seen = new Map<LogStream, number>();
    const request = { selector: { taskIds: [task.id] }, options: { follow } };
    for await (const { messages } of connection.logs.subscribeLogs(request, { signal })) {
      for (const { stream, data } of messages) {
        const count = (seen.get(stream) ?? 0) + 1;
        seen.set(stream, count);
        if (count <= (shown.get(stream) ?? 0)) continue;
        shown.set(stream, count);
        await (stream === LogStream.STDERR ? stdio.writeError(data) : stdio.write(data));
      }
    }
  };
  using life = new LinkedController(connection.signal);
  // A failure is ignored, because the log is read again below.
  const following = show(true, life.signal).catch(() => undefined);
  const ended = await awaitTask(connection, task.serviceId).finally(() => life.abort(canceled('the log')));
  await following;
  await show(false, connection.signal);
  return ended;
}
