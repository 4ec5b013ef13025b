import { readFileSync } from 'node:fs';
import { connect, type ClientHttp2Session, type ClientHttp2Stream, type IncomingHttpHeaders } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { connect as connectTls } from 'node:tls';

import { within } from './wait.js';

const TIMEOUT_MS = 10_000;

/** A client certificate with its key. The server's certificate is not verified. */
export interface ShownCertificate {
  readonly certificatePem: string;
  readonly privateKeyPem: string;
}

export function certificateIn(stateDir: string): ShownCertificate {
  const read = (name: string): string => readFileSync(`${stateDir}/certificates/${name}`, 'utf8');
  // OpenSSL does not accept our PEM headers.
  const privateKeyPem = read('swarm-node.key').replaceAll(/^[\w-]+: .*\n+/gm, '');
  return { certificatePem: read('swarm-node.crt'), privateKeyPem };
}

/** The result of a raw call: gRPC status and message. */
export interface RawOutcome {
  /** -1 if the stream or the connection broke. */
  readonly status: number;
  readonly message: string;
}

/** A gRPC frame with this payload. For bad input, the length can be wrong. */
export function frame(payload: Uint8Array, length = payload.length, flags = 0): Buffer {
  const header = Buffer.alloc(5);
  header.writeUInt8(flags, 0);
  header.writeUInt32BE(length, 1);
  return Buffer.concat([header, payload]);
}

/** An HTTP/2 connection for calls with arbitrary bytes. */
export class RawConnection implements Disposable {
  readonly #session: ClientHttp2Session;

  /** Connects to `host:port` over TLS, or to `unix:///path` without. */
  constructor(addr: string, certificate?: ShownCertificate) {
    const [, socketPath] = /^unix:\/\/(.*)/.exec(addr) ?? [];
    this.#session =
      socketPath === undefined
        ? connect(`https://${addr}`, {
            rejectUnauthorized: false,
            servername: 'swarm-manager',
            ...(certificate === undefined ? {} : { cert: certificate.certificatePem, key: certificate.privateKeyPem }),
          })
        : connect('http://localhost', { createConnection: () => connectTcp(socketPath) });
    // Ignore connection errors here: each call reports its own.
    this.#session.on('error', () => undefined);
  }

  /** Makes a call with this body and waits for its end. */
  call(path: string, body: Uint8Array, headers: Readonly<Record<string, string>> = {}): Promise<RawOutcome> {
    const outcome = new Promise<RawOutcome>((resolve) => {
      const stream = this.#request(path, headers);
      const take = (fields: IncomingHttpHeaders): void => {
        const { 'grpc-status': status, 'grpc-message': message = '' } = fields;
        if (typeof status !== 'string' || typeof message !== 'string') return;
        resolve({ status: Number(status), message: decodeURIComponent(message) });
      };
      stream.on('response', take);
      stream.on('trailers', take);
      stream.on('error', (error) => resolve({ status: -1, message: error.message }));
      stream.on('close', () => resolve({ status: -1, message: 'closed' }));
      stream.resume();
      stream.end(body);
    });
    return within(TIMEOUT_MS, path, outcome);
  }

  #request(path: string, headers: Readonly<Record<string, string>>): ClientHttp2Stream {
    return this.#session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...headers,
    });
  }

  [Symbol.dispose](): void {
    this.#session.destroy();
  }
}

/** Sends bytes over TCP or TLS. Resolves when the server closes the connection, or after `quietMs` without data. */
export function sendBytes(addr: string, bytes: Uint8Array, tls: boolean, quietMs = 500): Promise<void> {
  const [host = '', port = ''] = addr.split(':');
  const socket = tls
    ? connectTls({ host, port: Number(port), rejectUnauthorized: false, ALPNProtocols: ['h2'] })
    : connectTcp({ host, port: Number(port) });
  return new Promise((resolve) => {
    socket.setTimeout(quietMs, () => socket.destroy());
    socket.on('error', () => undefined);
    socket.on('close', () => resolve());
    socket.on(tls ? 'secureConnect' : 'connect', () => socket.write(bytes));
    socket.resume();
  });
}
