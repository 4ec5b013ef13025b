import type { WeightedPeer } from '../api/index.js';

/** A stock engine looks for a manager that has left the gossip only once a minute. Source: libnetwork. */
const SEARCH_MS = 60_000;
/** One node that answers tells of all others. */
const OTHER_NODES_MAX = 8;

/**
 * The addresses at which a node looks for the gossip: those of the managers. The only manager of a swarm has nobody to
 * ask, so after its start it also tries other nodes, until they would have found it themselves.
 */
export class GossipSeeds {
  /** Undefined before the first session message. */
  #others: readonly string[] | undefined;
  #untilMs: number | undefined;

  constructor(private readonly otherNodes: () => readonly string[] = () => []) {}

  /** When the seeds change without a new message. */
  get changeAtMs(): number | undefined {
    return this.#untilMs;
  }

  at(managers: readonly WeightedPeer[], nowMs: number): readonly string[] {
    if (this.#others === undefined) {
      this.#others = managers.length > 1 ? [] : this.otherNodes().slice(0, OTHER_NODES_MAX);
      if (this.#others.length > 0) this.#untilMs = nowMs + SEARCH_MS;
    }
    if (nowMs >= (this.#untilMs ?? Infinity)) [this.#others, this.#untilMs] = [[], undefined];
    return [...managers.flatMap(({ peer }) => peer?.addr ?? []), ...this.#others];
  }
}
