import { spawn, type ChildProcessByStdio } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';

import type { PassReport } from '../../../agent/exec/index.js';
import { Code, orAborted, refusal, SwarmError } from '../../../base/index.js';
import { OWN_NODE } from '../../network/tools.js';
import { withUsualPriority } from '../../system/priority.js';
import { FrameDecoder } from '../../rpc/frames.js';
import { FRAME, FRAME_BYTES_MAX, PASS, type Message, type Role } from './protocol.js';

/** By default, V8 lets the garbage of a scan grow to 100 MB. */
const NODE_FLAGS = ['--max-semi-space-size=4'];

/** The process that reads or writes the files of one volume for a move. It ends when it is disposed, or swarmd ends. */
export class MoveProcess implements AsyncDisposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #ended: Promise<unknown>;
  readonly #output: AsyncGenerator<Uint8Array | PassReport, void, undefined>;

  constructor(
    private readonly options: Readonly<{ program: string; role: Role; volume: string; directory: string }>,
    private readonly signal: AbortSignal,
  ) {
    const args = [...NODE_FLAGS, options.program, options.role, options.directory];
    this.#child = withUsualPriority(() =>
      spawn(OWN_NODE, args, { cwd: '/', env: {}, stdio: ['pipe', 'pipe', 'ignore'] }),
    );
    this.#ended = new Promise((resolve) => this.#child.on('error', resolve).on('exit', resolve));
    // The output says why the process has ended.
    this.#child.stdin.on('error', () => undefined);
    this.#output = this.#read();
  }

  async *sendChanges(isFinal: boolean): AsyncGenerator<Uint8Array | PassReport, void, undefined> {
    this.#child.stdin.write(Buffer.of(isFinal ? PASS.final : PASS.live));
    for (;;) {
      const item = await this.#next();
      if (item === undefined) throw this.#endedEarly();
      yield item;
      if ('digest' in item) return;
    }
  }

  async *receiveChanges(changes: AsyncIterable<Uint8Array>): AsyncGenerator<PassReport, void, undefined> {
    const { stdin } = this.#child;
    const input = { isComplete: false };
    const feed = async (): Promise<void> => {
      for await (const data of changes) await new Promise((resolve) => stdin.write(data, resolve));
      input.isComplete = true;
    };
    void Promise.allSettled([feed()]).then(() => stdin.end());
    for (let item = await this.#next(); item !== undefined; item = await this.#next()) if ('bytes' in item) yield item;
    if (!input.isComplete) throw this.#endedEarly();
  }

  /** Waits for the end, so that no write follows the removal of a partial copy. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    this.#child.stdout.destroy();
    await this.#ended;
  }

  async #next(): Promise<Uint8Array | PassReport | undefined> {
    this.signal.throwIfAborted();
    return (await orAborted(this.#output.next(), this.signal)).value ?? undefined;
  }

  async *#read(): AsyncGenerator<Uint8Array | PassReport, void, undefined> {
    const decoder = new FrameDecoder(FRAME_BYTES_MAX, '');
    for await (const chunk of this.#child.stdout) {
      for (const frame of decoder.push(chunk as Buffer)) {
        const body = frame.subarray(1);
        const item = frame[0] === FRAME.changes ? body : (JSON.parse(Buffer.from(body).toString()) as Message);
        if ('error' in item) throw refusal(`volume ${this.options.volume}: ${item.error}`);
        yield item;
      }
    }
  }

  #endedEarly(): SwarmError {
    const text = `the process that copies volume ${this.options.volume} has ended: check the node's free memory`;
    return new SwarmError(Code.ABORTED, text);
  }
}
