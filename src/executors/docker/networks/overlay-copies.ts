import { TemporaryError } from '../../../agent/exec/index.js';
import type { Network } from '../../../api/index.js';
import { errorText, NEVER } from '../../../base/index.js';
import { planOf, type OverlayNetworks } from '../../../overlay/index.js';
import type { ContainerInspect, EngineEndpoint } from '../../../platform/docker-client/index.js';
import { containerPath, networkPath, type Engine } from '../engine/engine.js';
import { containersIn, copiesOf, runningIn, type NetworkCopy } from './network-copies.js';
import { copyEndpoint, copyName, copyRequest, NO_POOL } from './overlay-copy.js';
import { checkOverlap, type GatewayBridgeUpkeep } from './gateway-bridge.js';

export interface OverlayCopiesDeps {
  readonly engine: Engine;
  readonly overlay: OverlayNetworks;
  /** The name of our network driver. */
  readonly driver: string;
  readonly gatewayBridge: GatewayBridgeUpkeep;
}

/** The engine's copies of overlay networks. One call at a time for each network. */
export class OverlayCopies {
  /** Ids of the networks whose earlier copies have been examined, and of those whose copy has no pool. */
  readonly #adopted = new Set<string>();
  readonly #withoutPool = new Set<string>();

  constructor(private readonly deps: OverlayCopiesDeps) {}

  get overlay(): OverlayNetworks {
    return this.deps.overlay;
  }

  /** Call it after {@link make}. */
  endpoint(network: Network, given: EngineEndpoint): EngineEndpoint {
    return copyEndpoint(network, given, !this.#withoutPool.has(network.id));
  }

  /** Moves the containers of outdated copies to a new one. Only the first call acts, as no container starts before. */
  async adopt(network: Network, signal: AbortSignal): Promise<void> {
    if (this.#adopted.has(network.id)) return;
    for (const copy of await copiesOf(this.deps.engine, signal, network.id)) {
      if (await this.#isOutdated(copy, signal)) await this.#replace(copy, network, signal);
    }
    this.#adopted.add(network.id);
  }

  /** @param sweep removes unused copies, which may occupy the subnet. */
  async make(network: Network, sweep: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const { engine, driver, gatewayBridge } = this.deps;
    const existing = await engine.find<NetworkCopy>(networkPath(copyName(network.id)), signal);
    const create = (hasPool: boolean): Promise<void> =>
      engine.call({ method: 'POST', path: '/networks/create', body: copyRequest(network, driver, hasPool) }, NEVER);
    const fitsPool = (): Promise<boolean> => create(true).then(() => true, falseForOverlap);
    let hasPool = existing?.IPAM?.Driver !== NO_POOL;
    if (existing === undefined) {
      checkOverlap(planOf(network), await gatewayBridge.find(signal));
      hasPool = (await fitsPool()) || (await sweep().then(fitsPool));
      if (!hasPool) await create(false);
    }
    if (hasPool) this.#withoutPool.delete(network.id);
    else this.#withoutPool.add(network.id);
  }

  /** Waits until the driver of a copy answers. Without it the engine can neither use nor remove the copy. */
  async serve({ Driver }: NetworkCopy, signal: AbortSignal): Promise<void> {
    if (Driver === this.deps.driver) await this.deps.overlay.untilServed(signal);
  }

  forget(networkId: string): void {
    this.#adopted.delete(networkId);
    this.#withoutPool.delete(networkId);
  }

  /** A copy without a pool may get one now. */
  async #isOutdated(copy: NetworkCopy, signal: AbortSignal): Promise<boolean> {
    if (copy.Driver !== this.deps.driver) return true;
    return copy.IPAM?.Driver === NO_POOL && (await runningIn(this.deps.engine, copy, signal)).length === 0;
  }

  /** Cannot be aborted once it has disconnected a container. */
  async #replace(copy: NetworkCopy, network: Network, signal: AbortSignal): Promise<void> {
    const { engine, overlay } = this.deps;
    await overlay.untilServed(signal);
    await this.deps.gatewayBridge.find(signal);
    const taken = new Map<string, EngineEndpoint>();
    for (const id of await containersIn(engine, copy, signal)) {
      const container = await engine.find<ContainerInspect>(`${containerPath(id)}/json`, NEVER);
      const endpoint = container?.NetworkSettings?.Networks?.[copy.Name];
      if (endpoint === undefined) continue;
      taken.set(id, endpoint);
      await engine.disconnect(copy.Id, id, NEVER);
    }
    const warn = (message: string, fields: object) => (error: unknown) =>
      engine.log.warn({ ...fields, network: copy.Name, error: errorText(error) }, message);
    await engine
      .callIfPresent({ method: 'DELETE', path: networkPath(copy.Id) }, NEVER)
      .catch(warn('cannot remove an outdated network from the engine', {}));
    await this.make(network, async () => undefined, NEVER);
    for (const [id, endpoint] of taken) {
      await engine
        .connect(copyName(network.id), id, this.endpoint(network, endpoint), NEVER)
        .catch(warn('cannot connect a container to its network again', { 'container.id': id }));
    }
  }
}

/** Source of the texts: Docker Engine. */
function falseForOverlap(error: unknown): false {
  if (error instanceof TemporaryError || !/overlaps|already in use/.test(errorText(error))) throw error;
  return false;
}
