import { TemporaryError, type Controller } from '../../../agent/exec/index.js';
import { attachmentLabel, type Task } from '../../../api/index.js';
import { Code, errorText, SwarmError, WakeUp } from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import type { PreparedAttachments } from './prepared-attachments.js';
import { containerPath, type Engine } from '../engine/engine.js';
import type { EngineNetworks } from './engine-networks.js';
import type { NetworkUse } from './networks.js';
import { configuredAddress, endpointIn } from './overlay-copy.js';
import { TaskNetworks } from './task-networks.js';

/** How long an attachment waits for its container, in milliseconds. */
const CONTAINER_TIMEOUT_MS = 60_000;

/** Restart policies that start a container together with the engine. Source: Docker Engine. */
const STARTED_WITH_ENGINE: readonly (string | undefined)[] = ['always', 'unless-stopped'];

/**
 * Keeps a container without a service in a network of the swarm. The caller that took the attachment creates and
 * connects the container. The attachment ends when the container is gone or disconnected.
 */
export class AttachmentController implements Controller {
  readonly #task: Task;
  /** Empty when the container must be found by its label. */
  readonly #containerId: string;
  readonly #engine: Engine;
  readonly #networks: TaskNetworks;
  readonly #attachments: PreparedAttachments;
  readonly #use: NetworkUse;

  constructor(
    task: Task,
    containerId: string,
    engine: Engine,
    networks: EngineNetworks,
    attachments: PreparedAttachments,
  ) {
    this.#networks = new TaskNetworks(task, networks, engine);
    const [use] = this.#networks.uses;
    if (use === undefined) throw new SwarmError(Code.INVALID_ARGUMENT, 'attachment: its network is not given');
    this.#task = task;
    this.#containerId = containerId;
    this.#engine = engine;
    this.#attachments = attachments;
    this.#use = use;
  }

  /** Nothing to update: a changed address means a new attachment. */
  async update(): Promise<void> {}

  async prepare(signal: AbortSignal): Promise<void> {
    try {
      await this.#networks.make(signal);
    } catch (error) {
      if (signal.aborted || error instanceof TemporaryError) throw error;
      this.#attachments.reject(this.#task.id, error);
      this.#networks.withdraw();
      throw error;
    }
  }

  async start(): Promise<void> {
    for (const { name, endpoint } of this.#networks.uses) {
      this.#attachments.resolve(this.#task.id, { network: name, endpoint: { ...endpoint } });
    }
  }

  async wait(signal: AbortSignal): Promise<void> {
    await this.#networks.restore(signal);
    const { clock, attachmentEvents } = this.#engine;
    const untilMs = clock.monotonicMs() + CONTAINER_TIMEOUT_MS;
    const wakeUp = new WakeUp();
    using listeners = new DisposableStack();
    listeners.use(attachmentEvents.listen(this.#containerId === '' ? this.#task.id : this.#containerId, wakeUp));
    let isKnown = false;
    for (;;) {
      const { joined, hasLeft } = await this.#poll(signal);
      if (joined === undefined && (isKnown || hasLeft || clock.monotonicMs() >= untilMs)) break;
      if (joined !== undefined && !isKnown) {
        isKnown = true;
        // Network events carry only the container's id. One may have been missed, so check again.
        listeners.use(attachmentEvents.listen(joined.Id, wakeUp));
        wakeUp.notify();
      }
      if (joined !== undefined) await this.#follow(joined, signal);
      await wakeUp.waitUntil(clock, isKnown ? undefined : untilMs, signal);
    }
    this.#networks.withdraw();
  }

  /** Disconnects the container, because its address will be assigned to another one. */
  async shutdown(signal: AbortSignal): Promise<void> {
    this.#networks.withdraw();
    const { joined } = await this.#poll(signal);
    const found = endpointIn(joined, this.#use);
    if (joined !== undefined && found !== undefined) await this.#engine.disconnect(this.#use.name, joined.Id, signal);
  }

  async terminate(signal: AbortSignal): Promise<void> {
    await this.shutdown(signal);
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.shutdown(signal);
    await this.#networks.removeUnused(signal);
  }

  async close(): Promise<void> {
    this.#attachments.forget(this.#task.id);
  }

  /** After a reboot, the engine could not start the container, because the network did not exist yet. */
  async #follow(container: ContainerInspect, signal: AbortSignal): Promise<void> {
    const { Id, State, HostConfig } = container;
    this.#networks.report(container, true);
    if (this.#networks.isMade || State.Status === 'running') return;
    await this.#networks.make(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      throw new TemporaryError(errorText(error), error);
    });
    const hasFailed = State.Status === 'exited' && (State.Error ?? '') !== '';
    if (!hasFailed || !STARTED_WITH_ENGINE.includes(HostConfig?.RestartPolicy?.Name)) return;
    await this.#engine.call({ method: 'POST', path: `${containerPath(Id)}/start` }, signal).catch((error: unknown) => {
      this.#engine.log.warn({ 'container.id': Id, error: errorText(error) }, 'cannot start a container again');
    });
  }

  /**
   * Finds the container while it has this attachment's address in the network. `hasLeft`: the container is gone, or was
   * created in the network and has left it. When both are unset, the container is still to come.
   */
  async #poll(signal: AbortSignal): Promise<{ readonly joined?: ContainerInspect; readonly hasLeft: boolean }> {
    const wasMadeHere = this.#containerId === '';
    const id = wasMadeHere ? await this.#labelled(signal) : this.#containerId;
    if (id === undefined) return { hasLeft: false };
    const container = await this.#engine.find<ContainerInspect>(`${containerPath(id)}/json`, signal);
    // While it creates a container, the engine already lists it, but does not find it by its id.
    if (container === undefined) return { hasLeft: !wasMadeHere };
    const endpoint = endpointIn(container, this.#use);
    const isHere = endpoint !== undefined && configuredAddress(endpoint) === configuredAddress(this.#use.endpoint);
    return isHere ? { joined: container, hasLeft: false } : { hasLeft: wasMadeHere };
  }

  async #labelled(signal: AbortSignal): Promise<string | undefined> {
    const label = attachmentLabel(this.#task.id);
    const [found] = await this.#engine.labelled<{ readonly Id: string }>('/containers/json', label, signal);
    return found?.Id;
  }
}
