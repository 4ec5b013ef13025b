import { ServerResponse, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex, Readable } from 'node:stream';

import { canceled } from '../../base/index.js';
import { ApiError, type HttpResponse } from '../../engine-api/index.js';

/** How long a client may keep its half of a connection open after the other half is closed. */
const LINGER_MS = 5_000;

/** Period of empty writes. Only a write tells a client that is gone from one that has ended its input. */
const PROBE_PERIOD_MS = 5_000;

/**
 * Creates a response for an upgrade request, for which Node.js provides only the connection. That ends with the
 * response, unless it is detached before.
 */
export function answerOn(request: IncomingMessage, connection: Duplex): ServerResponse {
  const response = new ServerResponse(request);
  response.shouldKeepAlive = false;
  response.assignSocket(connection as Socket);
  connection.on('drain', () => response.emit('drain'));
  response.once('finish', () => connection.end(() => connection.destroy()));
  return response;
}

/** Reads the body of an upgrade request, and nothing after it. */
export async function bodyOn(request: IncomingMessage, connection: Duplex, bytesMax: number): Promise<Uint8Array> {
  if (request.headers['transfer-encoding'] !== undefined) {
    throw new ApiError(
      'invalid-parameter',
      'a request with an Upgrade header must state the Content-Length of its body',
    );
  }
  const length = Number(request.headers['content-length'] ?? 0);
  if (length > bytesMax) {
    throw new ApiError('too-large', `http: request body too large (limit ${bytesMax} bytes)`);
  }
  const chunks: Buffer[] = [];
  for (let missing = length; missing > 0; ) {
    // Node.js 26 puts the body into the request. Version 24 ends the request at once and leaves it in the connection.
    const source = request.complete && request.readableLength === 0 ? connection : request;
    const chunk = (source.read(Math.min(missing, source.readableLength || 1)) ?? undefined) as Buffer | undefined;
    if (chunk === undefined) await readable(source, connection);
    else chunks.push(chunk);
    missing -= chunk?.length ?? 0;
  }
  return Buffer.concat(chunks);
}

/** Waits for more of the source. Throws Canceled if the connection ends first. */
function readable(source: Readable, connection: Duplex): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle = (act: () => void) => (): void => {
      source.off('readable', onReadable);
      connection.off('end', onEnd).off('close', onEnd);
      act();
    };
    const onReadable = settle(resolve);
    const onEnd = settle(() => reject(canceled('the request')));
    source.once('readable', onReadable);
    connection.once('end', onEnd).once('close', onEnd);
    if (connection.readableEnded || connection.destroyed) onEnd();
  });
}

/** Accepts an upgrade and sends the output, without HTTP. The client may end its input long before. */
export async function sendUpgraded(
  response: ServerResponse,
  { headers, body }: { readonly headers: HttpResponse['headers']; readonly body: AsyncIterable<Uint8Array | string> },
  connection: Socket,
  signal: AbortSignal,
): Promise<void> {
  response.writeHead(101, 'UPGRADED', { ...headers, Connection: 'Upgrade', Upgrade: 'tcp' }).flushHeaders();
  response.detachSocket(connection);
  connection.setKeepAlive(true, PROBE_PERIOD_MS);
  signal.addEventListener('abort', () => connection.destroy(), { once: true });
  const probes = setInterval(() => connection.writableLength === 0 && connection.write(''), PROBE_PERIOD_MS);
  try {
    for await (const chunk of body) await new Promise((resolve) => connection.write(chunk, resolve));
  } finally {
    clearInterval(probes);
  }
  finishUpgraded(connection.removeAllListeners('readable'));
}

/**
 * Sends the rest, then closes. Reads and discards further input, because otherwise the client could lose the end of the
 * answer.
 */
export function finishUpgraded(client: Duplex): void {
  client.resume();
  client.end(() => setTimeout(() => client.destroy(), LINGER_MS).unref());
}
