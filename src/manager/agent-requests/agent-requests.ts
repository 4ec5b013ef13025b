import { AgentRequests as AgentRequestsService, type RequestAbility, type RequestToAgent } from '../../api/index.js';
import { AsyncQueue, Code, SwarmError } from '../../base/index.js';
import { bindService, callingNode, type BoundService, type CallContext } from '../../rpc/index.js';

/** Maximum number of requests that wait for one agent. */
const WAITING_MAX = 64;

/** An agent that takes requests, until its stream ends. */
export interface Listener {
  readonly nodeId: string;
  readonly requests: AsyncQueue<{ readonly request: RequestToAgent }>;
}

/** Sends requests to agents. Each agent has one stream for the requests of all parts of the manager. */
export class AgentRequests {
  /** By ability, then by node. */
  readonly #listeners = new Map<string, Map<string, Listener>>();
  /** The newest announcement for each ability. */
  readonly #announced = new Map<string, RequestToAgent>();

  service(): BoundService {
    return bindService(AgentRequestsService, {
      listen: (able, context) =>
        this.#listen(
          Object.entries(able).flatMap(([ability, isAble]) => (isAble === true ? [ability] : [])),
          context,
        ),
    });
  }

  /** The agents that can do this. */
  listeners(ability: RequestAbility): readonly Listener[] {
    return [...(this.#listeners.get(ability)?.values() ?? [])];
  }

  listener(nodeId: string, ability: RequestAbility): Listener | undefined {
    return this.#listeners.get(ability)?.get(nodeId);
  }

  /** Sends a request to all agents that can do this, also to those that connect before the next announcement. */
  announce(ability: RequestAbility, request: RequestToAgent): void {
    this.#announced.set(ability, request);
    for (const { requests } of this.listeners(ability)) requests.push({ request });
  }

  async *#listen(
    abilities: readonly string[],
    context: CallContext,
  ): AsyncGenerator<{ readonly request: RequestToAgent }, void, undefined> {
    const nodeId = callingNode(context);
    const listener: Listener = { nodeId, requests: new AsyncQueue(WAITING_MAX) };
    for (const ability of abilities) {
      const byNode = this.#listeners.get(ability) ?? new Map<string, Listener>();
      byNode.get(nodeId)?.requests.close(new SwarmError(Code.ABORTED, 'the agent listens in a newer session'));
      this.#listeners.set(ability, byNode.set(nodeId, listener));
      const request = this.#announced.get(ability);
      if (request !== undefined) listener.requests.push({ request });
    }
    try {
      yield* listener.requests.iterate(context.signal);
    } finally {
      for (const byNode of this.#listeners.values()) if (byNode.get(nodeId) === listener) byNode.delete(nodeId);
    }
  }
}
