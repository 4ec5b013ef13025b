import type { Socket } from 'node:net';

/** A connection to an engine after an upgrade, or to a container's port. Each direction ends on its own. */
export class RawStream implements Disposable {
  readonly #socket: Socket;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('error', () => undefined);
    // A command may end without reading its input. A failed write would destroy the socket, and the unread output.
    const write = socket._write.bind(socket);
    socket._write = (chunk, encoding, done) => write(chunk, encoding, () => done());
  }

  /** One write at a time. */
  write(data: Uint8Array): Promise<void> {
    if (!this.#socket.writable) return Promise.resolve();
    return new Promise((resolve) => this.#socket.write(data, () => resolve()));
  }

  endInput(): void {
    this.#socket.end();
  }

  async *output(): AsyncGenerator<Buffer, void, undefined> {
    try {
      yield* this.#socket;
    } catch (error) {
      // The engine resets a connection whose input it has not read to the end.
      if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') throw error;
      while (this.#socket.readableLength > 0) yield this.#socket.read() as Buffer;
    }
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}
