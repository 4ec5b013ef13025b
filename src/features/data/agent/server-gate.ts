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
  /** The task, with its templates expanded. */
  task: Task;
  /** Set once the task may start. From then on it counts as writing to its files, even before its container runs. */
  admitted?: Writer;
}

/**
 * Lets only one database server start on the same files. The node finds the database's files and the other containers
 * that write to them, for one task at a time. It then asks the leader whether the task has to wait, because only the
 * leader knows the services' current labels, and which services were deployed together.
 */
export class ServerGate {
  /** The tasks with a mount that they may write to, until they have ended. */
  readonly #tasks = new Map<string, TrackedTask>();
  readonly #turns = new OneAtATime();

  constructor(
    private readonly files: MountedFiles,
    private readonly channel: () => RpcChannel | undefined,
  ) {}

  /**
   * Returns the check that must succeed before the task's container starts, or undefined if the task needs none. Call
   * `release` when the task has ended.
   */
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

  /**
   * Adds the mounts of kept anonymous volumes to a tracked task. The leader adds them after the node has got the task.
   */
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
        // The task's own container runs already, so nothing is checked. That happens if the agent has restarted while
        // it waited for the container to become healthy.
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
   * Asks the leader whether the task has to wait. The node decides by itself if the leader does not implement the call.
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
    // A leader with stock Docker cannot answer. The node then decides by the labels that the
    // services had when the tasks were created.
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
 * The conflict with a container that belongs to no known task. That is either a container outside the swarm, as from
 * `docker compose up`, or the container of a task that the node no longer has, and is about to remove.
 */
function rivalryWithUntracked({ program, isJob }: Writer, other: WritingContainer, database: Database): Rivalry {
  if (program.serves === database && servedBy(other) === database) return Rivalry.SERVERS;
  const isSame = other.commandLine !== '' && other.commandLine === program.commandLine;
  return !isJob && (other.isTask || isSame) ? Rivalry.SAME_PROGRAM : Rivalry.NONE;
}
