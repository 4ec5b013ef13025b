import { TemporaryError } from '../../../agent/exec/index.js';
import { isUnlabelledCopy, NETWORK_COPY_LABEL } from '../../../api/index.js';
import { errorText, isSwarmError, Code, orAborted, NEVER } from '../../../base/index.js';
import type { OverlayNetworks } from '../../../overlay/index.js';
import type { EngineEndpoint } from '../../../platform/docker-client/index.js';
import { forAll } from '../../for-all.js';
import { networkPath, type Engine } from '../engine/engine.js';
import { copiesOf, runningIn, type NetworkCopy } from './network-copies.js';
import { createRequestOf, type NetworkUse } from './networks.js';
import type { OverlayCopies } from './overlay-copies.js';

/**
 * Copies of the swarm's networks on the engine. A copy is created for the first task that needs it, and removed with
 * the last.
 */
export class EngineNetworks {
  /** The last step of each network. Steps run in turn, so that no network is removed while another task creates it. */
  readonly #steps = new Map<string, Promise<void>>();
  /** The networks that tasks have used, with the ids of those that still need them. */
  readonly #used = new Map<string, { readonly use: NetworkUse; readonly keepers: Set<string> }>();

  constructor(
    private readonly engine: Engine,
    /** Undefined when this node cannot create overlay networks. */
    private readonly overlays: OverlayCopies | undefined,
  ) {}

  get overlay(): OverlayNetworks | undefined {
    return this.overlays?.overlay;
  }

  /** The network stays until every task has released it. */
  keep(use: NetworkUse, taskId: string): void {
    const keepers = this.#used.get(use.networkId)?.keepers ?? new Set();
    this.#used.set(use.networkId, { use, keepers: keepers.add(taskId) });
  }

  release({ networkId }: NetworkUse, taskId: string): void {
    this.#used.get(networkId)?.keepers.delete(taskId);
  }

  /** Takes over the copies that an earlier run has left. */
  async adopt({ network, isOverlay }: NetworkUse, signal: AbortSignal): Promise<void> {
    if (isOverlay) await this.#inTurn(network.id, signal, async () => this.overlays?.adopt(network, signal));
  }

  /** Creates the copy if it is missing. */
  async make(use: NetworkUse, signal: AbortSignal): Promise<void> {
    await this.adopt(use, signal);
    await this.#inTurn(use.networkId, signal, async () =>
      use.isOverlay ? this.overlays?.make(use.network, () => this.sweep(signal), signal) : this.#create(use, signal),
    );
  }

  /** The settings of a task's endpoint in the copy that was made. */
  endpoint({ network, isOverlay, endpoint }: NetworkUse): EngineEndpoint {
    return (isOverlay ? this.overlays?.endpoint(network, endpoint) : undefined) ?? endpoint;
  }

  /** Removes the network's copies, unless they are in use. */
  async removeUnused(use: NetworkUse, signal: AbortSignal): Promise<void> {
    await this.#removeUnused(use.networkId, () => this.#copiesOf(use, signal), signal);
  }

  /** Removes all copies that are not in use. */
  async sweep(signal: AbortSignal): Promise<void> {
    for (const copy of await copiesOf(this.engine, signal)) {
      const networkId = copy.Labels?.[NETWORK_COPY_LABEL] ?? '';
      // A step may itself be waiting for this sweep.
      if (!this.#steps.has(networkId)) await this.#removeUnused(networkId, async () => [copy], signal);
    }
  }

  /** Removes all copies. Their containers stay, disconnected. */
  async removeAll(signal: AbortSignal): Promise<void> {
    await orAborted(Promise.all(this.#steps.values()), signal);
    const used = await Promise.all([...this.#used.values()].map(({ use }) => this.#copiesOf(use, signal)));
    const copies = new Map([...used.flat(), ...(await copiesOf(this.engine, signal))].map((copy) => [copy.Id, copy]));
    const remove = async (copy: NetworkCopy): Promise<void> => {
      await this.overlays?.serve(copy, signal);
      for (const id of await runningIn(this.engine, copy, signal)) await this.engine.disconnect(copy.Id, id, signal);
      await this.engine.callIfPresent({ method: 'DELETE', path: networkPath(copy.Id) }, signal);
    };
    await forAll([...copies.values()], remove, signal);
    this.#used.clear();
  }

  async #create(use: NetworkUse, signal: AbortSignal): Promise<void> {
    const request = { method: 'POST', path: '/networks/create', body: createRequestOf(use) } as const;
    try {
      await this.engine.call(request, NEVER);
      return;
    } catch (error) {
      if (!isSwarmError(error) || error instanceof TemporaryError) throw error;
      if (isSwarmError(error, Code.ALREADY_EXISTS) && (await this.#copiesOf(use, signal)).length > 0) return;
    }
    // A network of a previous run may occupy the name or the addresses.
    await this.sweep(signal);
    await this.engine.call(request, NEVER);
  }

  async #copiesOf({ name, network, isOverlay }: NetworkUse, signal: AbortSignal): Promise<readonly NetworkCopy[]> {
    if (isOverlay) return copiesOf(this.engine, signal, network.id);
    const found = await this.engine.find<NetworkCopy>(networkPath(name), signal);
    return found && (found.Labels?.[NETWORK_COPY_LABEL] === network.id || isUnlabelledCopy(found, network))
      ? [found]
      : [];
  }

  /** Only logs failures: the engine refuses to remove a network with running containers. */
  async #removeUnused(
    networkId: string,
    list: () => Promise<readonly NetworkCopy[]>,
    signal: AbortSignal,
  ): Promise<void> {
    const isKept = (): boolean => (this.#used.get(networkId)?.keepers.size ?? 0) > 0;
    if (isKept()) return;
    try {
      await this.#inTurn(networkId, signal, async () => {
        for (const copy of await list()) {
          if ((await runningIn(this.engine, copy, signal)).length > 0 || isKept()) return;
          await this.overlays?.serve(copy, signal);
          await this.engine.callIfPresent({ method: 'DELETE', path: networkPath(copy.Id) }, signal);
        }
        this.overlays?.forget(networkId);
        if (!isKept()) this.#used.delete(networkId);
      });
    } catch (error) {
      signal.throwIfAborted();
      this.engine.log.debug(
        { 'network.id': networkId, error: errorText(error) },
        'cannot remove a network from the engine',
      );
    }
  }

  async #inTurn(networkId: string, signal: AbortSignal, step: () => Promise<void>): Promise<void> {
    const own = (this.#steps.get(networkId) ?? Promise.resolve()).then(step);
    const end = (): void => {
      if (this.#steps.get(networkId) === settled) this.#steps.delete(networkId);
    };
    const settled = own.then(end, end);
    this.#steps.set(networkId, settled);
    await orAborted(own, signal);
  }
}
