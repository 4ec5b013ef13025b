import type { Node } from '../../../api/index.js';
import { canceled, errorText, sleep } from '../../../base/index.js';
import { OverlayNetworks } from '../../../overlay/index.js';
import type { Engine } from '../engine/engine.js';
import { EngineNetworks } from './engine-networks.js';
import type { DockerExecutorDeps } from '../options.js';
import { OverlayCopies } from './overlay-copies.js';
import { GatewayBridgeUpkeep } from './gateway-bridge.js';
import { watchForShutdown } from '../engine/shutdown-watch.js';

/** Delay before unused networks of a previous run are removed. By then all restored tasks keep their networks again. */
const SWEEP_AFTER_MS = 30_000;

/** All that an executor keeps for networks while its node is in a swarm. */
export class NodeNetworks {
  readonly copies: EngineNetworks;
  readonly #engine: Engine;
  readonly #gatewayBridge: GatewayBridgeUpkeep | undefined;
  #running: { readonly life: AbortController; readonly ended: Promise<unknown> } | undefined;

  constructor(engine: Engine, { networkProcess, clock, log }: DockerExecutorDeps) {
    this.#engine = engine;
    if (networkProcess === undefined) {
      this.copies = new EngineNetworks(engine, undefined);
      return;
    }
    const overlay = new OverlayNetworks({ clock, log, connect: (signal) => networkProcess.connect(signal) });
    engine.networkEvents.onConnectionChanged = (isOpen) => overlay.setEngineUp(isOpen);
    const gatewayBridge = new GatewayBridgeUpkeep(engine, (found) => overlay.setGatewayBridge(found));
    const { driver } = networkProcess;
    this.#gatewayBridge = gatewayBridge;
    this.copies = new EngineNetworks(engine, new OverlayCopies({ engine, overlay, driver, gatewayBridge }));
  }

  /** Undefined when this node cannot create overlay networks. */
  get overlay(): OverlayNetworks | undefined {
    return this.copies.overlay;
  }

  configure(node: Node): void {
    const { overlay } = this;
    overlay?.configure(node);
    if (overlay === undefined || this.#gatewayBridge === undefined || this.#running !== undefined) return;
    const life = new AbortController();
    this.#running = {
      life,
      ended: Promise.allSettled([
        this.#gatewayBridge.run(life.signal),
        this.#sweep(life.signal),
        watchForShutdown(this.#engine, (isUp) => overlay.setEngineUp(isUp), life.signal),
      ]),
    };
  }

  /** Removes the swarm's networks from the engine and the machine, and ends the network process. */
  async remove(signal: AbortSignal): Promise<void> {
    await this.#stop();
    try {
      await this.copies.removeAll(signal);
    } finally {
      await this.overlay?.clear(signal);
    }
  }

  /** Leaves the networks in place, so that containers stay connected. */
  async close(): Promise<void> {
    await this.#stop();
    await this.overlay?.close();
  }

  async #stop(): Promise<void> {
    this.#running?.life.abort(canceled('the upkeep of networks'));
    await this.#running?.ended;
    this.#running = undefined;
  }

  async #sweep(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#engine;
    for (;;) {
      await sleep(clock, SWEEP_AFTER_MS, signal);
      try {
        return await this.copies.sweep(signal);
      } catch (error) {
        log.debug({ error: errorText(error) }, 'cannot look for networks of the previous run, will retry');
      }
    }
  }
}
