import { spawn, type ChildProcess } from 'node:child_process';

import { Code, orAborted, refusal, SwarmError } from '../../base/index.js';
import { OWN_NODE } from '../network/tools.js';
import { withUsualPriority } from '../system/priority.js';
import type { CopyCalls, CopyMessage, CopyResponse } from './protocol.js';
import type { RoundNotice } from './rounds/protocol.js';

/** By default, V8 lets the garbage of a scan grow to 100 MB. */
const NODE_FLAGS = ['--max-semi-space-size=4'];

/** The process that copies the files of volumes. It ends when it is disposed, or swarmd ends. */
export class CopyProcess implements Disposable, AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, (response: CopyResponse) => void>();
  readonly #ended: Promise<undefined>;

  constructor(program: string, onNotice?: (notice: RoundNotice) => void) {
    this.#child = withUsualPriority(() =>
      spawn(OWN_NODE, [...NODE_FLAGS, program], {
        cwd: '/',
        env: {},
        stdio: ['pipe', 'pipe', 'ignore', 'ipc'],
        detached: true,
      }),
    );
    this.#child.on('message', (message: CopyMessage) => {
      if ('notice' in message) onNotice?.(message.notice);
      else this.#waiting.get(message.id)?.(message);
    });
    // The answer to the call says why the process has stopped reading.
    this.#child.stdin?.on('error', () => undefined);
    this.#ended = new Promise((resolve) => {
      for (const event of ['error', 'exit']) this.#child.on(event, () => resolve(undefined));
    });
  }

  async call<Method extends keyof CopyCalls>(
    method: Method,
    argument: Parameters<CopyCalls[Method]>[0],
    signal: AbortSignal,
  ): Promise<ReturnType<CopyCalls[Method]>> {
    const id = this.#waiting.size;
    const answered = new Promise<CopyResponse>((resolve) => this.#waiting.set(id, resolve));
    if (this.#child.connected) this.#child.send({ id, method, argument });
    const response = await orAborted(Promise.race([answered, this.#ended]), signal);
    if (response === undefined)
      throw new SwarmError(Code.ABORTED, "the process that copies the files has ended: check the node's free memory");
    if (response.error !== undefined) throw refusal(response.error);
    return response.result as ReturnType<CopyCalls[Method]>;
  }

  /** What the calls write. It ends when one closes it, or the process ends. */
  async *output(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of this.#child.stdout ?? []) yield chunk as Buffer;
  }

  /** Passes data to the call that reads them. If they break off, it only sees their end. */
  async feed(data: AsyncIterable<Uint8Array>): Promise<void> {
    const { stdin } = this.#child;
    try {
      for await (const chunk of data) await new Promise((resolve) => stdin?.write(chunk, resolve));
    } finally {
      stdin?.end();
    }
  }

  /** Waits for the end, so that no write follows. */
  async [Symbol.asyncDispose](): Promise<void> {
    this[Symbol.dispose]();
    await this.#ended;
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL');
  }
}
