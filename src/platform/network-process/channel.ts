import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';

import { Code, errorText, isSwarmError, SwarmError } from '../../base/index.js';

type Methods<T> = { readonly [Name in keyof T]: (...args: never[]) => unknown };

/** One line of JSON: a call, or the answer to the call with this id. Different builds exchange them. */
interface Message {
  readonly id: number;
  readonly method?: string;
  readonly args?: never[];
  readonly result?: unknown;
  readonly error?: { readonly code: SwarmError['code']; readonly message: string };
}

/** Calls in both directions over a unix socket. Once it is closed, all calls reject with Unavailable. */
export class Channel<Remote extends Methods<Remote>> {
  readonly closed: Promise<void>;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;

  constructor(
    private readonly socket: Socket,
    /** The methods that the other side may call. */
    private readonly own: object,
  ) {
    this.closed = new Promise((resolve) => socket.on('close', () => resolve()));
    socket.on('error', () => undefined).on('close', () => this.#waiting.forEach(({ reject }) => reject(gone())));
    createInterface(socket)
      .on('error', () => undefined)
      .on('line', (line) => void this.#take(line).catch(() => socket.destroy()));
  }

  /** Undefined if nobody listens there. */
  static async to<Remote extends Methods<Remote>>(path: string, own: object): Promise<Channel<Remote> | undefined> {
    const socket = connect(path);
    return once(socket, 'connect').then(
      () => new Channel<Remote>(socket, own),
      () => undefined,
    );
  }

  /** Whether the other side has stopped reading. */
  get isCongested(): boolean {
    return this.socket.writableNeedDrain;
  }

  async call<Name extends keyof Remote & string>(
    method: Name,
    ...args: Parameters<Remote[Name]>
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    if (this.socket.destroyed) throw gone();
    const id = ++this.#lastId;
    const answer = Promise.withResolvers<unknown>();
    this.#waiting.set(id, answer);
    this.#send({ id, method, args });
    return (await answer.promise.finally(() => this.#waiting.delete(id))) as Awaited<ReturnType<Remote[Name]>>;
  }

  close(): void {
    this.socket.destroy();
  }

  async #take(line: string): Promise<void> {
    const { id, method, args = [], result, error } = JSON.parse(line) as Message;
    if (method !== undefined) this.#send({ id, ...(await this.#answer(method, args)) });
    else if (error === undefined) this.#waiting.get(id)?.resolve(result);
    else this.#waiting.get(id)?.reject(new SwarmError(error.code, error.message));
  }

  async #answer(name: string, args: never[]): Promise<Pick<Message, 'result' | 'error'>> {
    try {
      const method = (this.own as Methods<Record<string, unknown>>)[name];
      if (method === undefined) throw new SwarmError(Code.UNIMPLEMENTED, `unknown call ${name}`);
      return { result: await method(...args) };
    } catch (error) {
      return { error: { code: isSwarmError(error) ? error.code : Code.INTERNAL, message: errorText(error) } };
    }
  }

  #send(message: Message): void {
    if (this.socket.writable) this.socket.write(`${JSON.stringify(message)}\n`);
  }
}

function gone(): SwarmError {
  return new SwarmError(Code.UNAVAILABLE, 'the connection was closed');
}
