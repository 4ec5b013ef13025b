import {
  aborted,
  canceled,
  type Clock,
  Code,
  errorText,
  LinkedController,
  type Logger,
  orAborted,
  sleep,
  SwarmError,
  within,
} from '../../../../base/index.js';
import type { ByteStream, Dial } from '../types.js';
import { type Operation, ZooKeeperError } from './operations.js';
import { frame, frames, RecordReader, RecordWriter } from './records.js';

/** Ids of records that do not answer a request. Source: ZooKeeper's protocol. */
const PING_ID = -2;
const EVENT_ID = -1;
const PING_TYPE = 11;
const CLOSE_TYPE = -11;

/** Delay before the next server is tried. */
const RETRY_MS = 500;

/** Timeout for opening a session, on each server. */
const OPEN_TIMEOUT_MS = 5_000;

/** The servers have ended the session; a new one can begin at once. */
const EXPIRED = new SwarmError(Code.ABORTED, 'the session with zookeeper has expired');

export interface SessionDeps {
  readonly dial: Dial;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Waiting {
  readonly id: number;
  readonly resolve: (answer: RecordReader) => void;
  readonly reject: (error: Error) => void;
}

/**
 * A session with a group of ZooKeeper servers. It outlives connections: a lost one is replaced, with any server. The
 * servers end the session only if it is not renewed in time; then a new one begins.
 */
export class ZooKeeperSession {
  readonly #servers: readonly string[];
  readonly #deps: SessionDeps;
  /** Called when a new session has begun; the nodes of the previous one are gone. */
  readonly #onBegin: (signal: AbortSignal) => Promise<void>;
  readonly #stop = new AbortController();
  #life: Promise<void> | undefined;
  #timeoutMs: number;
  #id = 0n;
  #password: Uint8Array = new Uint8Array(16);
  #lastChange = 0n;
  #nextRequest = 1;
  #stream: ByteStream | undefined;
  #heardMs = 0;
  #failure: Error | undefined;
  #waiting: Waiting[] = [];
  /** Called for every event and at every change of the connection. */
  #listeners = new Set<() => void>();
  #changes = 0;

  constructor(
    options: { readonly servers: readonly string[]; readonly timeoutMs: number },
    deps: SessionDeps,
    onBegin: (signal: AbortSignal) => Promise<void>,
  ) {
    this.#servers = options.servers;
    this.#timeoutMs = options.timeoutMs;
    this.#deps = deps;
    this.#onBegin = onBegin;
  }

  /** How long the servers keep the session without hearing from us. */
  get timeoutMs(): number {
    return this.#timeoutMs;
  }

  /** Incremented whenever something may have changed. */
  get changes(): number {
    return this.#changes;
  }

  /** Resolves once {@link changes} differs from this number. */
  async changedSince(changes: number, signal: AbortSignal): Promise<void> {
    while (this.#changes === changes) await this.#nextChange(signal);
  }

  /**
   * Performs an operation as soon as there is a connection. @throws ZooKeeperError, or Unavailable without a response.
   */
  async perform<T>(operation: Operation<T>, signal: AbortSignal): Promise<T> {
    this.#life ??= this.#live(this.#stop.signal);
    while (this.#stream === undefined) {
      if (this.#failure !== undefined) throw this.#failure;
      await this.#nextChange(signal);
    }
    return operation.read(await orAborted(this.#ask(this.#stream, operation), signal));
  }

  /** Ends the session, and with it the nodes that depend on it. */
  async close(): Promise<void> {
    const stream = this.#stream;
    if (stream !== undefined) {
      const bye = new LinkedController(this.#stop.signal);
      await within(this.#deps.clock, RETRY_MS, bye.signal, () => {
        return this.#ask(stream, { type: CLOSE_TYPE, body: Buffer.alloc(0) });
      }).catch(() => undefined);
      bye[Symbol.dispose]();
    }
    this.#stop.abort(canceled('the session with zookeeper'));
    await this.#life;
  }

  async #live(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps;
    for (let at = 0; !signal.aborted; at++) {
      const server = this.#servers[at % this.#servers.length] ?? '';
      try {
        await this.#connect(server, signal);
      } catch (error) {
        if (signal.aborted) return;
        if (error === EXPIRED) continue;
        log.debug({ server, err: error }, 'no connection to zookeeper');
        // Callers wait until every server has been tried.
        if ((at + 1) % this.#servers.length === 0) this.#fail(server, error);
      }
      await sleep(clock, RETRY_MS, signal).catch(() => undefined);
    }
  }

  /** Opens a connection and serves it until it ends. */
  async #connect(server: string, signal: AbortSignal): Promise<void> {
    const { clock, dial } = this.#deps;
    const stream = await within(clock, OPEN_TIMEOUT_MS, signal, (limited) => dial(server, limited));
    using link = new LinkedController(signal);
    const records = frames(stream.received)[Symbol.asyncIterator]();
    let begun: Promise<void> | undefined;
    try {
      // Servers refuse a client that is ahead of them: forever, if they have lost their data (ZOOKEEPER-832). The
      // session id stays, because servers that kept their data also keep the session and its place in a lock's queue.
      if (clock.monotonicMs() - this.#heardMs > this.#timeoutMs) this.#lastChange = 0n;
      stream.write(this.#greeting());
      const first = await within(clock, OPEN_TIMEOUT_MS, signal, () => records.next());
      if (first.done === true) throw new SwarmError(Code.UNAVAILABLE, `zookeeper at ${server} closed the connection`);
      const isNew = this.#welcome(first.value);
      this.#failure = undefined;
      this.#stream = stream;
      this.#notify();
      if (isNew) begun = this.#onBegin(link.signal).catch(() => undefined);
      const pinging = this.#ping(stream, link.signal);
      await Promise.race([this.#receive(records), aborted(signal)]);
      link.abort(canceled('the connection'));
      await pinging;
    } finally {
      link.abort(canceled('the connection'));
      this.#stream = undefined;
      stream.close();
      this.#rejectAll(new SwarmError(Code.UNAVAILABLE, `the connection to zookeeper at ${server} was lost`));
      this.#notify();
      await begun;
    }
  }

  #greeting(): Buffer {
    const request = new RecordWriter().int(0).long(this.#lastChange).int(this.#timeoutMs).long(this.#id);
    return frame(request.bytes(this.#password).bool(false).finish());
  }

  /** Reads the response to opening a session. True if the session is new. */
  #welcome(record: Uint8Array): boolean {
    const answer = new RecordReader(record);
    answer.int();
    const timeoutMs = answer.int();
    const id = answer.long();
    if (id === 0n || timeoutMs <= 0) {
      this.#id = 0n;
      this.#password = new Uint8Array(16);
      throw EXPIRED;
    }
    const isNew = id !== this.#id;
    this.#id = id;
    this.#password = Uint8Array.from(answer.bytes());
    this.#timeoutMs = timeoutMs;
    this.#heardMs = this.#deps.clock.monotonicMs();
    return isNew;
  }

  async #receive(records: AsyncIterator<Uint8Array>): Promise<void> {
    for (let next = await records.next(); next.done !== true; next = await records.next()) {
      this.#heardMs = this.#deps.clock.monotonicMs();
      const answer = new RecordReader(next.value);
      const id = answer.int();
      const change = answer.long();
      const error = answer.int();
      if (id === EVENT_ID) this.#notify();
      if (id === EVENT_ID || id === PING_ID) continue;
      if (change > this.#lastChange) this.#lastChange = change;
      const asked = this.#waiting.shift();
      if (asked?.id !== id) throw new SwarmError(Code.UNAVAILABLE, 'zookeeper answered a request that was not made');
      if (error === 0) asked.resolve(answer);
      else asked.reject(new ZooKeeperError(error));
    }
  }

  /** Keeps the session alive, and closes a connection that no longer responds. */
  async #ping(stream: ByteStream, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    while (!signal.aborted) {
      await sleep(clock, this.#timeoutMs / 3, signal).catch(() => undefined);
      if (signal.aborted) return;
      if (clock.monotonicMs() - this.#heardMs > (this.#timeoutMs * 2) / 3) {
        stream.close();
        return;
      }
      stream.write(frame(new RecordWriter().int(PING_ID).int(PING_TYPE).finish()));
    }
  }

  #ask(stream: ByteStream, { type, body }: Pick<Operation<unknown>, 'type' | 'body'>): Promise<RecordReader> {
    const id = this.#nextRequest;
    this.#nextRequest = id === 2 ** 31 - 1 ? 1 : id + 1;
    return new Promise((resolve, reject) => {
      this.#waiting.push({ id, resolve, reject });
      stream.write(frame(Buffer.concat([new RecordWriter().int(id).int(type).finish(), body])));
    });
  }

  #fail(server: string, error: unknown): void {
    this.#failure = new SwarmError(Code.UNAVAILABLE, `cannot reach zookeeper at ${server}: ${errorText(error)}`, {
      cause: error,
    });
    this.#notify();
  }

  #rejectAll(error: Error): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { reject } of waiting) reject(error);
  }

  #notify(): void {
    this.#changes++;
    const listeners = this.#listeners;
    this.#listeners = new Set();
    for (const listener of listeners) listener();
  }

  async #nextChange(signal: AbortSignal): Promise<void> {
    let listener: (() => void) | undefined;
    const change = new Promise<void>((resolve) => {
      listener = resolve;
      this.#listeners.add(resolve);
    });
    try {
      await orAborted(change, signal);
    } finally {
      if (listener !== undefined) this.#listeners.delete(listener);
    }
  }
}
