import {
  create,
  TunnelMessageSchema,
  TunnelOfferSchema,
  Tunnels,
  type Node,
  type Task,
  type TunnelMessage,
  type TunnelOffer,
} from '../../../api/index.js';
import {
  aborted,
  canceled,
  Code,
  invalid,
  LinkedController,
  newId,
  orAborted,
  reportBug,
  sleep,
  SwarmError,
  untilAborted,
  type Clock,
  type FeatureLog,
  type Random,
} from '../../../base/index.js';
import {
  bindService,
  callingNode,
  createClient,
  errorOfOutcome,
  LocalChannel,
  type BoundService,
  type CallContext,
  type TunnelOpener,
} from '../../../rpc/index.js';
import { destinationOf, lossOf, withoutAgent, type Destination } from './destination.js';

/** Time for an agent to join. */
const JOIN_MS = 10_000;

/** The most tunnels to one node. Each may fill some megabytes of buffers. */
const TUNNELS_PER_NODE_MAX = 32;

/** A client's pool of forwarded connections must leave room for commands, images and volumes. */
const RESERVED_TUNNELS = 8;

/** Period between checks of a tunnel's node. A node that loses its power closes no connection. */
const POLL_PERIOD_MS = 500;

export interface TunnelServerDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: FeatureLog;
  readonly node: (id: string) => Node | undefined;
  readonly task: (id: string) => Task | undefined;
  /** Sends an offer to an agent. Returns false if none listens that takes tunnels. */
  readonly offer: (nodeId: string, offer: TunnelOffer) => boolean;
}

interface Pair {
  readonly id: string;
  readonly to: Destination;
  readonly start: TunnelMessage;
  readonly input: AsyncIterable<TunnelMessage>;
  readonly output: PromiseWithResolvers<AsyncIterable<TunnelMessage>>;
  readonly life: LinkedController;
  isJoined: boolean;
}

/** Pairs the stream of a caller with that of an agent. Each side reads straight from the other, so nothing queues. */
export class TunnelServer {
  /** For components of the leader. */
  readonly opener: TunnelOpener;
  readonly #deps: TunnelServerDeps;
  readonly #pairs = new Map<string, Pair>();

  constructor(deps: TunnelServerDeps) {
    this.#deps = deps;
    this.opener = createClient(Tunnels, new LocalChannel([this.service()], () => undefined));
  }

  service(): BoundService {
    return bindService(Tunnels, {
      open: (requests, { signal }) => this.#open(requests, signal),
      join: (requests, context) => this.#join(requests, context),
    });
  }

  async *#open(
    requests: AsyncIterable<TunnelMessage>,
    signal: AbortSignal,
  ): AsyncGenerator<TunnelMessage, void, undefined> {
    using life = new LinkedController(signal);
    const input = untilAborted(requests, life.signal);
    const start = (await input.next()).value ?? create(TunnelMessageSchema);
    const to = this.#admit(start);
    const id = newId(this.#deps.random);
    const pair: Pair = { id, to, start, input, output: Promise.withResolvers(), life, isJoined: false };
    const keeping = this.#keep(pair).catch((error: unknown) => {
      reportBug(this.#deps.log, error);
      life.abort(error);
    });
    try {
      for await (const message of untilAborted(await orAborted(pair.output.promise, life.signal), life.signal)) {
        const { part } = message;
        if (part.case !== 'outcome') yield message;
        else if (part.value.code === 0) return;
        else life.abort(errorOfOutcome(part.value));
      }
      throw canceled('the output');
    } catch {
      life.signal.throwIfAborted();
      throw new SwarmError(Code.ABORTED, `the connection to node ${to.name} was lost`);
    } finally {
      life.abort(canceled('the tunnel'));
      await keeping;
    }
  }

  #admit({ part }: TunnelMessage): Destination {
    if (part.case !== 'start') throw invalid('start: must be the first message');
    const to = destinationOf(part.value, this.#deps);
    const open = [...this.#pairs.values()].filter((pair) => pair.to.nodeId === to.nodeId).length;
    const { kind } = part.value;
    const isForwarded = kind.case === 'task' && kind.value.action.case === 'connect';
    if (open < TUNNELS_PER_NODE_MAX - (isForwarded ? RESERVED_TUNNELS : 0)) return to;
    const text = `node ${to.name} has ${open} open ${isForwarded ? 'connections' : 'commands and copies'}, which is the maximum: end one, and try again`;
    throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
  }

  /** Offers the tunnel, watches its node, and cleans up. Does not depend on the caller, who may have stopped reading. */
  async #keep(pair: Pair): Promise<void> {
    const { clock, node, offer } = this.#deps;
    const { id, to, life } = pair;
    const untilMs = clock.monotonicMs() + JOIN_MS;
    let isOffered = false;
    this.#pairs.set(id, pair);
    try {
      for (;;) {
        const loss = lossOf(to, node(to.nodeId));
        if (loss !== undefined) throw loss;
        isOffered ||= offer(to.nodeId, offerOf(id, false));
        const refusal = isOffered ? undefined : withoutAgent(to, node(to.nodeId));
        if (refusal !== undefined) throw refusal;
        if (!pair.isJoined && clock.monotonicMs() >= untilMs) {
          const text = `node ${to.name} did not answer within ${JOIN_MS / 1_000} s: nothing was started, try again`;
          throw new SwarmError(Code.DEADLINE_EXCEEDED, text);
        }
        await sleep(clock, POLL_PERIOD_MS, life.signal);
      }
    } catch (error) {
      // Some callers take any error for a node that cannot answer.
      reportBug(this.#deps.log, error);
      life.abort(error);
      this.#pairs.delete(id);
      if (isOffered) offer(to.nodeId, offerOf(id, true));
    }
  }

  async *#join(
    requests: AsyncIterable<TunnelMessage>,
    context: CallContext,
  ): AsyncGenerator<TunnelMessage, void, undefined> {
    const output = untilAborted(requests, context.signal);
    const part = (await output.next()).value?.part;
    const pair = part?.case === 'join' ? this.#pairs.get(part.value) : undefined;
    if (pair === undefined || pair.isJoined || pair.to.nodeId !== callingNode(context)) {
      throw new SwarmError(Code.NOT_FOUND, 'join: no such tunnel waits for this node');
    }
    pair.isJoined = true;
    pair.output.resolve(output);
    yield pair.start;
    yield* pair.input;
    // The end of this call would drop the output that is still on its way.
    await orAborted(aborted(pair.life.signal), context.signal);
  }
}

function offerOf(tunnelId: string, isWithdrawn: boolean): TunnelOffer {
  return create(TunnelOfferSchema, { tunnelId, isWithdrawn });
}
