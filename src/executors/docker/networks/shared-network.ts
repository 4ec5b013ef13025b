import { TemporaryError } from '../../../agent/exec/index.js';
import type { Task } from '../../../api/index.js';
import type { WakeUp } from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { networkModeOf, type NetworkMode } from '../../../specs/groups.js';
import type { ContainerStep, StepDeps } from '../containers/container-step.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { SERVICE_NAME_LABEL, serviceKey } from '../engine/event-hub.js';

const JOINED = 'container:';

interface ListedContainer {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly State: string;
  readonly Labels: Readonly<Record<string, string>>;
}

/**
 * The step for a task without networks of its own: one that has none at all, or a sidecar. A sidecar uses the network
 * of a container of another service, its owner.
 */
export function sharedNetworkStep({ task, engine }: StepDeps): ContainerStep | undefined {
  const mode = networkModeOf(task().spec);
  if (mode === undefined) return undefined;
  if (mode.kind === 'sidecar') return new Sidecar(mode, task(), engine);
  return { networkMode: async () => 'none' };
}

/** Ties a sidecar's container to one container of its owner. */
class Sidecar implements ContainerStep {
  constructor(
    private readonly mode: Extract<NetworkMode, { kind: 'sidecar' }>,
    private readonly task: Task,
    private readonly engine: Engine,
  ) {}

  /** While the owner has no container, the sidecar is created without any network, so it can never run in another. */
  async networkMode(signal: AbortSignal): Promise<string> {
    const owner = await this.#runningOwner(this.mode.owner, signal);
    return owner === undefined ? 'none' : JOINED + owner.Id;
  }

  /**
   * A container is outdated unless it was created for the owner's current container.
   * @throws TemporaryError while the owner is not ready.
   */
  async isOutdated(container: ContainerInspect, signal: AbortSignal): Promise<boolean> {
    const { owner: name, awaitsHealth } = this.mode;
    const owner = await this.#runningOwner(name, signal);
    const isHealthy = (owner?.State.Health?.Status ?? 'healthy') === 'healthy';
    if (owner === undefined || (awaitsHealth && !isHealthy)) {
      const state = awaitsHealth ? 'healthy' : 'running';
      throw new TemporaryError(`waiting for a ${state} task of ${name} on this node, whose network it uses`);
    }
    return container.HostConfig?.NetworkMode !== JOINED + owner.Id;
  }

  /** The network is lost when the owner's container stops. A restart does not help, as it creates a new network. */
  async lossOf(container: ContainerInspect, signal: AbortSignal): Promise<string | undefined> {
    const owner = await this.#inspect(container.HostConfig?.NetworkMode?.slice(JOINED.length) ?? '', signal);
    const isRestarted = container.State.Status !== 'created' && startedMs(owner) > startedMs(container);
    if (owner !== undefined && owner.State.Pid !== 0 && !isRestarted) return undefined;
    return `stopped with the task of ${this.mode.owner}, whose network it used`;
  }

  watch(wakeUp: WakeUp): Disposable {
    return this.engine.events.listen(serviceKey(this.mode.owner), wakeUp);
  }

  /**
   * The owner's newest running container, preferably in the sidecar's slot. The name is checked too, because a user's
   * container may have the labels of a task.
   */
  async #runningOwner(name: string, signal: AbortSignal): Promise<ContainerInspect | undefined> {
    const all = await this.engine.labelled<ListedContainer>(
      '/containers/json',
      `${SERVICE_NAME_LABEL}=${name}`,
      signal,
    );
    const running = all.filter(
      ({ State, Names, Labels }) =>
        State === 'running' &&
        Labels['com.docker.swarm.node.id'] === this.task.nodeId &&
        Names.includes(`/${Labels['com.docker.swarm.task.name']}`),
    );
    const owner = running.find(({ Names }) => Names[0]?.startsWith(`/${name}.${this.task.slot}.`)) ?? running[0];
    return owner && this.#inspect(owner.Id, signal);
  }

  #inspect(id: string, signal: AbortSignal): Promise<ContainerInspect | undefined> {
    return this.engine.find<ContainerInspect>(`${containerPath(id)}/json`, signal);
  }
}

function startedMs(container: ContainerInspect | undefined): number {
  return Date.parse(container?.State.StartedAt ?? '');
}
