import { scrypt } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { connect as connectTls, createServer as createTlsServer, type TLSSocket } from 'node:tls';
import { promisify } from 'node:util';

import { Code, errorText, orAborted, SECOND_MS, splitHostPort, SwarmError } from '../../base/index.js';
import type { ListenOptions, RpcServer } from '../../rpc/index.js';
import { listenTcp, secureServer, servingRpc } from './listen.js';
import type { ServerDeps } from './server.js';

/** What a caller sends before its handshake with the secret. A node's own TLS begins with 22. */
const KNOCK = 0;

/** Callers that stay silent for this long are disconnected. */
const SILENCE_MS_MAX = 30 * SECOND_MS;

/** OpenSSL ties a pre-shared key to SHA-256. The handshake adds fresh keys, so recorded traffic stays secret. */
const PSK_TLS = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const;
const PSK_IDENTITY = 'swarmkit-ts peers';
const PSK_BYTES = 32;

/** Answers one line of text with another. A rejection closes the connection. */
export type Answerer = (question: string) => Promise<string>;

/** The pre-shared key for a secret. Whoever receives a handshake can test guesses, and scrypt makes each one costly. */
export function preSharedKey(secret: string): Promise<Buffer> {
  return promisify<string, string, number, Buffer>(scrypt)(secret, PSK_IDENTITY, PSK_BYTES);
}

/**
 * One TCP port for a manager and for the questions of processes that know a secret. It stays open while managers start
 * and end, so a process answers before it has a certificate, and no other one can take its address in between.
 */
export class SharedPort implements AsyncDisposable {
  /** Until it is set, questions get no answer. */
  answerer: Answerer | undefined;
  readonly #listener = createServer((socket) => this.#sort(socket));
  readonly #sockets = new Set<Socket>();
  readonly #questions: Server;
  #manager: Server | undefined;

  private constructor(
    private readonly addr: string,
    key: Buffer,
    private readonly deps: ServerDeps,
  ) {
    // It has no certificate, so no handshake succeeds without the key.
    const options = { ...PSK_TLS, pskCallback: () => key, handshakeTimeout: SILENCE_MS_MAX };
    this.#questions = createTlsServer(options, (socket) => void this.#answer(socket));
  }

  /** @throws SwarmError FailedPrecondition when the address is taken. */
  static async open(addr: string, key: Buffer, deps: ServerDeps): Promise<SharedPort> {
    const port = new SharedPort(addr, key, deps);
    await listenTcp(port.#listener, addr);
    port.#listener.on('error', (error) => deps.log.error({ error: error.message }, 'the listener failed'));
    return port;
  }

  /** Takes the place of `RpcNetwork.listen`. */
  serve(options: ListenOptions): RpcServer {
    const server = secureServer(options);
    const rpc = servingRpc(this.addr, server, options, this.deps);
    this.#manager = server;
    return {
      addr: rpc.addr,
      closeConnections: () => rpc.closeConnections(),
      close: () => {
        if (this.#manager === server) this.#manager = undefined;
        return rpc.close();
      },
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#listener.close(), 'close');
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  /** Passes a connection on, by its first byte. */
  #sort(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('close', () => this.#sockets.delete(socket)).on('error', () => socket.destroy());
    socket.setTimeout(SILENCE_MS_MAX, () => socket.destroy());
    socket.once('readable', () => {
      socket.setTimeout(0);
      const first = socket.read() as Buffer | null;
      const isQuestion = first?.[0] === KNOCK;
      const server = isQuestion ? this.#questions : this.#manager;
      if (first === null || server === undefined) return void socket.destroy();
      socket.unshift(isQuestion ? first.subarray(1) : first);
      server.emit('connection', socket);
    });
  }

  async #answer(socket: TLSSocket): Promise<void> {
    socket.on('error', () => socket.destroy()).setTimeout(SILENCE_MS_MAX, () => socket.destroy());
    try {
      const question = await firstLine(socket);
      socket.end(this.answerer === undefined ? '' : `${await this.answerer(question)}\n`);
    } catch (error) {
      this.deps.log.debug({ error: errorText(error) }, "a peer's question got no answer");
      socket.destroy();
    }
  }
}

/**
 * Asks at a {@link SharedPort}. The question is only sent once the other side has proved that it has the key.
 * @throws SwarmError Unauthenticated if what listens there has not, and Unavailable for all else.
 */
export async function askSharedPort(addr: string, key: Buffer, question: string, signal: AbortSignal): Promise<string> {
  const plain = connect(splitHostPort(addr)).on('error', () => undefined);
  try {
    await once(plain, 'connect', { signal });
    plain.write(Uint8Array.of(KNOCK));
    const pskCallback = () => ({ psk: key, identity: PSK_IDENTITY });
    const socket = connectTls({ ...PSK_TLS, socket: plain, pskCallback, rejectUnauthorized: false });
    socket.on('error', () => undefined);
    await once(socket, 'secureConnect', { signal });
    // TLS 1.3 counts a handshake with a pre-shared key as a resumed session. Any other one has used a certificate.
    if (!socket.isSessionReused()) throw withoutKey(addr);
    socket.write(`${question}\n`);
    return await orAborted(firstLine(socket), signal);
  } catch (error) {
    if (error instanceof SwarmError) throw error;
    if ((error as NodeJS.ErrnoException).code?.startsWith('ERR_SSL_') === true) throw withoutKey(addr);
    throw new SwarmError(Code.UNAVAILABLE, errorText(error), { cause: error });
  } finally {
    plain.destroy();
  }
}

function withoutKey(addr: string): SwarmError {
  return new SwarmError(Code.UNAUTHENTICATED, `${addr} has another secret, or is no peer`);
}

function firstLine(socket: TLSSocket): Promise<string> {
  return new Promise((resolve, reject) => {
    createInterface(socket).once('line', resolve).on('error', reject);
    socket.once('close', () => reject(new SwarmError(Code.UNAVAILABLE, 'the connection was closed')));
  });
}
