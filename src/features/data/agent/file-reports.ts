import { RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import { TemporaryError, type ContainerFiles, type ImageVolumes } from '../../../agent/exec/index.js';
import {
  containerOfSpec,
  stackOf,
  taskName,
  TaskState,
  taskState,
  VolumeChecks,
  type Task,
  type TaskFiles,
} from '../../../api/index.js';
import {
  aborted,
  Code,
  delayOnGrid,
  errorText,
  isSwarmError,
  refusal,
  reportBug,
  sleep,
  type Clock,
  type FeatureLog,
} from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { asksToKeepFiles, declinesToKeep, keepsRows, programOf, serverIn } from '../model/index.js';
import { hasFirstStartVariable } from '../model/passwords.js';

/** Time between two rounds. */
const PERIOD_MS = 5_000;

/**
 * How long a starting task waits after its report for the leader's update of the task to reach this node. That update
 * makes the node begin the task's start again.
 */
const UPDATE_MS = 5_000;

interface FileReportsDeps {
  readonly files: ContainerFiles;
  readonly tasks: () => readonly Task[];
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** Tells the leader about the anonymous volumes that containers have for their image's `VOLUME`. */
export class FileReports {
  #channel: RpcChannel | undefined;
  /** The ids of the tasks whose anonymous volumes have been reported, or that have none. */
  readonly #reported = new Set<string>();

  constructor(private readonly deps: FileReportsDeps) {}

  /**
   * Sends reports periodically for as long as the agent's session lasts. These also cover tasks that have started
   * without a report, because the leader then ran stock Docker.
   */
  async run(channel: RpcChannel, signal: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    this.#channel = channel;
    try {
      while (await this.#round(signal)) await sleep(clock, delayOnGrid(clock, PERIOD_MS), signal);
      await aborted(signal);
    } finally {
      if (this.#channel === channel) this.#channel = undefined;
    }
  }

  /**
   * Returns a step that runs before the task's container starts. It waits until the leader has stored the container's
   * anonymous volumes, so that the container writes to no volume of which the swarm knows nothing.
   */
  stepFor(task: Task): ((signal: AbortSignal) => Promise<void>) | undefined {
    if (!isWatched(task) || !needsRecord(task)) return undefined;
    return async (signal) => {
      const failure = await this.#admit(task, signal).catch((error: unknown) => {
        // The task starts anyway if the leader does not know the call, as with stock Docker, or if it refuses
        // the report for having too many volumes.
        if (isSwarmError(error, Code.UNIMPLEMENTED) || isSwarmError(error, Code.INVALID_ARGUMENT)) return '';
        throw new TemporaryError(`cannot record the volumes of its image yet: ${errorText(error)}`, error);
      });
      if (failure !== '') throw refusal(failure);
    };
  }

  /**
   * Reports the anonymous volumes of a task that is about to start. Returns the reason if the task must never start,
   * and an empty text if the leader has stored the volumes already. After a new report it throws a temporary error, so
   * that the start is repeated with the task as the leader has updated it.
   */
  async #admit(task: Task, signal: AbortSignal): Promise<string> {
    const found = await this.deps.files.imageVolumes(taskName(task), signal);
    if (found === undefined || Object.keys(found.imageVolumes).length === 0) return '';
    const { imageVolumes, hasRun } = found;
    const siblings = this.deps.tasks().filter(({ serviceId }) => serviceId === task.serviceId);
    const stored = siblings.find(({ id }) => id === task.id)?.files;
    const isStored = Object.entries(imageVolumes).every(([path, name]) => stored?.imageVolumes[path] === name);
    if (isStored && stored?.isUnused === false) return '';
    for (const sibling of siblings) await this.#reportVolumes(sibling, signal);
    const failure = await this.#send(task, reportOf(found), signal, !hasRun);
    if (failure !== '') return failure;
    await sleep(this.deps.clock, UPDATE_MS, signal);
    throw new TemporaryError('the leader has not updated the task');
  }

  /** Sends the reports that are due. Returns false if the leader does not know the call. */
  async #round(signal: AbortSignal): Promise<boolean> {
    const tasks = this.deps.tasks().filter(isWatched);
    const ids = new Set(tasks.map(({ id }) => id));
    for (const id of this.#reported) if (!ids.has(id)) this.#reported.delete(id);
    for (const task of tasks) {
      try {
        await this.#reportVolumes(task, signal);
      } catch (error) {
        signal.throwIfAborted();
        if (isSwarmError(error, Code.UNIMPLEMENTED)) return false;
        reportBug(this.deps.log, error);
        this.deps.log.debug({ error: errorText(error) }, 'cannot report the files of a task, will retry');
      }
    }
    return true;
  }

  async #reportVolumes(task: Task, signal: AbortSignal): Promise<void> {
    if (taskState(task) < TaskState.RUNNING || this.#reported.has(task.id)) return;
    const found = await this.deps.files.imageVolumes(taskName(task), signal);
    if (found !== undefined && Object.keys(found.imageVolumes).length > 0) {
      const report = { ...reportOf(found), isUnused: !found.hasRun };
      const isKnown = task.files?.runsDatabase === report.runsDatabase;
      if (!isKnown) await this.#send(task, report, signal);
    }
    this.#reported.add(task.id);
  }

  async #send(
    { id }: Task,
    files: Partial<Omit<TaskFiles, '$typeName' | '$unknown'>>,
    signal: AbortSignal,
    isStarting = false,
  ): Promise<string> {
    if (this.#channel === undefined) throw new TemporaryError('the node has no connection to a manager');
    const leader = createClient(VolumeChecks, this.#channel);
    return (await leader.reportFiles({ taskId: id, files, isStarting }, { signal, timeoutMs: RPC_TIMEOUT_MS })).failure;
  }
}

/**
 * Whether the node reports the task's files to the leader. It does so if they may need a record, and also for the first
 * replica of every service of a stack. That service may ask to keep them later, which the task would not show: a task
 * keeps the labels that its service had when the task was created.
 */
function isWatched(task: Task): boolean {
  const { slot, jobIteration, serviceAnnotations: annotations } = task;
  if (slot === 0n || jobIteration !== undefined) return false;
  return needsRecord(task) || (slot === 1n && stackOf({ annotations }) !== undefined);
}

/** Whether the service asks to keep its files, or looks like a database, if only by a variable such as `POSTGRES_DB`. */
function needsRecord({ serviceAnnotations, spec }: Task): boolean {
  if (asksToKeepFiles(serviceAnnotations)) return true;
  const container = containerOfSpec(spec);
  if (container === undefined || declinesToKeep(serviceAnnotations?.labels)) return false;
  return keepsRows(programOf(container).serves) || hasFirstStartVariable(container);
}

function reportOf({ imageVolumes, commandLine }: ImageVolumes) {
  return { imageVolumes, runsDatabase: keepsRows(serverIn(commandLine)) };
}
