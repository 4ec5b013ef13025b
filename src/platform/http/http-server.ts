import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo, ListenOptions, Socket } from 'node:net';
import { once } from 'node:events';
import type { Duplex } from 'node:stream';

import { canceled, Code, errorText, LinkedController, SwarmError, TransientSet } from '../../base/index.js';
import {
  ApiError,
  isPassOn,
  jsonResponse,
  type HttpResponse,
  type IncomingRequest,
  type PassOn,
  type Router,
} from '../../engine-api/index.js';
import { BACKLOG } from '../sockets/backlog.js';
import { createHttpServer, openPortRefusal, openSocket, type HttpAccess } from './http-access.js';
import { answerOn, bodyOn, sendUpgraded } from './http-upgrade.js';
import { peerOn } from './http-peer.js';
import { inheritedSocket } from '../sockets/inherited-socket.js';
import { removeStaleSocket } from '../sockets/stale-socket.js';

/** Largest accepted request body. Docker has no limit, but requests in swarm mode are far smaller. */
const BODY_BYTES_MAX = 16 * 2 ** 20;

/** Largest accepted request line with headers, as in Docker. Clients may list many objects in the request line. */
const HEADER_BYTES_MAX = 2 ** 20;

const IDLE_CONNECTION_MS = 60_000;

/** How long a closing server lets calls continue that have no answer yet. Most need milliseconds. */
const CALL_GRACE_MS = 500;
/** How long it then waits for the ends of answers before it cuts the connections. */
const CLOSE_GRACE_MS = 2_000;

/** Where to listen: `unix:///path`, `tcp://host:port`, or `fd://` for a socket that systemd has opened. */
export type HttpAddress =
  | { readonly kind: 'inherited' }
  | { readonly kind: 'unix'; readonly path: string }
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number };

/** Parses an address. Throws InvalidArgument if it has none of the three forms. */
export function parseHttpAddress(text: string): HttpAddress {
  if (text === 'fd://') return { kind: 'inherited' };
  const unix = /^unix:\/\/(\/.+)$/.exec(text);
  if (unix !== null) return { kind: 'unix', path: unix[1] as string };
  const tcp = /^tcp:\/\/(\[[0-9a-fA-F:.]+\]|[^:/]+):(\d{1,5})$/.exec(text);
  if (tcp !== null && Number(tcp[2]) <= 65_535) {
    return { kind: 'tcp', host: (tcp[1] as string).replace(/^\[|\]$/g, ''), port: Number(tcp[2]) };
  }
  throw new SwarmError(
    Code.INVALID_ARGUMENT,
    `address ${JSON.stringify(text)} is not of the form unix:///absolute/path or tcp://host:port, nor fd://`,
  );
}

/** A request that another server must answer. */
export interface Passage {
  readonly answer: PassOn;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** The body, if the handler has read or replaced it. Undefined while it can still be read from the request. */
  readonly body?: Uint8Array;
  /** The connection of an upgrade request, positioned after the request. */
  readonly upgraded?: Duplex;
  /** Aborts when the client disconnects or the server stops. */
  readonly signal: AbortSignal;
}

/** Forwards requests to another server. */
export interface Gateway {
  /** Sends the complete answer itself. If that is impossible, returns an answer with the reason. */
  pass(passage: Passage): Promise<HttpResponse | undefined>;
}

/** A request in progress. */
interface Call {
  readonly controller: LinkedController;
  readonly response: ServerResponse;
  /** Whether its answer may continue forever. */
  isStreamed: boolean;
}

/** Serves a router over HTTP/1.1 on a unix socket or a TCP address, optionally with TLS. */
export class HttpServer {
  readonly #router: Pick<Router, 'handle'>;
  readonly #gateway: Gateway | undefined;
  readonly #server: Server;
  readonly #calls = new TransientSet<Call>();
  /** TLS connections. The HTTP server does not know them before the end of the handshake. */
  readonly #secured = new Set<Socket>();
  #isStopping = false;

  private constructor(
    address: HttpAddress,
    router: Pick<Router, 'handle'>,
    gateway: Gateway | undefined,
    { tls, hasSessions = gateway !== undefined }: HttpAccess,
  ) {
    this.#router = router;
    this.#gateway = gateway;
    // A request may carry an archive of any size or an interactive session, so there is no timeout.
    const requestTimeout = hasSessions ? { requestTimeout: 0 } : {};
    // The kernel closes the connections of a local client that is gone, so these need no timer.
    const keepAliveTimeout = address.kind === 'unix' ? 0 : IDLE_CONNECTION_MS;
    const options = { keepAliveTimeout, maxHeaderSize: HEADER_BYTES_MAX, ...requestTimeout };
    this.#server = createHttpServer(options, tls, (request, response) => void this.#serve(request, response));
    if (tls !== undefined) {
      this.#server.on('connection', (socket: Socket) => {
        this.#secured.add(socket);
        socket.once('close', () => this.#secured.delete(socket));
      });
    }
    if (hasSessions) {
      this.#server.on('upgrade', (request, connection, head) => {
        connection.on('error', () => connection.destroy());
        if (head.length > 0) connection.unshift(head);
        void this.#serve(request, answerOn(request, connection), connection);
      });
    }
    // A client may close its half of the connection after the request and still wait for the answer.
    Object.assign(this.#server, { httpAllowHalfOpen: true });
  }

  /** Starts to listen. Throws FailedPrecondition when the address is in use, PermissionDenied without permission. */
  static async listen(
    address: HttpAddress,
    router: Pick<Router, 'handle'>,
    gateway?: Gateway,
    access: HttpAccess = {},
  ): Promise<HttpServer> {
    const server = new HttpServer(address, router, gateway, access);
    if (address.kind === 'unix' && (await removeStaleSocket(address.path)) === 'in use') {
      const text = `socket ${address.path} is in use by another process: stop it or choose another path`;
      throw new SwarmError(Code.FAILED_PRECONDITION, text);
    }
    const { where, options } = listenOptions(address);
    try {
      // For an inherited socket, Node.js only reads the backlog from this argument.
      server.#server.listen(options, BACKLOG);
      await once(server.#server, 'listening');
    } catch (error) {
      throw listenError(where, error);
    }
    const refusal = openPortRefusal(server.#server, access);
    if (refusal !== undefined) {
      await server.close();
      throw refusal;
    }
    if (address.kind === 'unix') {
      try {
        await openSocket(address.path, access);
      } catch (error) {
        await server.close();
        throw listenError(where, error);
      }
    }
    return server;
  }

  /** The actual port, for addresses with port 0. */
  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Serves a connection that has come another way. */
  accept(connection: Duplex): void {
    if (this.#server.listening) this.#server.emit('connection', connection);
    else connection.destroy();
  }

  /** Lets short calls end, aborts the others, and closes every connection. */
  async close(): Promise<void> {
    const closed = once(this.#server, 'close');
    this.#server.close();
    this.#server.closeIdleConnections();
    for (const { response } of this.#calls) response.shouldKeepAlive = false;
    this.#abort(({ isStreamed }) => isStreamed);
    const timers = [
      setTimeout(() => {
        this.#isStopping = true;
        this.#abort(() => true);
      }, CALL_GRACE_MS),
      setTimeout(() => {
        this.#server.closeAllConnections();
        for (const socket of this.#secured) socket.destroy();
      }, CALL_GRACE_MS + CLOSE_GRACE_MS),
    ];
    await closed;
    for (const timer of timers) clearTimeout(timer);
  }

  #abort(isMeant: (call: Call) => boolean): void {
    for (const call of this.#calls) if (isMeant(call)) call.controller.abort(canceled('the API server'));
  }

  /** `upgraded`: the connection of an upgrade request. */
  async #serve(request: IncomingMessage, response: ServerResponse, upgraded?: Duplex): Promise<void> {
    const controller = new LinkedController();
    const call: Call = { controller, response, isStreamed: false };
    if (this.#isStopping) controller.abort(canceled('the API server'));
    if (!this.#server.listening) response.shouldKeepAlive = false;
    this.#calls.add(call);
    const connection = upgraded ?? response;
    connection.once('close', () => {
      this.#calls.delete(call);
      if (!response.writableFinished) controller.abort(canceled('the request'));
    });
    try {
      const asked = incoming(request, controller.signal, upgraded);
      const given = await this.#router.handle(asked);
      const answer = isPassOn(given)
        ? await this.#pass(given, asked, { request, response, upgraded, signal: controller.signal })
        : given;
      if (answer === undefined) return;
      const { body } = answer;
      if (isStream(body)) await this.#stream(call, request, answer, body);
      else send(answer, body, request, response);
    } catch {
      // The client disconnected, or a stream failed after its headers were sent. All that is left is to close the
      // connection.
      connection.destroy();
    } finally {
      release(request);
    }
  }

  async #stream(call: Call, request: IncomingMessage, answer: HttpResponse, body: Stream): Promise<void> {
    const { controller, response } = call;
    const { socket } = request;
    call.isStreamed = true;
    if (!this.#server.listening) controller.abort(canceled('the API server'));
    if (answer.status === 101)
      return sendUpgraded(response, { headers: answer.headers, body }, socket, controller.signal);
    // The end of the input may mean that the request is complete or that the client is gone; they look the same. A
    // plain answer is still sent, but a stream is stopped, because it might wait forever.
    const onEnd = (): void => controller.abort(canceled('the request'));
    if (socket.readableEnded) onEnd();
    socket.once('end', onEnd);
    try {
      discardRest(request);
      response.writeHead(answer.status, answer.headers).flushHeaders();
      for await (const chunk of body) {
        if (!response.write(chunk)) await drained(response);
        if (response.destroyed) return;
      }
      response.end();
    } finally {
      socket.off('end', onEnd);
    }
  }

  async #pass(
    answer: PassOn,
    asked: IncomingRequest,
    { upgraded, ...rest }: Omit<Passage, 'answer' | 'body' | 'upgraded'> & { readonly upgraded: Duplex | undefined },
  ): Promise<HttpResponse | undefined> {
    if (this.#gateway === undefined) throw new Error('there is no engine to pass a request on to');
    const isRead = upgraded !== undefined || rest.request.readableDidRead;
    let body = answer.passOn.body;
    try {
      if (isRead) body ??= await asked.body();
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return jsonResponse(error.status, { message: error.message });
    }
    if (rest.request.readableDidRead) discardRest(rest.request);
    return this.#gateway.pass({
      ...rest,
      answer,
      ...(body === undefined ? {} : { body }),
      ...(upgraded === undefined ? {} : { upgraded }),
    });
  }
}

function listenOptions(address: HttpAddress): {
  readonly where: string;
  readonly options: ListenOptions & { fd?: number };
} {
  switch (address.kind) {
    case 'inherited':
      return { where: 'fd://', options: { fd: inheritedSocket(process.env, process.pid) } };
    case 'unix':
      return { where: address.path, options: { path: address.path } };
    case 'tcp':
      return { where: `${address.host}:${address.port}`, options: { host: address.host, port: address.port } };
  }
}

function incoming(request: IncomingMessage, signal: AbortSignal, upgraded?: Duplex): IncomingRequest {
  const { path, query } = targetOf(request.url ?? '/');
  const headers = new Map<string, string>();
  const given = request.headers;
  for (const name in given) {
    const value = given[name];
    if (value !== undefined) headers.set(name, Array.isArray(value) ? value.join(', ') : value);
  }
  let body: Promise<Uint8Array> | undefined;
  return {
    method: request.method ?? 'GET',
    path,
    query,
    headers,
    peer: peerOn(request.socket),
    body: () => (body ??= upgraded === undefined ? readBody(request) : bodyOn(request, upgraded, BODY_BYTES_MAX)),
    chunks: () => (upgraded === undefined ? chunksOf(request) : oneChunk(bodyOn(request, upgraded, BODY_BYTES_MAX))),
    rawInput: upgraded && (() => upgraded.iterator({ destroyOnReturn: false })),
    signal,
  };
}

/**
 * The body as a stream. The listener keeps the unread part if the response starts before the whole body has arrived.
 */
function chunksOf(request: IncomingMessage): AsyncIterable<Uint8Array> {
  request.on('readable', () => undefined);
  return request.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>;
}

async function* oneChunk(body: Promise<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  yield await body;
}

/** Discards the unread part of a body after the response, so that it does not block the next request. */
function release(request: IncomingMessage): void {
  if (request.listenerCount('readable') > 0) request.removeAllListeners('readable').resume();
}

/** The path (still encoded) and the query of a request target, which may be a complete URL. */
function targetOf(target: string): { readonly path: string; readonly query: URLSearchParams } {
  const own = target.startsWith('/') ? target : target.replace(/^https?:\/\/[^/?]*/, '');
  const at = own.indexOf('?');
  const path = at < 0 ? own : own.slice(0, at);
  return { path: path === '' ? '/' : path, query: new URLSearchParams(at < 0 ? '' : own.slice(at + 1)) };
}

/**
 * Reads the complete body. Discards one that is too large, but reads it to the end so that the client receives the
 * answer.
 */
function readBody(request: IncomingMessage): Promise<Uint8Array> {
  const announced = Number(request.headers['content-length']);
  // Most bodies arrive together with their headers.
  const hasArrived = announced > 0 && request.readable && request.readableLength === announced;
  if (hasArrived) return Promise.resolve(request.read() as Buffer);
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let length = 0;
    const settle = (): void => resolve(chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks));
    request.on('data', (chunk: Buffer) => {
      length += chunk.length;
      if (length <= BODY_BYTES_MAX) {
        chunks.push(chunk);
        // Node.js can end the stream while the call waits for the disk.
        if (length === announced) settle();
        return;
      }
      chunks.length = 0;
      reject(new ApiError('too-large', `http: request body too large (limit ${BODY_BYTES_MAX} bytes)`));
    });
    if (!(announced > 0)) request.on('end', settle);
    request.on('error', reject);
    request.on('close', () => {
      if (!request.readableEnded) reject(canceled('the request'));
    });
  });
}

type Stream = AsyncIterable<Uint8Array | string>;

function isStream(body: HttpResponse['body']): body is Stream {
  return body !== undefined && typeof body !== 'string' && !(body instanceof Uint8Array);
}

function send(
  { status, headers: given }: HttpResponse,
  body: string | Uint8Array | undefined,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const headers: Record<string, string | number> = { ...given };
  const isWithBody = request.method !== 'HEAD' && status !== 204 && status !== 304;
  if (isWithBody) headers['Content-Length'] = Buffer.byteLength(body ?? '');
  // Sends a short text together with its headers.
  response.writeHead(status, headers).end(request.method === 'HEAD' ? undefined : body);
  discardRest(request);
}

/** Discards what the handler did not read, so that it does not block the next request on this connection. */
function discardRest(request: IncomingMessage): void {
  request.resume();
}

function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      response.off('drain', done).off('close', done);
      resolve();
    };
    response.once('drain', done).once('close', done);
    if (response.destroyed) done();
  });
}

function listenError(where: string, error: unknown): SwarmError {
  const code = (error as NodeJS.ErrnoException).code;
  if (code === 'EADDRINUSE') {
    return new SwarmError(Code.FAILED_PRECONDITION, `address ${where} is already in use: choose another one`, {
      cause: error,
    });
  }
  if (code === 'EACCES' || code === 'EPERM') {
    return new SwarmError(Code.PERMISSION_DENIED, `no permission to listen on ${where}`, { cause: error });
  }
  return new SwarmError(Code.UNAVAILABLE, `cannot listen on ${where}: ${errorText(error)}`, { cause: error });
}
