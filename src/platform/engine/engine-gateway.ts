import type { ClientRequest, IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

import { jsonResponse, renderError, type HttpResponse, type PassOn } from '../../engine-api/index.js';
import { unreachable, type DockerClient } from '../docker-client/index.js';
import type { Gateway, Passage } from '../http/http-server.js';
import { finishUpgraded } from '../http/http-upgrade.js';
import { engineRefusal } from './machine-engine.js';

/** Headers that apply to a single connection, and `expect`, which this server has already answered. */
const OF_CONNECTION = ['connection', 'keep-alive', 'proxy-connection', 'te', 'trailer', 'upgrade', 'expect'];

/** Forwards requests unchanged to a Docker Engine. Both directions are streamed, without a limit on size or time. */
export class EngineGateway implements Gateway {
  readonly #client: DockerClient;

  constructor(client: DockerClient) {
    this.#client = client;
  }

  async pass(passage: Passage): Promise<HttpResponse | undefined> {
    const { answer, signal } = passage;
    let reply: Reply;
    try {
      // Use the client's version even if the engine is older. It then refuses what it might misunderstand.
      const version = answer.version === undefined ? '' : `/v${answer.version.text}`;
      reply = await this.#ask(passage, `${version}${answer.passOn.target ?? targetOf(passage.request)}`);
    } catch (error) {
      signal.throwIfAborted();
      const refusal = (answer.passOn.refuse ?? refusalOf)(error);
      return { ...refusal, headers: { ...answer.headers, ...refusal.headers } };
    }
    this.#client.notice(reply.message);
    if (reply.engine === undefined) await relay(reply.message, answer, passage.response);
    else join(reply, passage);
    return undefined;
  }

  async #ask(passage: Passage, path: string): Promise<Reply> {
    const { request, body, signal } = passage;
    const outgoing = this.#client.transport.request({
      agent: false,
      method: request.method ?? 'GET',
      path,
      headers: requestHeaders(passage),
      signal,
    });
    const reply = replyTo(outgoing);
    if (body === undefined) stream(request, outgoing);
    else outgoing.end(body);
    if (passage.upgraded === undefined) passEnd(passage, outgoing);
    try {
      return await reply;
    } catch (error) {
      throw unreachable(this.#client.text, error);
    }
  }
}

function refusalOf(error: unknown): HttpResponse {
  const { status, message } = renderError(engineRefusal(error));
  return jsonResponse(status, { message });
}

/** The engine's response. `engine` is set after an upgrade: the connection, which no longer carries HTTP. */
interface Reply {
  readonly message: IncomingMessage;
  readonly engine?: Socket;
}

function replyTo(outgoing: ClientRequest): Promise<Reply> {
  return new Promise((resolve, reject) => {
    outgoing.once('response', (message) => resolve({ message }));
    outgoing.once('upgrade', (message, engine, head) => {
      if (head.length > 0) engine.unshift(head);
      resolve({ message, engine });
    });
    // Once the response has started, errors appear on its stream.
    outgoing.on('error', reject);
  });
}

function stream(request: IncomingMessage, outgoing: ClientRequest): void {
  if (hasBody(request)) outgoing.flushHeaders();
  request.pipe(outgoing);
  // An engine may answer before it has read everything. The rest must not block the next request.
  outgoing.once('response', (message) => message.once('close', () => outgoing.destroy()));
  outgoing.once('close', () => request.unpipe(outgoing).resume());
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0';
}

/**
 * A client that closes its half of the connection may be gone or still reading. Close the engine's side in the same way
 * and let the engine decide.
 */
function passEnd({ request: { socket }, response }: Passage, outgoing: ClientRequest): void {
  const endOutgoing = (): void => {
    outgoing.socket?.end();
  };
  const onEnd = (): void => {
    if (outgoing.writableFinished) endOutgoing();
    else outgoing.once('finish', endOutgoing);
  };
  socket.once('end', onEnd);
  response.once('close', () => socket.off('end', onEnd));
  if (socket.readableEnded) onEnd();
}

async function relay(message: IncomingMessage, answer: PassOn, response: ServerResponse): Promise<void> {
  const headers = responseHeaders(message, answer);
  // A response with neither a length nor chunks ends with the connection. Do not send it in chunks, because clients may
  // read it as raw bytes.
  const { settle } = answer.passOn;
  const status = message.statusCode ?? 502;
  const isEmpty = status === 204 || status === 304 || response.req.method === 'HEAD';
  const isRaw = message.headers['transfer-encoding'] === undefined && headers['content-length'] === undefined;
  if (isRaw && !isEmpty) response.useChunkedEncodingByDefault = false;
  response.writeHead(status, message.statusMessage, headers);
  // If the length is known, hold back the headers until `settle` is done: they may already complete an empty response.
  if (settle === undefined || message.headers['transfer-encoding'] !== undefined) response.flushHeaders();
  if (settle === undefined) {
    await pipeline(message, response);
    return;
  }
  const body = await buffer(message);
  await settle({ status, body });
  response.end(body);
}

/** Connects client and engine directly, without HTTP. Each direction stays open until its sender ends it. */
function join({ message, engine }: Reply, { answer, response, upgraded, signal }: Passage): void {
  if (engine === undefined || upgraded === undefined) throw new Error('only a connection can be upgraded');
  const own = { connection: 'Upgrade', upgrade: message.headers.upgrade ?? 'tcp' };
  response.writeHead(101, message.statusMessage, { ...responseHeaders(message, answer), ...own }).flushHeaders();
  response.detachSocket(upgraded as Socket);
  upgraded.pipe(engine);
  engine.pipe(upgraded, { end: false });
  engine.on('error', () => undefined);
  engine.once('close', () => finishUpgraded(upgraded));
  const cut = (): void => {
    engine.destroy();
    upgraded.destroy();
  };
  upgraded.once('close', cut);
  signal.addEventListener('abort', cut, { once: true });
  if (signal.aborted) cut();
}

function requestHeaders({ request, body, upgraded, answer }: Passage): Record<string, string | string[]> {
  const headers: Record<string, string | string[]> = { ...endToEnd(request), host: 'docker', ...answer.passOn.headers };
  if (body !== undefined) {
    delete headers['transfer-encoding'];
    headers['content-length'] = String(body.length);
  }
  if (upgraded === undefined) return headers;
  return { ...headers, connection: 'Upgrade', upgrade: request.headers.upgrade ?? 'tcp' };
}

function responseHeaders(message: IncomingMessage, { headers: own = {} }: PassOn): Record<string, string | string[]> {
  const headers = endToEnd(message);
  delete headers['transfer-encoding'];
  for (const [name, value] of Object.entries(own)) headers[name.toLowerCase()] = value;
  return headers;
}

function endToEnd({ headersDistinct }: IncomingMessage): Record<string, string | string[]> {
  const kept = Object.entries(headersDistinct).filter(([name]) => !OF_CONNECTION.includes(name));
  return Object.fromEntries(kept) as Record<string, string[]>;
}

/** Path and query unchanged, but without the version. */
function targetOf({ url = '/' }: IncomingMessage): string {
  return url.replace(/^https?:\/\/[^/?]*/, '').replace(/^\/v[0-9.]+(?=\/)/, '');
}
