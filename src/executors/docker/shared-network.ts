import { TemporaryError } from '../../agent/exec/index.js';
import type { Task } from '../../api/index.js';
import type { WakeUp } from '../../base/index.js';
import type { ContainerInspect } from '../../platform/docker-client/index.js';
import { networkModeOf, type NetworkMode } from '../../specs/groups.js';
import { containerPath, type Engine } from './engine.js';
import { SERVICE_NAME_LABEL, serviceKey } from './event-hub.js';

const JOINED = 'container:';

interface ListedContainer {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly State: string;
  readonly Labels: Readonly<Record<string, string>>;
}

/**
 * The network of a task that has none of its own. A sidecar's container is tied to one container of its owner. Until
 * there is one, it is made without any network, so it can never run outside.
 */
export class SharedNetwork {
  readonly #mode: NetworkMode | undefined;

  constructor(
    private readonly task: Task,
    private readonly engine: Engine,
  ) {
    this.#mode = networkModeOf(task.spec);
  }

  /** The engine's network mode for a new container; undefined if the task has its own networks. */
  async engineMode(signal: AbortSignal): Promise<string | undefined> {
    if (this.#mode === undefined) return undefined;
    const owner = this.#mode.kind === 'sidecar' ? await this.#runningOwner(this.#mode.owner, signal) : undefined;
    return owner === undefined ? 'none' : JOINED + owner.Id;
  }

  /**
   * Whether the container was made for the owner's current one. Otherwise it must be made again.
   * @throws TemporaryError while the owner is not ready.
   */
  async fits(container: ContainerInspect, signal: AbortSignal): Promise<boolean> {
    if (this.#mode?.kind !== 'sidecar') return true;
    const { owner: name, awaitsHealth } = this.#mode;
    const owner = await this.#runningOwner(name, signal);
    if (owner === undefined || (awaitsHealth && (owner.State.Health?.Status ?? 'healthy') !== 'healthy')) {
      const state = awaitsHealth ? 'healthy' : 'running';
      throw new TemporaryError(`waiting for a ${state} task of ${name} on this node, whose network it uses`);
    }
    return container.HostConfig?.NetworkMode === JOINED + owner.Id;
  }

  /** Why the container's network is permanently gone; undefined if it is not. A restarted owner has a new one. */
  async lossOf(container: ContainerInspect, signal: AbortSignal): Promise<string | undefined> {
    if (this.#mode?.kind !== 'sidecar') return undefined;
    const owner = await this.#inspect(container.HostConfig?.NetworkMode?.slice(JOINED.length) ?? '', signal);
    const isRestarted = container.State.Status !== 'created' && startedMs(owner) > startedMs(container);
    if (owner !== undefined && owner.State.Pid !== 0 && !isRestarted) return undefined;
    return `stopped with the task of ${this.#mode.owner}, whose network it used`;
  }

  /** Notifies when {@link lossOf} may have changed. */
  watch(wakeUp: WakeUp): Disposable | undefined {
    return this.#mode?.kind === 'sidecar' ? this.engine.events.listen(serviceKey(this.#mode.owner), wakeUp) : undefined;
  }

  /** The newest one, in the same slot if there is one. A user's container may have a task's labels, but not its name. */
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
