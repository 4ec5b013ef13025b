import type {
  DescMethod,
  DescMethodBiDiStreaming,
  DescMethodClientStreaming,
  DescMethodServerStreaming,
  DescMethodUnary,
  DescService,
  MessageInitShape,
  MessageShape,
} from '@bufbuild/protobuf';

/** The role in a certificate, as its organizational unit spells it. */
export type PeerRole = 'swarm-manager' | 'swarm-worker';

/** The identity in the verified client certificate. On the local socket it is this node itself. */
export interface PeerIdentity {
  readonly nodeId: string;
  readonly role: PeerRole;
  readonly clusterId: string;
  /** Node id of the manager that forwarded the call; absent for a direct call. */
  readonly forwardedBy?: string;
}

/** What a handler knows about a call besides the request. */
export interface CallContext {
  /** Undefined for callers without a certificate, which only insecure methods admit. */
  readonly peer: PeerIdentity | undefined;
  /** `host:port` of the caller (of the original caller when forwarded); empty on the local socket. */
  readonly remoteAddr: string;
  /** Request metadata, keys in lower case. */
  readonly headers: ReadonlyMap<string, string>;
  /** Aborts when the caller disconnects, the deadline passes or the server stops. */
  readonly signal: AbortSignal;
}

export interface CallOptions {
  readonly signal: AbortSignal;
  /** Deadline, also sent to the server. */
  readonly timeoutMs?: number;
  readonly headers?: ReadonlyMap<string, string>;
}

type Handler<M extends DescMethod> =
  M extends DescMethodUnary<infer I, infer O>
    ? (request: MessageShape<I>, context: CallContext) => Promise<MessageInitShape<O>>
    : M extends DescMethodServerStreaming<infer I, infer O>
      ? (request: MessageShape<I>, context: CallContext) => AsyncIterable<MessageInitShape<O>>
      : M extends DescMethodClientStreaming<infer I, infer O>
        ? (requests: AsyncIterable<MessageShape<I>>, context: CallContext) => Promise<MessageInitShape<O>>
        : M extends DescMethodBiDiStreaming<infer I, infer O>
          ? (requests: AsyncIterable<MessageShape<I>>, context: CallContext) => AsyncIterable<MessageInitShape<O>>
          : never;

/** The handlers of a service. A missing method answers Unimplemented. */
export type ServiceHandlers<S extends DescService> = {
  readonly [K in keyof S['method']]?: Handler<S['method'][K]>;
};

export interface BoundService {
  readonly service: DescService;
  readonly handlers: Readonly<Record<string, unknown>>;
}

/** Checks the handlers' types against the descriptor. */
export function bindService<S extends DescService>(service: S, handlers: ServiceHandlers<S>): BoundService {
  return { service, handlers };
}

/**
 * A connection to one peer: over HTTP/2 and TLS in `platform`, in memory in `sim` and inside a process. Errors are
 * always {@link SwarmError} with the peer's code; Unavailable if the peer was not reached.
 */
export interface RpcChannel {
  unary<I extends DescMethod['input'], O extends DescMethod['output']>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    options: CallOptions,
  ): Promise<MessageShape<O>>;
  serverStream<I extends DescMethod['input'], O extends DescMethod['output']>(
    method: DescMethodServerStreaming<I, O>,
    request: MessageInitShape<I>,
    options: CallOptions,
  ): AsyncIterable<MessageShape<O>>;
  clientStream<I extends DescMethod['input'], O extends DescMethod['output']>(
    method: DescMethodClientStreaming<I, O>,
    requests: AsyncIterable<MessageInitShape<I>>,
    options: CallOptions,
  ): Promise<MessageShape<O>>;
  /** Requests and replies may alternate. The reader of the replies ends the call by stopping. */
  bidiStream<I extends DescMethod['input'], O extends DescMethod['output']>(
    method: DescMethodBiDiStreaming<I, O>,
    requests: AsyncIterable<MessageInitShape<I>>,
    options: CallOptions,
  ): AsyncIterable<MessageShape<O>>;
  /** Ends the connection and every call on it. */
  close(): void;
}

type Call<M extends DescMethod> =
  M extends DescMethodUnary<infer I, infer O>
    ? (request: MessageInitShape<I>, options: CallOptions) => Promise<MessageShape<O>>
    : M extends DescMethodServerStreaming<infer I, infer O>
      ? (request: MessageInitShape<I>, options: CallOptions) => AsyncIterable<MessageShape<O>>
      : M extends DescMethodClientStreaming<infer I, infer O>
        ? (requests: AsyncIterable<MessageInitShape<I>>, options: CallOptions) => Promise<MessageShape<O>>
        : M extends DescMethodBiDiStreaming<infer I, infer O>
          ? (requests: AsyncIterable<MessageInitShape<I>>, options: CallOptions) => AsyncIterable<MessageShape<O>>
          : never;

/** A service as its callers see it. */
export type RpcClient<S extends DescService> = {
  readonly [K in keyof S['method']]: Call<S['method'][K]>;
};

export function createClient<S extends DescService>(service: S, channel: RpcChannel): RpcClient<S> {
  const client: Record<string, unknown> = {};
  for (const method of service.methods) client[method.localName] = callOf(method, channel);
  return client as RpcClient<S>;
}

function callOf(method: DescMethod, channel: RpcChannel): unknown {
  switch (method.methodKind) {
    case 'unary':
      return channel.unary.bind(channel, method as DescMethodUnary);
    case 'server_streaming':
      return channel.serverStream.bind(channel, method as DescMethodServerStreaming);
    case 'client_streaming':
      return channel.clientStream.bind(channel, method as DescMethodClientStreaming);
    case 'bidi_streaming':
      return channel.bidiStream.bind(channel, method as DescMethodBiDiStreaming);
  }
}
