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

/**
 * The delay before another check after the leader has refused a start. It adds to the agent's own delay between
 * attempts to start a task.
 */
const BACK_OFF = { baseMs: -250, factorMs: 250, maxMs: 4_000 };

type Step = (signal: AbortSignal) => Promise<void>;

interface VolumeGateDeps {
  readonly inspector: VolumeInspector | undefined;
  readonly files: MountedFiles | undefined;
  readonly clock: Clock;
}

/**
 * Delays the start of a task until the leader has confirmed that this node's volumes are the recorded ones, and that no
 * other task must leave them first.
 */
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

  /** Uses this connection to a manager until the signal aborts at the end of the agent's session. */
  async run(channel: RpcChannel, signal: AbortSignal): Promise<void> {
    this.#channel = channel;
    await aborted(signal);
    if (this.#channel === channel) this.#channel = undefined;
    signal.throwIfAborted();
  }

  /**
   * Returns the check of the task's volumes, or undefined if the task has no local volumes. The check must succeed
   * before the task is prepared, because preparing would create a missing volume. It must succeed again before the
   * start, when the task's container exists and so keeps the volume from being removed.
   */
  stepFor(task: Task): Step | undefined {
    const { inspector, clock } = this.deps;
    const volumes = localVolumesOf(task);
    if (inspector === undefined || volumes.length === 0) return undefined;
    return backingOff(clock, async (signal) => {
      const obstacle = await this.#obstacle(task, inspector, signal).catch((error: unknown) =>
        // A leader with stock Docker does not know the call, so the task starts unchecked.
        isSwarmError(error, Code.UNIMPLEMENTED) ? '' : `cannot check its volume ${volumes[0]} yet: ${errorText(error)}`,
      );
      if (obstacle !== '') throw new TemporaryError(obstacle);
    });
  }

  /**
   * Returns the last check before the task starts, which is that no other database server uses the task's files.
   * @param task the task with its templates expanded.
   */
  serverStepFor(task: Task): Step | undefined {
    const step = this.#servers?.stepFor(task);
    return step && backingOff(this.deps.clock, step);
  }

  /**
   * Asks the leader about a volume that is filled from a project's folder. Undefined if the leader runs stock Docker,
   * and so does not know the call.
   */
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

  /**
   * Updates the check for second database servers with the kept anonymous volumes that the leader has added to tasks.
   */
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
   * Returns why the task may not start, or an empty text if it may. The leader first answers with the volumes that the
   * node has to inspect, and the node then asks again with the results.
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
