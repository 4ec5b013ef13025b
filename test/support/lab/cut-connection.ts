import { connect } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';

import { frame } from './raw-call.js';
import { TIMEOUT_MS } from '../runner/time-limits.js';

/** What an ordinary client does on one connection. */
export interface Exchange {
  /** A port on loopback, or the path of a socket. */
  readonly to: number | string;
  readonly tls?: ConnectionOptions;
  /** Each part after the first is sent when the server has answered. */
  readonly parts: readonly (Buffer | string)[];
  /** The exchange is complete when the server has sent this. */
  readonly answer: string;
}

/** Disconnects after this many bytes, counted in both directions and below TLS. */
export function exchange(
  { to, tls, parts, answer }: Exchange,
  bytesMax = Infinity,
): Promise<{ readonly bytes: number; readonly received: string }> {
  const socket = typeof to === 'string' ? connect(to) : connect({ host: '127.0.0.1', port: to, noDelay: true });
  let [bytes, received] = [0, ''];
  const cut = () => (typeof to === 'number' && bytesMax % 2 === 0 ? socket.resetAndDestroy() : socket.destroy());
  const cutUnlessClosed = () => socket.destroyed || cut();
  const wire = new Duplex({
    read: () => undefined,
    write(chunk: Buffer, _encoding, done) {
      const part = chunk.subarray(0, Math.max(0, bytesMax - bytes));
      bytes += part.length;
      socket.write(part, () => (bytes >= bytesMax ? cutUnlessClosed() : done()));
    },
  });
  socket.on('data', (chunk) => ((bytes += chunk.length) >= bytesMax ? cutUnlessClosed() : wire.push(chunk)));
  const client = tls === undefined ? wire : connectTls({ ...tls, socket: wire });
  for (const stream of [socket, client]) stream.on('error', () => socket.destroy());
  const [first = '', ...rest] = parts;
  client.write(first);
  client.on('data', (chunk: Buffer) => {
    received += chunk.toString('latin1');
    if (rest.length > 0) client.write(rest.shift() ?? '');
    else if (received.includes(answer)) socket.destroy();
  });
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      const state = JSON.stringify({ bytes, bytesMax, socket: socket.readyState, received });
      reject(new Error(`the connection to ${to} has stalled: ${state}`));
      socket.destroy();
    }, TIMEOUT_MS);
    socket.once('close', () => {
      clearTimeout(timer);
      client.destroy();
      resolve({ bytes, received });
    });
  });
}

/** All that a client sends for one gRPC call. Source: RFC 9113, and RFC 7541 for literal headers. */
export function grpcCall(path: string, request: Uint8Array = new Uint8Array(), staysOpen = false): Buffer {
  const headers = {
    ':method': 'POST',
    ':scheme': 'http',
    ':authority': 'localhost',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
  };
  const literal = (text: string) => [text.length, ...Buffer.from(text)];
  const block = Object.entries(headers).flatMap((pair) => [0, ...pair.flatMap(literal)]);
  const [data, head, settings, endStream, endHeaders] = [0, 1, 4, 1, 4];
  return Buffer.concat([
    Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
    http2Frame(settings, 0, 0, []),
    http2Frame(head, endHeaders, 1, block),
    http2Frame(data, staysOpen ? 0 : endStream, 1, [...frame(request)]),
  ]);
}

function http2Frame(type: number, flags: number, stream: number, payload: readonly number[]): Buffer {
  return Buffer.from([0, payload.length >> 8, payload.length & 255, type, flags, 0, 0, 0, stream, ...payload]);
}
