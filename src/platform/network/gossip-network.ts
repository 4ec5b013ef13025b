import { createSocket, type Socket as DatagramSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';

import { aborted, Code, errorText, SwarmError, type Logger } from '../../base/index.js';
import type { GossipReceiver, GossipTransport, PeerAddress } from '../../gossip/index.js';

/** Frame header: one byte for the kind, and four for the length of the rest. */
const HEAD_BYTES = 5;
/** The largest state that members accept. Source: memberlist. */
const FRAME_BYTES_MAX = 20 * 1024 * 1024;
/** Maximum number of parallel connections. Source: memberlist. */
const CONNECTIONS_MAX = 128;
/** Timeout for idle connections, in milliseconds. Source: memberlist. */
const SILENCE_MAX_MS = 10_000;

/** Carries the gossip over UDP and TCP, on one port of all addresses of this machine. */
export class GossipNetwork implements GossipTransport {
  #datagrams: DatagramSocket | undefined;

  constructor(
    private readonly port: number,
    /** IP version of the members' addresses. */
    private readonly version: 4 | 6,
    private readonly log: Logger,
  ) {}

  send({ host, port }: PeerAddress, datagram: Uint8Array): void {
    // Errors are ignored, because the missing answer reveals an unreachable address.
    this.#datagrams?.send(datagram, port, host, () => undefined);
  }

  async exchange(to: PeerAddress, frame: Uint8Array, wantsReply: boolean, signal: AbortSignal): Promise<Uint8Array> {
    const socket = connect({ host: to.host, port: to.port, signal });
    socket.setTimeout(SILENCE_MAX_MS, () => socket.destroy(new Error('no answer')));
    try {
      await once(socket, 'connect');
      const reply = wantsReply ? readFrame(socket) : once(socket, 'close').then(() => frame);
      socket.write(frame);
      if (!wantsReply) socket.end();
      return await reply;
    } catch (error) {
      signal.throwIfAborted();
      throw new SwarmError(Code.UNAVAILABLE, `${to.host}:${to.port}: ${errorText(error)}`, { cause: error });
    } finally {
      socket.destroy();
    }
  }

  async serve(receiver: GossipReceiver, signal: AbortSignal): Promise<void> {
    const sockets = new Set<Socket>();
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      sockets.add(socket);
      socket.on('error', () => undefined).on('close', () => sockets.delete(socket));
      socket.setTimeout(SILENCE_MAX_MS, () => socket.destroy());
      void this.#answer(socket, receiver);
    });
    server.maxConnections = CONNECTIONS_MAX;
    const datagrams = createSocket(`udp${this.version}`);
    datagrams.on('error', () => undefined);
    datagrams.on('message', (datagram, { address: host, port }) => receiver.onDatagram(datagram, { host, port }));
    const host = this.version === 4 ? '0.0.0.0' : '::';
    try {
      server.listen({ host, port: this.port });
      await once(server, 'listening');
      datagrams.bind({ address: host, port: this.port });
      await once(datagrams, 'listening');
      this.#datagrams = datagrams;
      await aborted(signal);
    } finally {
      this.#datagrams = undefined;
      datagrams.close();
      for (const socket of sockets) socket.destroy();
      if (server.listening) await new Promise((resolve) => server.close(resolve));
    }
  }

  async #answer(socket: Socket, receiver: GossipReceiver): Promise<void> {
    try {
      const reply = await receiver.onFrame(await readFrame(socket));
      if (reply === undefined) socket.end();
      else socket.end(reply);
    } catch (error) {
      this.log.debug({ addr: socket.remoteAddress, error: errorText(error) }, 'a connection of the gossip was refused');
      socket.destroy();
    }
  }
}

/** Rejects when the connection ends too early. */
function readFrame(socket: Socket): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const pieces: Buffer[] = [];
    let length = 0;
    let wanted = HEAD_BYTES;
    socket.on('data', (piece) => {
      pieces.push(piece);
      length += piece.length;
      if (length < wanted) return;
      const frame = Buffer.concat(pieces, length);
      pieces.splice(0, pieces.length, frame);
      wanted = HEAD_BYTES + frame.readUInt32BE(1);
      if (wanted > FRAME_BYTES_MAX) reject(new Error(`a frame of ${wanted} bytes`));
      else if (length >= wanted) resolve(frame.subarray(0, wanted));
    });
    socket.once('error', reject);
    socket.once('close', () => reject(new Error('the connection was closed')));
  });
}
