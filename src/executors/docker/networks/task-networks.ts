import { TemporaryError, type Controller } from '../../../agent/exec/index.js';
import { isIngressNetwork, type Task } from '../../../api/index.js';
import { errorText, refusal, type WakeUp } from '../../../base/index.js';
import { isRouted, type OverlayNetworks } from '../../../overlay/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { checkIsolationRules } from '../../../platform/network/isolation.js';
import { isPreviewTask } from '../../../specs/labels.js';
import type { NodePort } from '../containers/container-config.js';
import { containerOptions } from '../containers/container-options.js';
import type { EngineNetworks } from './engine-networks.js';
import type { Engine } from '../engine/engine.js';
import { checkBridgeIsolates } from './gateway-bridge.js';
import { networkUses, type NetworkUse } from './networks.js';
import { configuredAddress, endpointIn } from './overlay-copy.js';
import { hostnameAddressIn, ownHostsOf, startWithOwnHosts } from './own-hosts.js';
import { boundPrivatePorts, machineAddresses } from './private-ports.js';
import { seenContainer } from './seen-container.js';

/** The networks of one task: their copies on the engine, and what the network process is told. */
export class TaskNetworks {
  readonly #uses: readonly NetworkUse[];
  /** Undefined unless the task has overlay networks or private ports. */
  readonly #overlay: OverlayNetworks | undefined;
  #isMade = false;
  #hostnameAddress: string | undefined;

  constructor(
    private readonly task: Task,
    private readonly networks: EngineNetworks,
    private readonly engine: Engine,
  ) {
    this.#uses = networkUses(task, networks.overlay !== undefined);
    const needsRules = this.#uses.some(({ isOverlay }) => isOverlay) || containerOptions(task).privatePorts.length > 0;
    this.#overlay = needsRules ? networks.overlay : undefined;
  }

  /** Undefined if the engine itself connects the nodes. */
  get guardUpstreams(): Controller['guardUpstreams'] {
    return this.#overlay?.guardUpstreams.bind(this.#overlay, this.task.id);
  }

  /** After {@link make}, their endpoints are as the engine takes them. */
  get uses(): readonly NetworkUse[] {
    return this.#uses.map((use) => ({ ...use, endpoint: this.networks.endpoint(use) }));
  }

  get isMade(): boolean {
    return this.#isMade;
  }

  get reachOthers(): boolean {
    return this.#overlay !== undefined;
  }

  /** Throws if this machine lacks an address. */
  privatePorts(): readonly NodePort[] {
    return boundPrivatePorts(this.task, this.engine.sharedFiles ? machineAddresses : undefined);
  }

  /** Why the container will never be reached again; undefined if it can be. */
  lossOf(container: ContainerInspect): string | undefined {
    const left = this.#uses.find((use) => use.isOverlay && endpointIn(container, use) === undefined);
    if (left === undefined) return this.#overlay?.lossOf(this.task.id);
    return `the container was disconnected from network ${left.network.spec?.annotations?.name}`;
  }

  /** Notifies when {@link lossOf} may have changed. */
  watch(wakeUp: WakeUp): Disposable | undefined {
    return this.#overlay?.problems.watch(() => {
      if (this.#overlay?.lossOf(this.task.id) !== undefined) wakeUp.notify();
    });
  }

  /** Sets the networks up, and keeps them until {@link withdraw}. */
  async make(signal: AbortSignal): Promise<void> {
    await this.#checkIsolation(signal);
    this.keep();
    await this.untilConnected(signal);
    for (const use of this.#uses) await this.networks.make(use, signal);
    this.#isMade = true;
  }

  /** Keeps the networks of a container that may be older than this agent. It needs no manager. */
  async restore(signal: AbortSignal): Promise<void> {
    this.keep();
    try {
      for (const use of this.#uses) await this.networks.adopt(use, signal);
    } catch (error) {
      if (signal.aborted || error instanceof TemporaryError) throw error;
      throw new TemporaryError(`cannot take over the networks of a previous run: ${errorText(error)}`, error);
    }
  }

  keep(): void {
    for (const use of this.#uses) this.networks.keep(use, this.task.id);
    this.#overlay?.keep(this.task);
  }

  /** Starts the container, whose hostname then resolves only to its addresses in its own networks. */
  async start({ Id, Config }: ContainerInspect, start: () => Promise<void>): Promise<void> {
    const predecessor = this.#overlay?.predecessorOf(this.task.id);
    if (predecessor !== undefined)
      throw new TemporaryError(`task ${predecessor} has its address, and has not stopped yet`);
    const addresses = ownHostsOf(this.uses);
    if (addresses === undefined || Config.Hostname === undefined) await start();
    else await startWithOwnHosts({ file: this.#hostsFile(Id), hostname: Config.Hostname, ...addresses }, start);
  }

  /** `isReady`: the container takes connections from now on, whenever it runs. */
  report(container: ContainerInspect, isReady: boolean): void {
    const hostnameAddress = (this.#hostnameAddress ??= this.#findHostnameAddress(container));
    const seen = { ...seenContainer(this.task, container), ...(hostnameAddress && { hostnameAddress }) };
    this.#overlay?.report(this.task, seen, isReady);
  }

  openEarly(): void {
    this.#overlay?.openEarly(this.task.id);
  }

  async untilConnected(signal: AbortSignal): Promise<void> {
    await this.#overlay?.untilConnected(this.task.id, signal);
  }

  async untilAnnounced(signal: AbortSignal): Promise<void> {
    await this.#overlay?.untilAnnounced(this.task.id, signal);
  }

  /** Resolves when the task gets no new connections. */
  async disable(signal: AbortSignal): Promise<void> {
    await this.#overlay?.disable(this.task.id, signal);
  }

  /** Call it when the task has ended. */
  withdraw(): void {
    for (const use of this.#uses) this.networks.release(use, this.task.id);
    this.#overlay?.withdraw(this.task.id);
  }

  async removeUnused(signal: AbortSignal): Promise<void> {
    for (const use of this.#uses) await this.networks.removeUnused(use, signal);
  }

  async #checkIsolation(signal: AbortSignal): Promise<void> {
    if (isPreviewTask(this.task.spec)) await checkBridgeIsolates(this.engine, signal);
    if (!isRouted(this.task)) return;
    if (this.#overlay === undefined) {
      throw refusal(
        'this node cannot keep routed services apart, because it takes no part in overlay networks: its log says why',
      );
    }
    await checkIsolationRules();
  }

  #findHostnameAddress({ Id, State, Config }: ContainerInspect): string | undefined {
    if (!containerOptions(this.task).listensOnHostname || State.Pid === 0) return undefined;
    const own = this.#uses.filter(({ isOverlay, network }) => isOverlay && !isIngressNetwork(network));
    const addresses = own.map(({ endpoint }) => configuredAddress(endpoint));
    return hostnameAddressIn(this.#hostsFile(Id), Config.Hostname ?? '', addresses);
  }

  #hostsFile(containerId: string): string {
    return `${this.engine.dataDir}/containers/${containerId}/hosts`;
  }
}
