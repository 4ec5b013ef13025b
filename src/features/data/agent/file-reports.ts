import { RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import { TemporaryError, type ContainerFiles } from '../../../agent/exec/index.js';
import {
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
import { collectsFiles, measured, unmeasured, type Growth } from '../model/growth.js';
import { asksToKeepFiles } from '../model/index.js';

/** Time between two rounds. Each measures at most one container. */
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

/**
 * Tells the leader about files of containers that their specs do not show. Those are the anonymous volumes for an
 * image's `VOLUME`, and data that a container collects outside any volume.
 */
export class FileReports {
  #channel: RpcChannel | undefined;
  /** The ids of the tasks whose anonymous volumes have been reported, or that have none. */
  readonly #reported = new Set<string>();
  readonly #growths = new Map<string, Growth>();

  constructor(private readonly deps: FileReportsDeps) {}

  /**
   * Sends reports periodically for as long as the agent's session lasts. These also cover tasks that have started
   * without a report, because the agent or the leader then ran an older release, which has no such reports.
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
    if (!isWatched(task) || !asksToKeepFiles(task.serviceAnnotations)) return undefined;
    return async (signal) => {
      const failure = await this.#admit(task, signal).catch((error: unknown) => {
        // The task starts anyway if the leader does not know the call, as with stock Docker and older releases, or if
        // it refuses the report for having too many volumes.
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
    const failure = await this.#send(task, { imageVolumes }, signal, !hasRun);
    if (failure !== '') return failure;
    await sleep(this.deps.clock, UPDATE_MS, signal);
    throw new TemporaryError('the leader has not updated the task');
  }

  /** Sends the reports that are due. Returns false if the leader does not know the call. */
  async #round(signal: AbortSignal): Promise<boolean> {
    const tasks = this.deps.tasks().filter(isWatched);
    const ids = new Set(tasks.map(({ id }) => id));
    for (const known of [this.#reported, this.#growths])
      for (const id of known.keys()) if (!ids.has(id)) known.delete(id);
    const unreported = tasks.filter(({ id, files }) => files === undefined && !this.#reported.has(id));
    for (const work of [
      ...unreported.map((task) => () => this.#reportVolumes(task, signal)),
      () => this.#measureOne(tasks, signal),
    ]) {
      try {
        await work();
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
    if (taskState(task) < TaskState.RUNNING || task.files !== undefined || this.#reported.has(task.id)) return;
    const found = await this.deps.files.imageVolumes(taskName(task), signal);
    if (found !== undefined && Object.keys(found.imageVolumes).length > 0) {
      await this.#send(task, { imageVolumes: found.imageVolumes, isUnused: !found.hasRun }, signal);
    }
    this.#reported.add(task.id);
  }

  /**
   * Measures the files outside volumes for the first container that is due, and reports their size if the container
   * seems to collect data there.
   */
  async #measureOne(tasks: readonly Task[], signal: AbortSignal): Promise<void> {
    const { clock, files } = this.deps;
    const running = tasks.filter((task) => taskState(task) === TaskState.RUNNING);
    for (const [task, ...replicas] of Map.groupBy(running, ({ serviceId }) => serviceId).values()) {
      if (task === undefined || replicas.length > 0 || !asksToKeepFiles(task.serviceAnnotations)) continue;
      const before = this.#growths.get(task.id) ?? unmeasured(clock.monotonicMs());
      this.#growths.set(task.id, before);
      if (before.dueMs > clock.monotonicMs() || (task.files?.collectedBytes ?? 0n) > 0n) continue;
      this.#growths.set(task.id, measured(before, undefined, clock.monotonicMs()));
      const growth = measured(before, await files.ownBytes(taskName(task), signal), clock.monotonicMs());
      this.#growths.set(task.id, growth);
      if (!collectsFiles(growth)) return;
      const { imageVolumes = {} } = (await files.imageVolumes(taskName(task), signal)) ?? {};
      await this.#send(task, { imageVolumes, collectedBytes: BigInt(growth.bytes ?? 0) }, signal);
      return;
    }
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
 * Whether the node reports the task's files to the leader. It does so if the service asks to keep its files, and also
 * for the first replica of every service of a stack. That service may ask for it later, which the task would not show:
 * a task keeps the labels that its service had when the task was created.
 */
function isWatched({ slot, jobIteration, serviceAnnotations: annotations }: Task): boolean {
  if (slot === 0n || jobIteration !== undefined) return false;
  return asksToKeepFiles(annotations) || (slot === 1n && stackOf({ annotations }) !== undefined);
}
