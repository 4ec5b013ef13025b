import { canceled, LinkedController } from '../base/index.js';
import { Node, type NodeDeps, type NodeOptions } from '../node/index.js';
import { GossipRelay } from '../platform/index.js';

/** A node that relays the gossip of Docker engines while it is a manager, so that they find each other. */
export class RelayingNode extends Node {
  readonly #relay: GossipRelay;

  constructor(options: NodeOptions, deps: NodeDeps) {
    super(options, deps);
    this.#relay = new GossipRelay({}, { node: this, random: deps.random, log: deps.log });
  }

  override async run(signal: AbortSignal): Promise<void> {
    using life = new LinkedController(signal);
    const relaying = this.#relay.run(life.signal);
    try {
      await super.run(signal);
    } finally {
      life.abort(canceled('the relay'));
      await relaying;
    }
  }
}
