import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

const HEAD_END = '\r\n\r\n';

/**
 * Creates configs one after the other over a single connection. Node's own client would need about as much processor
 * time as the manager, on the same processors. This client only checks the status and length of a response.
 */
export class ConfigWriter implements Disposable {
  readonly #socket: Socket;
  #answer = '';
  #answered = Promise.withResolvers<void>();

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.setEncoding('latin1');
    socket.on('data', (text: string) => {
      this.#answer += text;
      if (isWhole(this.#answer)) this.#answered.resolve();
    });
    socket.on('close', () => this.#answered.reject(new Error('the manager closed the connection')));
    this.#answered.promise.catch(() => undefined);
  }

  static async connect(socketPath: string): Promise<ConfigWriter> {
    const socket = connect(socketPath);
    await once(socket, 'connect');
    return new ConfigWriter(socket);
  }

  /** @param data base64 text. */
  async write(name: string, data: string): Promise<void> {
    const body = `{"Name":"${name}","Data":"${data}"}`;
    this.#socket.write(
      `POST /configs/create HTTP/1.1\r\nHost: docker\r\nContent-Type: application/json\r\nContent-Length: ${body.length}${HEAD_END}${body}`,
    );
    await this.#answered.promise;
    if (!this.#answer.startsWith('HTTP/1.1 201 ')) throw new Error(this.#answer);
    this.#answer = '';
    this.#answered = Promise.withResolvers();
    this.#answered.promise.catch(() => undefined);
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}

function isWhole(answer: string): boolean {
  const headEnd = answer.indexOf(HEAD_END);
  if (headEnd < 0) return false;
  const length = /\r\ncontent-length: (\d+)/i.exec(answer)?.[1];
  if (length === undefined) throw new Error(`an answer without a length: ${answer}`);
  return answer.length >= headEnd + HEAD_END.length + Number(length);
}
