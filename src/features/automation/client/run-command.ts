import {
  hasFailed,
  isComplete,
  isPaused,
  LogStream,
  taskReason,
  taskState,
  TaskState,
  type Service,
  type Task,
} from '../../../api/index.js';
import { canceled, Code, errorText, LinkedController, newId, SwarmError, type Random } from '../../../base/index.js';
import { tasksWithRuns } from '../manager/index.js';
import { ONE_OFF_ABILITY } from '../model/index.js';
import { updateWait } from '../../start-order/model/index.js';
import { openTask } from '../../../rpc/index.js';
import { hasAbility } from '../../../specs/abilities.js';
import { shownNodeName } from '../../../cli/swarmctl/names.js';
import { CommandExit } from '../../../cli/swarmctl/program.js';
import { oneLine } from '../../../cli/swarmctl/render/text.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { converse } from '../../tunnels/client/exec.js';
import { commandSpec, type CommandWish } from './command-spec.js';
import { awaitTask, whyNotComplete, withJob } from './job.js';

/** A start that takes longer gets a note. */
const SLOW_START_MS = 5_000;

/** Runs a command beside a service, and ends as the command does. */
export async function runCommand(session: Session, service: Service, wish: CommandWish, random: Random): Promise<void> {
  const tasks = await tasksWithRuns(session, [service]);
  if (isPaused(service) || updateWait(service) !== undefined) {
    await session.note(
      `swarmctl: ${service.spec?.annotations?.name} is not updated yet; the command runs its NEW version`,
    );
  }
  const spec = commandSpec(service, tasks, wish, newId(random).slice(0, 8));
  await withJob(session, spec, async (jobId) => {
    const task = await untilStarting(session, jobId);
    if (!hasBegun(task)) return conclude(session, task);
    const { node } = await session.control.getNode({ nodeId: task.nodeId }, session.call);
    if (node === undefined || hasAbility(node, ONE_OFF_ABILITY)) return attend(session, task);
    await session.note(
      `swarmctl: node ${oneLine(shownNodeName(node))} runs processes, stock Docker or an older swarmd: the command gets no input`,
    );
    return conclude(session, await showLog(session, task));
  });
}

function hasBegun(task: Task): boolean {
  if (task.status?.serverWait !== undefined) return false;
  return task.nodeId !== '' && taskState(task) >= TaskState.STARTING && taskState(task) !== TaskState.REJECTED;
}

/** A task that is starting and has an error has yet to pass the check of its volumes. */
async function untilStarting(session: Session, jobId: string): Promise<Task> {
  const startMs = session.clock.monotonicMs();
  let told = '';
  return awaitTask(session, jobId, async (task) => {
    if (hasBegun(task) && taskReason(task) === '') return true;
    const why = oneLine(taskReason(task)) || (task.nodeId === '' ? 'it has no node yet' : 'its node gets the image');
    if (why !== told && session.clock.monotonicMs() - startMs >= SLOW_START_MS) {
      await session.note(`swarmctl: the command waits: ${why}`);
      told = why;
    }
    return false;
  });
}

/** Attaches to the prepared container, which makes its node start it. */
async function attend(session: Session, { id, serviceId }: Task): Promise<void> {
  const action = { case: 'attach', value: { takesInput: true } } as const;
  using life = new LinkedController(session.signal);
  let isOpening = true;
  // The node says only now whether the command would be a second server of a database. It would then never start.
  const watching = awaitTask(session, serviceId, () => !isOpening).then(
    ({ status }) => isOpening && status?.serverWait && life.abort(canceled('the command')),
    () => undefined,
  );
  using tunnel = await openTask(session.tunnels, id, action, life.signal).catch(async (error: unknown) => {
    isOpening = false;
    await watching;
    const task = await awaitTask(session, serviceId, () => true);
    if (hasFailed(task) || task.status?.serverWait !== undefined) await conclude(session, task);
    throw error;
  });
  isOpening = false;
  const { size } = session.terminal;
  if (tunnel.ready.tty && size !== undefined) await tunnel.resize(size);
  const exitCode = await converse(session, tunnel).catch(async (error: unknown) => {
    if (session.signal.aborted) throw error;
    // To remove the job now would stop a migration half-way.
    await session.note(`swarmctl: ${oneLine(errorText(error))}; waiting until the command has ended`);
    throw incomplete(await awaitTask(session, serviceId));
  });
  if (exitCode === 0) return;
  const ended = await awaitTask(session, serviceId);
  await conclude(session, ended);
  throw incomplete(ended);
}

/** Whatever its exit code, a command whose dump is cut off has not succeeded. */
function incomplete(task: Task): SwarmError {
  return new SwarmError(Code.ABORTED, `some input or output of the command was lost; ${whyNotComplete(task)}`);
}

/** Returns if the task has completed. Otherwise it says what the exit code does not, and throws. */
async function conclude(session: Session, task: Task): Promise<void> {
  if (isComplete(task)) return;
  const exitCode = taskState(task) === TaskState.FAILED ? (task.status?.runtimeStatus.value?.exitCode ?? 0) : 0;
  const why = oneLine(whyNotComplete(task));
  if (exitCode <= 0) throw new SwarmError(Code.ABORTED, `the command failed: ${why}`);
  if (why !== `it ended with exit code ${exitCode}`) await session.note(`swarmctl: ${why}`);
  throw new CommandExit(exitCode);
}

/** Follows the log until the task has ended, and then reads what was still on its way. Returns the ended task. */
async function showLog(session: Session, task: Task): Promise<Task> {
  const { logs, terminal } = session;
  const shown = new Map<LogStream, number>();
  const show = async (follow: boolean, signal: AbortSignal): Promise<void> => {
    const seen = new Map<LogStream, number>();
    const request = { selector: { taskIds: [task.id] }, options: { follow } };
    for await (const { messages } of logs.subscribeLogs(request, { signal })) {
      for (const { stream, data } of messages) {
        const count = (seen.get(stream) ?? 0) + 1;
        seen.set(stream, count);
        if (count <= (shown.get(stream) ?? 0)) continue;
        shown.set(stream, count);
        await (stream === LogStream.STDERR ? terminal.writeError(data) : terminal.write(data));
      }
    }
  };
  using life = new LinkedController(session.signal);
  // The second reading makes up for a failure of the first.
  const following = show(true, life.signal).catch(() => undefined);
  const ended = await awaitTask(session, task.serviceId).finally(() => life.abort(canceled('the log')));
  await following;
  await show(false, session.signal);
  return ended;
}
