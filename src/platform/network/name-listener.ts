import type { Socket } from 'node:net';

import type { MachineListener, Question } from '../../overlay/index.js';
import { DnsForwarder } from './dns-forwarder.js';
import { onMessage, withLength } from './name-clients.js';
import type { NameSockets } from './name-sockets.js';

/** The engine's resolver asks up to three servers, for 4 s each. Source: Docker Engine. */
const ANSWER_TIMEOUT_MS = 13_000;
const CONNECTIONS_MAX = 1_024;
/** Space for some thousand datagrams in the sockets that all containers share. The kernel may grant less. */
const BUFFER_BYTES = 1024 * 1024;

/** Passes the queries that arrive at a name server's sockets on, and sends the answers. */
export class NameListener {
  readonly forwarder: DnsForwarder;
  readonly #connections = new Set<Socket>();
  #isOpen = true;

  constructor(
    private readonly sockets: NameSockets,
    private readonly at: Pick<Question, 'network' | 'server'>,
    private readonly onQuestion: MachineListener['onQuestion'],
  ) {
    const { questions, excess, connections, forwarder } = sockets;
    this.forwarder = new DnsForwarder(forwarder, ANSWER_TIMEOUT_MS);
    for (const socket of [questions, forwarder]) socket.setRecvBufferSize(BUFFER_BYTES);
    for (const socket of [questions, excess]) {
      socket.on('error', () => undefined);
      socket.on('message', (message, { address, port }) => {
        // Node.js throws when it is told to send to port 0.
        if (port !== 0) this.#ask(address, 'udp', message, (answer) => socket.send(answer, port, address));
      });
    }
    for (const [message, from] of sockets.received) excess.emit('message', message, from);
    connections.maxConnections = CONNECTIONS_MAX;
    connections.on('error', () => undefined);
    connections.on('connection', (socket) => this.#serve(socket));
    for (const socket of sockets.accepted) this.#serve(socket);
  }

  close(): void {
    this.#isOpen = false;
    this.sockets.questions.close();
    this.sockets.excess.close();
    this.sockets.connections.close();
    this.forwarder.close();
    for (const socket of this.#connections) socket.destroy();
  }

  #serve(socket: Socket): void {
    this.#connections.add(socket);
    socket.on('error', () => undefined).on('close', () => this.#connections.delete(socket));
    socket.setTimeout(ANSWER_TIMEOUT_MS, () => socket.destroy());
    onMessage(socket, (message) =>
      this.#ask(socket.remoteAddress ?? '', 'tcp', message, (answer) => {
        if (socket.writable) socket.write(withLength(answer));
      }),
    );
  }

  #ask(asker: string, way: Question['way'], message: Buffer, send: (answer: Buffer) => void): void {
    const take = (answer: Buffer | undefined): void => {
      if (answer !== undefined && this.#isOpen) send(answer);
    };
    const { network, server } = this.at;
    const answer = this.onQuestion({ network, server, asker, way, message });
    if (answer instanceof Promise) void answer.then(take);
    else take(answer);
  }
}
