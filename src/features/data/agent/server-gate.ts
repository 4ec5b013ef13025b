import { RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import {
  ServerWaitError,
  TemporaryError,
  type MountedFiles,
  type WritingContainer,
} from '../../../agent/exec/index.js';
import {
  create,
  hasEnded,
  RivalSchema,
  Rivalry,
  ServerWaitSchema,
  taskIdIn,
  taskName,
  VolumeChecks,
  type Rival,
  type ServerWait,
  type Task,
} from '../../../api/index.js';
import { Code, errorText, isSwarmError, OneAtATime } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { keptMountsOf, withKeptMounts } from '../../../specs/kept-mounts.js';
import {
  databaseWith,
  rivalryOf,
  serverIn,
  sharesData,
  taskAsWriter,
  waitText,
  writesTo,
  type Database,
  type Writer,
  type WrittenMount,
} from '../model/index.js';

type DatabaseFiles = WrittenMount & { readonly database: Database };

/** A task of this node that may write to a volume or a directory. */
interface TrackedTask {
  /** With its templates expanded. */
  task: Task;
  /** Set once the task may start. It counts as a writer from then on, although its container does not run yet. */
  admitted?: Writer;
}

/**
 * Lets only one server start on the files of a database. The node finds the files and the other writers, and decides
 * for one task at a time. The leader adds what only it knows: the current labels, and what was deployed together.
 */
export class ServerGate {
  /** The tasks with a mount that they may write to, until they have ended. */
  readonly #tasks = new Map<string, TrackedTask>();
  readonly #turns = new OneAtATime();

  constructor(
    private readonly files: MountedFiles,
    private readonly channel: () => RpcChannel | undefined,
  ) {}

  /** What has to succeed before the task's container starts. Call `release` when the task has ended. */
  stepFor(task: Task): ((signal: AbortSignal) => Promise<void>) | undefined {
    if (hasEnded(task) || taskAsWriter(task).mounts.length === 0) return undefined;
    const tracked: TrackedTask = { task };
    this.#tasks.set(task.id, tracked);
    return async (signal) => {
      const wait = await this.#admit(tracked, signal).catch((error: unknown) => {
        throw new TemporaryError(`cannot check yet whether its files have another server: ${errorText(error)}`, error);
      });
      if (wait !== undefined) throw new ServerWaitError(waitText(wait), wait);
    };
  }

  /** Takes note of the task's kept volumes, which the leader adds after the node has got the task. */
  noteKeptMounts(task: Task): void {
    const kept = keptMountsOf(task.spec);
    if (kept.length === 0 || hasEnded(task)) return;
    const tracked = this.#tasks.get(task.id) ?? { task };
    tracked.task = { ...tracked.task, spec: tracked.task.spec && withKeptMounts(tracked.task.spec, kept) };
    this.#tasks.set(task.id, tracked);
  }

  release(taskId: string): void {
    this.#tasks.delete(taskId);
  }

  /** Returns what the task has to wait for, or undefined if it may start. */
  async #admit(tracked: TrackedTask, signal: AbortSignal): Promise<ServerWait | undefined> {
    const { task } = tracked;
    const writer = taskAsWriter(task, await this.files.commandLineOf(taskName(task), signal));
    const databases: DatabaseFiles[] = [];
    for (const mount of writer.mounts) {
      const names = mount.isVolume ? await this.files.namesIn(mount.source, mount.directory, signal) : [];
      const database = databaseWith(names) ?? mount.database;
      if (database !== undefined) databases.push({ ...mount, database });
    }
    if (databases.length === 0) return undefined;
    return this.#turns.run(async () => {
      for (const files of databases) {
        const running = await this.files.writersOf(files.source, signal);
        // The task runs already: the agent has restarted while it waited for the container's health.
        if (running.some((one) => one.isTask && taskIdIn(one.name) === task.id)) break;
        const wait = await this.#ask(task, files, this.#rivalsOf(task, writer, files, running), signal);
        if (wait !== undefined) return wait;
      }
      tracked.admitted = writer;
      return undefined;
    });
  }

  /** The tasks and containers of this node that conflict with the task on these files. */
  #rivalsOf({ id }: Task, writer: Writer, files: DatabaseFiles, running: readonly WritingContainer[]): Rival[] {
    const containers = new Map(running.filter(({ isTask }) => isTask).map((one) => [taskIdIn(one.name), one]));
    const tasks = [...this.#tasks.values()].flatMap(({ task, admitted }) => {
      const container = containers.get(task.id);
      const other = container === undefined ? admitted : runningWriter(task, container);
      if (task.id === id || other === undefined || !writesTo(other, files)) return [];
      return { taskId: task.id, name: `task ${taskName(task)}`, rivalry: rivalryOf(writer, other, files.database) };
    });
    const untracked = running
      .filter(({ name, isTask }) => !isTask || !this.#tasks.has(taskIdIn(name)))
      .map((one) => ({ name: `container ${one.name}`, rivalry: rivalryWithUntracked(writer, one, files.database) }));
    return [...tasks, ...untracked].flatMap((rival) =>
      rival.rivalry === Rivalry.NONE ? [] : create(RivalSchema, rival),
    );
  }

  /**
   * Asks the leader whether the task has to wait. The node decides by itself if the leader does not know the question.
   */
  async #ask(task: Task, files: DatabaseFiles, rivals: Rival[], signal: AbortSignal): Promise<ServerWait | undefined> {
    const { source, isVolume, directory } = files;
    const request = { taskId: task.id, source, isVolume, directory, database: files.database.name, rivals };
    const channel = this.channel();
    if (channel === undefined && rivals.length > 0) throw new TemporaryError('the node has no connection to a manager');
    try {
      const leader = channel && createClient(VolumeChecks, channel);
      return (await leader?.claimDatabase(request, { signal, timeoutMs: RPC_TIMEOUT_MS }))?.wait;
    } catch (error) {
      if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
    }
    // Under stock and older leaders, the node goes by the labels that the services had when the tasks were created.
    const isShared = (id: string): boolean => sharesData(this.#tasks.get(id)?.task.serviceAnnotations);
    const rival = isShared(task.id) ? undefined : rivals.find(({ taskId }) => !isShared(taskId));
    return (
      rival &&
      create(ServerWaitSchema, {
        source,
        isVolume,
        database: request.database,
        holder: rival.name,
        holderTaskId: rival.taskId,
        rivalry: rival.rivalry,
      })
    );
  }
}

function runningWriter(task: Task, container: WritingContainer): Writer {
  const writer = taskAsWriter(task, container.commandLine);
  return { ...writer, program: { ...writer.program, serves: writer.program.serves ?? servedBy(container) } };
}

function servedBy({ commandLine, processes }: WritingContainer): Database | undefined {
  return serverIn([commandLine, ...processes].join('\n'));
}

/**
 * The conflict with a container of no known task: a plain one, as from `docker compose up`, or that of a task which the
 * node no longer has and is about to remove.
 */
function rivalryWithUntracked({ program, isJob }: Writer, other: WritingContainer, database: Database): Rivalry {
  if (program.serves === database && servedBy(other) === database) return Rivalry.SERVERS;
  const isSame = other.commandLine !== '' && other.commandLine === program.commandLine;
  return !isJob && (other.isTask || isSame) ? Rivalry.SAME_PROGRAM : Rivalry.NONE;
}
