import type { DescMessage, DescMethod, Message } from '@bufbuild/protobuf';

import { fromBinary } from '../api/index.js';
import {
  Code,
  LinkedController,
  SwarmError,
  errorText,
  consume,
  isSwarmError,
  toSwarmError,
  type Clock,
  type Consumable,
  type Logger,
  type Timer,
} from '../base/index.js';
import type { AdmittedCaller } from './authorization.js';
import { encodeLongList, encodeMessage } from './message-bytes.js';
import type { CallContext } from './rpc.js';
import type { ServiceTable } from './service-table.js';
import type { CallHead, IncomingCall } from './wire.js';

export interface CallEnvironment {
  readonly table: ServiceTable;
  readonly clock: Clock;
  readonly log: Logger;
  /** Checks the caller. No handler runs without it. */
  admit(method: DescMethod, metadata: ReadonlyMap<string, string>): AdmittedCaller | SwarmError;
  /** Reports a caller's mistake. */
  complain(error: SwarmError): void;
}

/** The error for reading requests after the end. Shared, because every call ends, but hardly any still has a reader. */
const CALL_ENDED = new SwarmError(Code.CANCELED, 'the call has ended');

/** One call that a server received, from its head through the handler to its status, on any transport. */
export class ServedCall {
  readonly #wire: IncomingCall;
  readonly #environment: CallEnvironment;
  readonly #controller = new LinkedController();
  #deadline: Timer | undefined;
  #finished = false;
  /** Mirrors the signal, which is slower to ask for each message. */
  #isAborted = false;

  constructor(wire: IncomingCall, environment: CallEnvironment) {
    this.#wire = wire;
    this.#environment = environment;
  }

  /** Whether the status has been passed to the transport. */
  get isFinished(): boolean {
    return this.#finished;
  }

  /** Ends the call from outside by aborting the handler's signal. */
  abort(reason: SwarmError): void {
    if (this.#finished || this.#isAborted) return;
    this.#isAborted = true;
    this.#controller.abort(reason);
    this.#wire.requests.fail(reason);
  }

  /** Ends the call because its caller broke the protocol. */
  reject(error: SwarmError): void {
    this.#environment.complain(error);
    this.abort(error);
  }

  /** Serves the call; resolves when the handler has ended. Never throws. */
  async run(readHead: () => CallHead): Promise<void> {
    try {
      await this.#serve(readHead());
    } catch (error) {
      this.#finish(this.#failure(error));
    } finally {
      this.#deadline?.cancel();
    }
  }

  async #serve(head: CallHead): Promise<void> {
    const environment = this.#environment;
    const { method, handler } = environment.table.find(head.path);
    const admitted = environment.admit(method, head.metadata);
    if (admitted instanceof SwarmError) throw this.#complain(admitted);
    if (head.timeoutMs !== undefined) {
      this.#deadline = environment.clock.setTimer(head.timeoutMs, () =>
        this.abort(new SwarmError(Code.DEADLINE_EXCEEDED, 'context deadline exceeded')),
      );
    }
    const context: CallContext = { ...admitted, headers: head.metadata, signal: this.#controller.signal };
    switch (method.methodKind) {
      case 'unary':
        return await this.#finishWith(method, await handler(await this.#onlyRequest(method.input), context));
      case 'server_streaming':
        return this.#serveStream(method, handler(await this.#onlyRequest(method.input), context));
      case 'client_streaming':
        return await this.#finishWith(method, await handler(this.#requests(method.input), context));
      case 'bidi_streaming':
        return this.#serveStream(method, handler(this.#requests(method.input), context));
    }
  }

  async #serveStream({ output }: DescMethod, replies: unknown): Promise<void> {
    await consume(replies as AsyncIterable<Message>, (reply) => {
      const bytes = encodeMessage(output, reply);
      this.#throwIfAborted();
      return this.#wire.send(bytes)?.then(() => this.#throwIfAborted());
    });
    this.#throwIfAborted();
    this.#finish(undefined);
  }

  #throwIfAborted(): void {
    if (this.#isAborted) this.#controller.signal.throwIfAborted();
  }

  async #onlyRequest(schema: DescMessage): Promise<Message> {
    const bytes = await this.#wire.requests.take();
    if (bytes !== undefined) return this.#decode(schema, bytes, 'grpc: error unmarshalling request: ');
    const text = 'cardinality violation: received no request message from non-client-streaming RPC';
    throw this.#complain(new SwarmError(Code.INTERNAL, text));
  }

  /** Not an async generator, which would cost several promises for each request. */
  #requests(schema: DescMessage): Consumable<Message> {
    const { requests } = this.#wire;
    const decode = (bytes: Uint8Array): Message =>
      this.#decode(schema, bytes, 'grpc: failed to unmarshal the received message: ');
    const toItem = (bytes: Uint8Array | undefined): IteratorResult<Message, void> =>
      bytes === undefined ? { done: true, value: undefined } : { done: false, value: decode(bytes) };
    return {
      [Symbol.asyncIterator]: () => ({ next: () => requests.take().then(toItem) }),
      consume: (use) => requests.consume((bytes) => use(decode(bytes))),
    };
  }

  #decode(schema: DescMessage, bytes: Uint8Array, prefix: string): Message {
    try {
      return fromBinary(schema, bytes);
    } catch (error) {
      throw this.#complain(new SwarmError(Code.INTERNAL, prefix + errorText(error), { cause: error }));
    }
  }

  #complain(error: SwarmError): SwarmError {
    this.#environment.complain(error);
    return error;
  }

  /** The error for the caller. A call that was ended from outside fails with that reason, whatever its handler did. */
  #failure(error: unknown): SwarmError {
    const { signal } = this.#controller;
    if (signal.aborted) return toSwarmError(signal.reason);
    if (!isSwarmError(error)) {
      const stack = error instanceof Error ? error.stack : undefined;
      this.#environment.log.error({ error: errorText(error), stack }, 'a handler failed unexpectedly');
    }
    return toSwarmError(error);
  }

  async #finishWith(method: DescMethod, reply: unknown): Promise<void> {
    const { signal } = this.#controller;
    const long = encodeLongList(method.output, reply, this.#environment.clock, signal);
    const bytes = long === undefined ? encodeMessage(method.output, reply as Message) : await long;
    signal.throwIfAborted();
    this.#finish(undefined, bytes);
  }

  #finish(error: SwarmError | undefined, last?: Uint8Array): void {
    this.#finished = true;
    this.#wire.requests.finish(CALL_ENDED);
    this.#wire.finish(error, last);
  }
}
