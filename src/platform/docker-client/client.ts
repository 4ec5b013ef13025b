import type { Agent, IncomingHttpHeaders, IncomingMessage, RequestOptions } from 'node:http';
import { pipeline } from 'node:stream/promises';

import { Code, SwarmError } from '../../base/index.js';
import type { EngineAddress, EngineTls } from './address.js';
import { engineError, unreachable } from './engine-error.js';
import { RawStream } from './raw-stream.js';
import { EngineTransport } from './transport.js';

/** The newest API version that this client supports. Older engines are called with their own version. */
const API_VERSION_MAX = '1.47';
/** The version for engines that do not report theirs. */
const API_VERSION_FALLBACK = '1.41';
/** Maximum number of parallel GET requests to the engine. More have to wait. */
const QUESTIONS_MAX = 32;
/** Longer error bodies are truncated, in bytes. */
const ERROR_BODY_BYTES_MAX = 64 * 1024;

/** Values of query parameters; undefined ones are left out. */
export type Query = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

export interface EngineRequest {
  readonly method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE';
  /** Without the version, with the leading slash. Names in it must be encoded. */
  readonly path: string;
  readonly query?: Query;
  readonly headers?: Readonly<Record<string, string>>;
  /** Bytes are sent unchanged, anything else as JSON. */
  readonly body?: unknown;
  /**
   * The API version to use, or the engine's if that is older. With a body it is always this version, so that an older
   * engine refuses the request instead of ignoring fields. Default: the newest version that both support.
   */
  readonly version?: string;
}

/** The API versions that an engine supports. */
export interface VersionRange {
  readonly oldest: string;
  readonly newest: string;
}

/** What an engine reports when pinged. */
export interface Greeting {
  /** `2`: builds use BuildKit by default. Engines that build without it may omit this. */
  readonly builderVersion: string | undefined;
  readonly isExperimental: boolean;
}

/**
 * A client of the Docker Engine API over a unix socket, TCP or TLS. It throws SwarmErrors: the engine's error text with
 * a code for the HTTP status, or Unavailable when the engine cannot be reached.
 */
export class DockerClient {
  /** The address as given. */
  readonly text: string;
  readonly transport: EngineTransport;
  readonly #questions: Agent;
  /** For requests that may take long: streams, and changes. A change may hang forever in a driver. */
  readonly #others: Agent;
  /** The engine's newest API version. */
  #newest: string | undefined;

  /**
   * @param tls for an engine with TLS; only used with `tcp://`.
   * @param idleMs how long to keep an idle connection for the next change. Default: a new connection for each change.
   */
  constructor(address: string, tls?: EngineTls, idleMs = 0) {
    this.text = address;
    this.transport = new EngineTransport(address, tls);
    this.#questions = this.transport.agent({ keepAlive: true, maxSockets: QUESTIONS_MAX });
    this.#others = this.transport.agent(idleMs > 0 ? { keepAlive: true, timeout: idleMs } : { keepAlive: false });
  }

  get address(): EngineAddress {
    return this.transport.address;
  }

  /** The engine's newest API version, from its last answer. */
  async newestVersion(signal: AbortSignal): Promise<string> {
    if (this.#newest === undefined) await this.greet(signal);
    return this.#newest ?? API_VERSION_FALLBACK;
  }

  /** The API version to use: `wanted`, or the engine's newest if that is older. */
  async version(signal: AbortSignal, wanted = API_VERSION_MAX): Promise<string> {
    return olderOf(await this.newestVersion(signal), wanted);
  }

  /** Asks which API versions the engine supports. Engines before API 1.25 do not report their oldest version. */
  async versions(signal: AbortSignal): Promise<VersionRange> {
    const response = await this.#send({ method: 'GET', path: '/version' }, '/version', signal, this.#questions);
    this.notice(response);
    const status = response.statusCode ?? 0;
    const text = await this.#readAll(response, Infinity);
    if (status >= 400) throw engineError(status, text);
    const told = this.#parse(text) as { readonly ApiVersion?: string; readonly MinAPIVersion?: string } | null;
    const newest = told?.ApiVersion ?? API_VERSION_FALLBACK;
    this.#newest = newest;
    return { newest, oldest: told?.MinAPIVersion ?? '1.12' };
  }

  /** Pings the engine. */
  async greet(signal: AbortSignal): Promise<Greeting> {
    const response = await this.#send({ method: 'GET', path: '/_ping' }, '/_ping', signal, this.#questions);
    response.resume();
    this.notice(response);
    const { 'builder-version': builder, 'docker-experimental': experimental } = response.headers;
    return {
      builderVersion: typeof builder === 'string' ? builder : undefined,
      isExperimental: experimental === 'true',
    };
  }

  /** Remembers the engine's version from a response, because the engine may have been replaced since the ping. */
  notice(response: IncomingMessage): void {
    const offered = response.headers['api-version'];
    if (typeof offered === 'string') this.#newest = offered;
  }

  /** The complete answer, parsed as JSON. Undefined when it has no body. */
  async json<T>(call: EngineRequest, signal: AbortSignal): Promise<T> {
    const response = await this.#call(call, signal);
    const text = await this.#readAll(response, Infinity);
    return (text === '' ? undefined : this.#parse(text)) as T;
  }

  /** The answer as a stream. Leaving the loop or aborting ends the request. */
  async *stream(call: EngineRequest, signal: AbortSignal): AsyncGenerator<Buffer, void, undefined> {
    yield* await this.open(call, signal);
  }

  /** Like {@link stream}, but resolves once the engine starts to answer. The caller must then read the answer. */
  async open(call: EngineRequest, signal: AbortSignal): Promise<AsyncIterable<Buffer>> {
    return (await this.response(call, signal)).chunks;
  }

  /** Like {@link open}, with the headers of the answer. */
  async response(
    call: EngineRequest,
    signal: AbortSignal,
  ): Promise<{ readonly headers: IncomingHttpHeaders; readonly chunks: AsyncIterable<Buffer> }> {
    const response = await this.#call(call, signal, this.#others);
    return { headers: response.headers, chunks: this.#chunks(response, signal) };
  }

  /** Makes a call after which the connection carries the input and output of a process. */
  async upgrade(call: EngineRequest, signal: AbortSignal): Promise<RawStream> {
    const response = await this.#call({ ...call, headers: { Connection: 'Upgrade', Upgrade: 'tcp' } }, signal);
    if (response.statusCode === 101) return new RawStream(response.socket);
    response.destroy();
    throw new SwarmError(Code.INTERNAL, `the server at ${this.text} does not upgrade connections, as exec needs`);
  }

  async *#chunks(response: IncomingMessage, signal: AbortSignal): AsyncGenerator<Buffer, void, undefined> {
    try {
      for await (const chunk of response) yield chunk as Buffer;
    } catch (error) {
      signal.throwIfAborted();
      throw unreachable(this.text, error);
    } finally {
      response.destroy();
    }
  }

  close(): void {
    this.#questions.destroy();
    this.#others.destroy();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #call(
    call: EngineRequest,
    signal: AbortSignal,
    agent = call.method === 'GET' ? this.#questions : this.#others,
  ): Promise<IncomingMessage> {
    const isExact = call.version !== undefined && call.body !== undefined;
    const version = isExact ? call.version : await this.version(signal, call.version);
    const response = await this.#send(call, `/v${version}${call.path}${queryText(call.query)}`, signal, agent);
    this.notice(response);
    const status = response.statusCode ?? 0;
    if (status < 400) return response;
    throw engineError(status, await this.#readAll(response, ERROR_BODY_BYTES_MAX));
  }

  #parse(text: string): unknown {
    try {
      return JSON.parse(text) as unknown;
    } catch (cause) {
      throw new SwarmError(Code.INTERNAL, `the server at ${this.text} is not a Docker Engine: it sends no JSON`, {
        cause,
      });
    }
  }

  #send(call: EngineRequest, path: string, signal: AbortSignal, agent: Agent): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) {
        reject(signal.reason as Error);
        return;
      }
      const body = bodyOf(call.body);
      const stream = isStream(call.body) ? call.body : undefined;
      const outgoing = this.transport.request({ ...requestOptions(call, path, body), signal, agent }, resolve);
      outgoing.on('error', (error) =>
        reject(signal.aborted ? (signal.reason as Error) : unreachable(this.text, error)),
      );
      outgoing.once('upgrade', (response, socket, head) => {
        if (head.length > 0) socket.unshift(head);
        resolve(response);
      });
      // If the source of the body fails, reject with its error instead of a connection error. All other errors arrive
      // on the request.
      if (stream === undefined) outgoing.end(body?.data);
      else void pipeline(tellingFailure(stream, reject), outgoing).catch(() => undefined);
    });
  }

  /** Uses events, because an iterator would cost more than the rest of a short answer. */
  #readAll(response: IncomingMessage, bytesMax: number): Promise<string> {
    return new Promise((resolve, reject) => {
      const chunks: Buffer[] = [];
      let length = 0;
      const finish = (): void => resolve(Buffer.concat(chunks).toString('utf8'));
      response.on('data', (chunk: Buffer) => {
        chunks.push(chunk);
        length += chunk.length;
        if (length <= bytesMax) return;
        finish();
        response.destroy();
      });
      response.on('end', finish);
      response.on('error', (error) => reject(unreachable(this.text, error)));
    });
  }
}

interface Body {
  readonly type: string;
  /** Undefined for a stream. A text is sent together with the headers. */
  readonly data: Uint8Array | string | undefined;
}

function isStream(body: unknown): body is AsyncIterable<Uint8Array> {
  return typeof body === 'object' && body !== null && Symbol.asyncIterator in body;
}

async function* tellingFailure(
  chunks: AsyncIterable<Uint8Array>,
  onFailure: (error: unknown) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    yield* chunks;
  } catch (error) {
    onFailure(error);
    throw error;
  }
}

function requestOptions(call: EngineRequest, path: string, body: Body | undefined): RequestOptions {
  const headers: Record<string, string> = { Host: 'docker', ...call.headers };
  if (body !== undefined) {
    const isTold = Object.keys(headers).some((name) => name.toLowerCase() === 'content-type');
    if (!isTold) headers['Content-Type'] = body.type;
    if (body.data !== undefined) headers['Content-Length'] = String(Buffer.byteLength(body.data));
  }
  return { method: call.method, path, headers };
}

function bodyOf(body: unknown): Body | undefined {
  if (body === undefined) return undefined;
  if (isStream(body)) return { type: 'application/x-tar', data: undefined };
  if (body instanceof Uint8Array) return { type: 'application/x-tar', data: body };
  return { type: 'application/json', data: JSON.stringify(body) };
}

function queryText(query: Query | undefined): string {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query ?? {})) {
    if (value === undefined) continue;
    for (const one of Array.isArray(value) ? value : [value]) parameters.append(name, String(one));
  }
  const text = parameters.toString();
  return text === '' ? '' : `?${text}`;
}

/** The older of two API versions such as `1.41`. */
function olderOf(left: string, right: string): string {
  return isOlder(left, right) ? left : right;
}

/** Whether one API version, such as `1.41`, is older than another. */
export function isOlder(left: string, right: string): boolean {
  const [[leftMajor = 0, leftMinor = 0], [rightMajor = 0, rightMinor = 0]] = [left, right].map((text) =>
    text.split('.').map(Number),
  ) as [number[], number[]];
  return leftMajor < rightMajor || (leftMajor === rightMajor && leftMinor < rightMinor);
}
