import {
  AgentRequests as AgentRequestsService,
  type AgentRequest,
  type ImageOffer,
  type UsageDemand,
} from '../../api/index.js';
import { AsyncQueue, Code, SwarmError } from '../../base/index.js';
import { bindService, callingNode, type BoundService, type CallContext } from '../../rpc/index.js';

/** Maximum number of requests that wait for one agent. */
const WAITING_MAX = 64;

/** What an agent can do beyond SwarmKit's protocol. */
export type Ability = 'reportsUsage' | 'takesImages' | 'takesProbes' | 'takesTunnels' | 'cleansUp';

const ABILITIES: readonly Ability[] = ['reportsUsage', 'takesImages', 'takesProbes', 'takesTunnels', 'cleansUp'];

type Request = Exclude<AgentRequest['request'], { readonly case: undefined }>;

interface Requests {
  readonly usageDemand: UsageDemand;
  readonly imageOffer: ImageOffer;
}

/** What an agent must be able to do to get a request of this kind. */
const NEEDS: Readonly<Record<keyof Requests, Ability>> = {
  usageDemand: 'reportsUsage',
  imageOffer: 'takesImages',
};

/** An agent that takes requests, until its stream ends. */
export interface Listener {
  readonly nodeId: string;
  readonly requests: AsyncQueue<{ readonly request: Request }>;
}

/** Sends requests to agents. Each agent has one stream for the requests of all parts of the manager. */
export class AgentRequests {
  /** By ability, then by node. */
  readonly #listeners: Readonly<Record<Ability, Map<string, Listener>>> = {
    reportsUsage: new Map(),
    takesImages: new Map(),
    takesProbes: new Map(),
    takesTunnels: new Map(),
    cleansUp: new Map(),
  };
  /** The newest announcement for each ability. */
  readonly #announced = new Map<Ability, Request>();

  service(): BoundService {
    return bindService(AgentRequestsService, {
      listen: (able, context) =>
        this.#listen(
          ABILITIES.filter((ability) => able[ability]),
          context,
        ),
    });
  }

  /** The agents that can do this. */
  listeners(ability: Ability): readonly Listener[] {
    return [...this.#listeners[ability].values()];
  }

  listener(nodeId: string, ability: Ability): Listener | undefined {
    return this.#listeners[ability].get(nodeId);
  }

  /** Sends a request to all agents that can do this, also to those that connect before the next announcement. */
  announce(ability: Ability, request: Request): void {
    this.#announced.set(ability, request);
    for (const { requests } of this.listeners(ability)) requests.push({ request });
  }

  /** Requests of one kind, for agents that open a stream for each. */
  async *listenTo<Only extends keyof Requests>(
    kind: Only,
    context: CallContext,
  ): AsyncGenerator<Requests[Only], void, undefined> {
    for await (const { request } of this.#listen([NEEDS[kind]], context)) {
      if (request.case === kind) yield request.value as Requests[Only];
    }
  }

  async *#listen(
    abilities: readonly Ability[],
    context: CallContext,
  ): AsyncGenerator<{ readonly request: Request }, void, undefined> {
    const nodeId = callingNode(context);
    const listener: Listener = { nodeId, requests: new AsyncQueue(WAITING_MAX) };
    for (const ability of abilities) {
      const earlier = this.listener(nodeId, ability);
      earlier?.requests.close(new SwarmError(Code.ABORTED, 'the agent listens in a newer session'));
      this.#listeners[ability].set(nodeId, listener);
      const request = this.#announced.get(ability);
      if (request !== undefined) listener.requests.push({ request });
    }
    try {
      yield* listener.requests.iterate(context.signal);
    } finally {
      for (const ability of abilities) {
        if (this.listener(nodeId, ability) === listener) this.#listeners[ability].delete(nodeId);
      }
    }
  }
}
