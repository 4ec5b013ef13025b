import { createSocket, type Socket as DatagramSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';

import { aborted, Code, concatBytes, errorText, MINUTE_MS, SwarmError, type Logger } from '../../base/index.js';
import type { GossipReceiver, GossipTransport, KeepAliveEnd, PeerAddress } from '../../gossip/index.js';
import { SystemClock } from '../clock.js';
import { KeepAlivePairs } from './keep-alive-pairs.js';

/** Frame header: one byte for the kind, and four for the length of the rest. */
const HEAD_BYTES = 5;
/** The largest state that members accept. Source: memberlist. */
const FRAME_BYTES_MAX = 20 * 1024 * 1024;
/** Maximum number of parallel connections. Source: memberlist. */
const CONNECTIONS_MAX = 128;
/** Timeout for idle connections, in milliseconds. Source: memberlist. */
const SILENCE_MAX_MS = 10_000;
/** Kind of a frame that wraps another, and asks to hold the connection open after the reply. memberlist does not use it. */
const HOLD = 0xf0;
/** Maximum number of held connections. Two members watch this one, each with two. */
const HELD_MAX = 16;

/** Carries the gossip over UDP and TCP, on one port of all addresses of this machine. */
export class GossipNetwork implements GossipTransport {
  #datagrams: DatagramSocket | undefined;
  readonly #pairs = KeepAlivePairs.load(new SystemClock());
  /** Connections on which other members send keep-alives, the oldest first. */
  readonly #held = new Set<Socket>();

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

  async keepAlive(
    to: PeerAddress,
    frame: Uint8Array,
    onStarted: () => void,
    signal: AbortSignal,
  ): Promise<KeepAliveEnd> {
    const head = Buffer.alloc(HEAD_BYTES);
    head.writeUInt8(HOLD);
    head.writeUInt32BE(frame.length, 1);
    const open = async (inner: AbortSignal): Promise<Socket> => {
      const socket = connect({ host: to.host, port: to.port, signal: inner });
      socket.setTimeout(SILENCE_MAX_MS, () => socket.destroy());
      socket.write(concatBytes([head, frame]));
      await readFrame(socket);
      return expectNothing(socket);
    };
    return (await this.#pairs?.run(open, onStarted, signal)) ?? 'closed';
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
      const frame = await readFrame(socket);
      const asksToHold = frame[0] === HOLD;
      // Only a frame that is sealed with the cluster's key gets a reply.
      const reply = await receiver.onFrame(asksToHold ? frame.subarray(HEAD_BYTES) : frame);
      if (reply === undefined) socket.end();
      else if (asksToHold) this.#hold(socket, reply);
      else socket.end(reply);
    } catch (error) {
      this.log.debug({ addr: socket.remoteAddress, error: errorText(error) }, 'a connection of the gossip was refused');
      socket.destroy();
    }
  }

  /** The oldest connection makes room, so that replayed frames cannot use up the connections. Its owner pings instead. */
  #hold(socket: Socket, reply: Uint8Array): void {
    if (socket.destroyed) return;
    this.#held.add(socket);
    socket.on('close', () => this.#held.delete(socket));
    for (const oldest of [...this.#held].slice(0, -HELD_MAX)) oldest.destroy();
    // These keep-alives end the connection if the other host has died.
    expectNothing(socket).setKeepAlive(true, MINUTE_MS).write(reply);
  }
}

/** Lets a connection be idle for any time, and closes it as soon as the other side sends data or ends. */
function expectNothing(socket: Socket): Socket {
  const close = (): void => void socket.destroy();
  return socket.setTimeout(0).on('data', close).on('end', close);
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
