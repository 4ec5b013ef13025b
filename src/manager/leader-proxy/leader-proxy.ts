import type {
  DescMethod,
  DescMethodBiDiStreaming,
  DescMethodClientStreaming,
  DescMethodServerStreaming,
  DescMethodUnary,
  DescService,
  Message,
} from '@bufbuild/protobuf';

import { Control, Health, HealthCheckResponse_ServingStatus, Tunnels } from '../../api/index.js';
import {
  Code,
  isSwarmError,
  LinkedController,
  orAborted,
  relayUnchanged,
  sleep,
  type Clock,
} from '../../base/index.js';
import {
  createClient,
  errorOfKind,
  forwardedHeaders,
  isConnectionError,
  isNeverSent,
  mapHandlers,
  ownHeaders,
  REDIRECT,
  type AnyHandler,
  type BoundService,
  type CallContext,
  type CallOptions,
} from '../../rpc/index.js';
import type { Leader, LeaderConnection } from './leader-connection.js';
import { ABSENT_SERVICES, isRepeatable, LEADER_SERVICES, type CallOrigin } from './served-services.js';

/** Placeholder for callers without an address. Go prints it for unnamed sockets. */
const NO_ADDRESS = '@';

/** Wait between checks for a new leader after the connection to the old one failed. Source: SwarmKit. */
const RETRY_PERIOD_MS = 500;

/** Timeout for a new leader's response to a health check. */
const HEALTH_TIMEOUT_MS = 2_000;

/** Maximum number of checks for a new leader per call. SwarmKit continues until the caller gives up. */
const RETRY_POLLS_MAX = 60;

export interface LeaderProxyDeps {
  /** Shared by all proxies of a manager. */
  readonly leader: LeaderConnection;
  readonly clock: Clock;
}

/**
 * The services of a manager for callers of this origin. Calls for the leader are handled here while this manager
 * leads, and forwarded to the leader otherwise. All other services are unchanged.
 */
export function servicesFor(
  origin: CallOrigin,
  services: readonly BoundService[],
  deps: LeaderProxyDeps,
): readonly BoundService[] {
  const isIn = (list: readonly DescService[], { service }: BoundService): boolean => list.includes(service);
  return services
    .filter((bound) => !isIn(ABSENT_SERVICES[origin], bound))
    .map((bound) => {
      if (isIn(LEADER_SERVICES[origin], bound)) return leaderProxy(bound, deps, origin);
      return bound.service === Control ? afterMigration(bound, deps) : bound;
    });
}

/** Makes the calls of a service that is never forwarded wait while this manager is elected and does not serve yet. */
function afterMigration(bound: BoundService, { leader }: LeaderProxyDeps): BoundService {
  return mapHandlers(bound, (handle, method) => {
    if (method.methodKind !== 'unary') return handle;
    return (request, context) =>
      leader.isMigrating ? leader.find(context.signal).then(() => handle(request, context)) : handle(request, context);
  });
}

/**
 * Wraps a service so that its calls reach the leader. This manager forwards remote calls on behalf of their caller, and
 * local calls as its own. A call is forwarded only once: if it was forwarded already, it fails here.
 */
function leaderProxy(bound: BoundService, deps: LeaderProxyDeps, origin: CallOrigin): BoundService {
  return mapHandlers(bound, (handle, method) => new ProxiedMethod(method, handle, deps, origin).handler);
}

/** One method, handled here or by the leader. */
class ProxiedMethod {
  readonly #method: DescMethod;
  readonly #handle: AnyHandler;
  readonly #deps: LeaderProxyDeps;
  readonly #origin: CallOrigin;

  constructor(method: DescMethod, handle: AnyHandler, deps: LeaderProxyDeps, origin: CallOrigin) {
    this.#method = method;
    this.#handle = handle;
    this.#deps = deps;
    this.#origin = origin;
  }

  get handler(): AnyHandler {
    const method = this.#method;
    switch (method.methodKind) {
      case 'unary':
        return (request, context) =>
          this.#deps.leader.isSelf && !context.signal.aborted
            ? this.#handle(request, context)
            : this.#unary(method as DescMethodUnary, request as Message, context);
      case 'server_streaming':
        return (request, context) =>
          this.#serverStream(method as DescMethodServerStreaming, request as Message, context);
      case 'client_streaming':
        return (requests, context) =>
          this.#clientStream(method as DescMethodClientStreaming, requests as AsyncIterable<Message>, context);
      case 'bidi_streaming':
        return (requests, context) =>
          this.#bidiStream(method as DescMethodBiDiStreaming, requests as AsyncIterable<Message>, context);
    }
  }

  async #unary(method: DescMethodUnary, request: Message, context: CallContext): Promise<unknown> {
    const leader = await this.#deps.leader.find(context.signal);
    if (leader.kind === 'self') return await this.#handle(request, context);
    const options = this.#optionsOf(context);
    try {
      return await leader.channel.unary(method, request, options);
    } catch (error) {
      if (!this.#mayRepeat(error, context)) throw error;
    }
    const next = await this.#findServing(context.signal);
    if (next.kind === 'self') return await this.#handle(request, context);
    return await next.channel.unary(method, request, options);
  }

  async *#serverStream(
    method: DescMethodServerStreaming,
    request: Message,
    context: CallContext,
  ): AsyncGenerator<unknown, void, undefined> {
    let leader = await this.#deps.leader.find(context.signal);
    if (leader.kind === 'other') {
      const first = new ReplyFlag();
      try {
        yield* first.watch(leader.channel.serverStream(method, request, this.#optionsOf(context)));
        return;
      } catch (error) {
        if (first.isThere || !this.#mayRepeat(error, context)) throw error;
      }
      // The leader has died. Wait here for the next one, so that the caller need not reconnect again and again.
      leader = await this.#findServing(context.signal);
      if (leader.kind === 'other') {
        yield* leader.channel.serverStream(method, request, this.#optionsOf(context));
        return;
      }
    }
    yield* this.#repliesHere(request, context);
  }

  async #clientStream(
    method: DescMethodClientStreaming,
    requests: AsyncIterable<Message>,
    context: CallContext,
  ): Promise<unknown> {
    const leader = await this.#deps.leader.find(context.signal);
    if (leader.kind === 'other') {
      return await leader.channel.clientStream(method, requests, this.#optionsOf(context));
    }
    using life = this.#duringLeadership(context);
    const answer = this.#handle(requests, { ...context, signal: life.signal }) as Promise<unknown>;
    return await orAborted(answer, life.signal);
  }

  #bidiStream(
    method: DescMethodBiDiStreaming,
    requests: AsyncIterable<Message>,
    context: CallContext,
  ): AsyncIterable<unknown> {
    return relayUnchanged<unknown>({
      open: async () => {
        const leader = await this.#deps.leader.find(context.signal);
        if (leader.kind === 'self') return this.#repliesHere(requests, context);
        const channel = method.parent === Tunnels ? leader.bulk() : leader.channel;
        return channel.bidiStream(method, requests, this.#optionsOf(context));
      },
    });
  }

  /** Unlike SwarmKit, does not repeat every call: if the first attempt made its change, the second would be refused. */
  #mayRepeat(error: unknown, { signal }: CallContext): boolean {
    return !signal.aborted && isConnectionError(error) && (isNeverSent(error) || isRepeatable(this.#method));
  }

  /** Handles a call with a stream of replies here, while this manager leads. */
  #repliesHere(input: unknown, context: CallContext): AsyncIterable<unknown> {
    let life: LinkedController | undefined;
    return relayUnchanged({
      open: () => {
        life = this.#duringLeadership(context);
        return this.#handle(input, { ...context, signal: life.signal }) as AsyncIterable<unknown>;
      },
      ended: (end) => {
        life?.[Symbol.dispose]();
        const isComplete = end === 'left' || (end === 'done' && context.signal.aborted);
        if (!isComplete) life?.signal.throwIfAborted();
      },
    });
  }

  /** A controller that aborts with the call, or when this manager stops leading. */
  #duringLeadership(context: CallContext): LinkedController {
    return new LinkedController(context.signal, this.#deps.leader.leadership);
  }

  #optionsOf(context: CallContext): CallOptions {
    const from = context.headers.get(REDIRECT);
    if (from !== undefined) {
      throw errorOfKind('redirected', Code.RESOURCE_EXHAUSTED, `more than one redirect to leader from: [${from}]`);
    }
    const headers = this.#origin === 'remote' ? forwardedHeaders(context) : ownHeaders(context.headers);
    const redirect = context.remoteAddr === '' ? NO_ADDRESS : context.remoteAddr;
    return { signal: context.signal, headers: new Map([...headers, [REDIRECT, redirect]]) };
  }

  /** Waits for the next leader, until it reports that it is serving. */
  async #findServing(signal: AbortSignal): Promise<Leader> {
    const { clock, leader } = this.#deps;
    for (let attempt = 0; attempt < RETRY_POLLS_MAX; attempt++) {
      await sleep(clock, RETRY_PERIOD_MS, signal);
      const found = await leader.find(signal);
      if (found.kind === 'self' || (await isServing(found, signal))) return found;
    }
    throw errorOfKind('no-leader', Code.UNAVAILABLE, 'connection error: the leader of the swarm does not answer');
  }
}

/** Whether a stream has sent a reply. After that, the caller would notice a restart of the stream. */
class ReplyFlag {
  isThere = false;

  async *watch<T>(replies: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
    for await (const reply of replies) {
      this.isThere = true;
      yield reply;
    }
  }
}

async function isServing({ channel }: Extract<Leader, { kind: 'other' }>, signal: AbortSignal): Promise<boolean> {
  try {
    const options = { signal, timeoutMs: HEALTH_TIMEOUT_MS };
    const { status } = await createClient(Health, channel).check({ service: 'Raft' }, options);
    return status === HealthCheckResponse_ServingStatus.SERVING;
  } catch (error) {
    if (signal.aborted || !isSwarmError(error)) throw error;
    return false;
  }
}
