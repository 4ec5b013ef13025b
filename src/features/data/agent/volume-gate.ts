import { RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import { TemporaryError, type MountedFiles } from '../../../agent/exec/index.js';
import {
  FolderChecks,
  VolumeChecks,
  type CheckFolderRequest,
  type FolderCheck,
  type Task,
  type VolumeSight,
} from '../../../api/index.js';
import { aborted, backOffMs, Code, errorText, isSwarmError, sleep, type Clock } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { localVolumesOf } from '../model/index.js';
import { ServerGate } from './server-gate.js';
import type { VolumeInspector } from './volume-inspector.js';

/** The delay after each refusal, which is added to the worker's own delay between attempts. */
const BACK_OFF = { baseMs: -250, factorMs: 250, maxMs: 4_000 };

type Step = (signal: AbortSignal) => Promise<void>;

interface VolumeGateDeps {
  readonly inspector: VolumeInspector | undefined;
  readonly files: MountedFiles | undefined;
  readonly clock: Clock;
}

/** Holds a task back until the leader has agreed that it may use what this node has under the names of its volumes. */
export class VolumeGate {
  #channel: RpcChannel | undefined;
  readonly #servers: ServerGate | undefined;

  constructor(private readonly deps: VolumeGateDeps) {
    this.#servers = deps.files && new ServerGate(deps.files, () => this.#channel);
  }

  /** The connection to a manager; undefined without a session. */
  get channel(): RpcChannel | undefined {
    return this.#channel;
  }

  /** Runs as long as a session. */
  async run(channel: RpcChannel, signal: AbortSignal): Promise<void> {
    this.#channel = channel;
    await aborted(signal);
    if (this.#channel === channel) this.#channel = undefined;
    signal.throwIfAborted();
  }

  /**
   * What has to succeed before the task is prepared, which would create a missing volume, and again before it starts,
   * when its container keeps the volume from being removed. Undefined for tasks without local volumes.
   */
  stepFor(task: Task): Step | undefined {
    const { inspector, clock } = this.deps;
    const volumes = localVolumesOf(task);
    if (inspector === undefined || volumes.length === 0) return undefined;
    return backingOff(clock, async (signal) => {
      const obstacle = await this.#obstacle(task, inspector, signal).catch((error: unknown) =>
        // Stock and older leaders check nothing.
        isSwarmError(error, Code.UNIMPLEMENTED) ? '' : `cannot check its volume ${volumes[0]} yet: ${errorText(error)}`,
      );
      if (obstacle !== '') throw new TemporaryError(obstacle);
    });
  }

  /**
   * What has to succeed last of all before the task starts: no other server has the files of its database.
   * @param task with its templates expanded.
   */
  serverStepFor(task: Task): Step | undefined {
    const step = this.#servers?.stepFor(task);
    return step && backingOff(this.deps.clock, step);
  }

  /** Asks the leader about a volume that is filled from a project's folder. Undefined under a stock or older leader. */
  async checkFolder(
    request: Omit<CheckFolderRequest, '$typeName'>,
    signal: AbortSignal,
  ): Promise<FolderCheck | undefined> {
    try {
      return await createClient(FolderChecks, this.#connected()).checkFolder(request, {
        signal,
        timeoutMs: RPC_TIMEOUT_MS,
      });
    } catch (error) {
      if (isSwarmError(error, Code.UNIMPLEMENTED)) return undefined;
      throw new TemporaryError(`cannot check its volume ${request.volume} yet: ${errorText(error)}`, error);
    }
  }

  noteKeptMounts(tasks: Iterable<{ readonly task: Task }>): void {
    for (const { task } of tasks) if (task.files !== undefined) this.#servers?.noteKeptMounts(task);
  }

  /** Forgets a task that has ended, or is removed. */
  release(taskId: string): void {
    this.#servers?.release(taskId);
  }

  #connected(): RpcChannel {
    if (this.#channel === undefined) throw new TemporaryError('the node has no connection to a manager');
    return this.#channel;
  }

  /**
   * Why the task may not start; empty if it may. The leader first names the volumes that it wants the node to look at.
   */
  async #obstacle({ id: taskId }: Task, inspector: VolumeInspector, signal: AbortSignal): Promise<string> {
    const leader = createClient(VolumeChecks, this.#connected());
    const sights: VolumeSight[] = [];
    for (;;) {
      const answer = await leader.checkVolumes({ taskId, sights }, { signal, timeoutMs: RPC_TIMEOUT_MS });
      if (answer.unseenVolumes.length === 0) return answer.obstacle;
      for (const volume of answer.unseenVolumes) sights.push(await inspector.take(volume, signal));
    }
  }
}

function backingOff(clock: Clock, step: Step): Step {
  let refusals = 0;
  return async (signal) => {
    const waitMs = backOffMs(refusals, BACK_OFF);
    if (waitMs > 0) await sleep(clock, waitMs, signal);
    refusals++;
    await step(signal);
    refusals = 0;
  };
}
