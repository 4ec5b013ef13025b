import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';

/** A TCP relay to one port that delays what passes, and can go silent or break. It needs no netem in the kernel. */
export class SlowLink implements Disposable {
  /** Drops all data, as a firewall would. */
  isSilent = false;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor(target: { readonly host: string; readonly port: number }, roundTripMs: number) {
    const options = { allowHalfOpen: true, noDelay: true };
    this.#server = createServer(options, (client) => {
      this.#keep(client);
      // The handshake of TCP takes a round trip.
      setTimeout(() => {
        const server = this.#keep(connect({ ...target, ...options }));
        this.#pass(client, server, roundTripMs / 2);
        this.#pass(server, client, roundTripMs / 2);
      }, roundTripMs);
    });
  }

  static async open(own: string, target: { readonly host: string; readonly port: number }, roundTripMs = 0) {
    const link = new SlowLink(target, roundTripMs);
    await once(link.#server.listen(0, own), 'listening');
    return link;
  }

  /** `HOST:PORT` of its near end. */
  get address(): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `${address}:${port}`;
  }

  /** Breaks the connections that are open. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.cut();
  }

  #keep(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));
  }

  #pass(from: Socket, to: Socket, delayMs: number): void {
    const later = (act: () => void): void => void (this.isSilent || setTimeout(act, delayMs));
    from.on('data', (data) => later(() => to.write(data)));
    from.on('end', () => later(() => to.end()));
    from.on('close', () => later(() => to.destroySoon()));
  }
}
