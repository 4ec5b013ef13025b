import { readFileSync } from 'node:fs';
import { Worker } from 'node:worker_threads';

import { Code, errorText, SECOND_MS, SwarmError, type Clock, type Timer } from '../../base/index.js';

/** Set by `scripts/bundle.mjs`; undeclared if the modules run without bundling. */
declare const SWARMKIT_FILE_THREAD: string;

/**
 * How long a thread stays after its last call. A thread takes some MiB, and its start about 35 ms of processor time. It
 * ends before the process returns its free memory to the kernel, which happens after 10 quiet seconds.
 */
const IDLE_MS = 8 * SECOND_MS;

/** The file that a thread works on. */
export interface ThreadFile {
  readonly kind: 'tasks' | 'history' | 'logs';
  readonly path: string;
}

export interface ThreadCall {
  readonly id: number;
  readonly method: string;
  readonly given: readonly unknown[];
}

export interface ThreadReply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: { readonly code: Code; readonly message: string };
}

export interface FileThreadOptions extends ThreadFile {
  /** While this is true, the thread stays without calls, because starting it again and again would cost more. */
  readonly isNeededSoon?: () => boolean;
}

/**
 * Calls the methods of an SQLite file in a thread of its own. Every call of SQLite blocks its thread, for as long as
 * the disk stalls. On the main thread, that would stop heartbeats, elections and all answers.
 *
 * The thread starts with a call, and ends when no more come, so that an idle worker has none. Calls take effect in
 * their order, and reject with a SwarmError.
 */
export class FileThread<File extends { close(): Promise<void> }> {
  #worker: Worker | undefined;
  #calls = 0;
  readonly #waiting = new Map<number, (reply: ThreadReply) => void>();
  #idle: Timer | undefined;
  /** Resolves when the threads that were told to end have ended. */
  #ended: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(
    private readonly options: FileThreadOptions,
    private readonly clock: Clock,
  ) {}

  /** A function that calls this method of the file. The method must be asynchronous. */
  method<Name extends keyof File & string>(name: Name): File[Name] {
    return ((...given: readonly unknown[]) => this.#call(name, given)) as File[Name];
  }

  /** Waits for the calls so far, closes the file, and ends the thread. Later calls are refused. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#idle?.cancel();
    await this.#end();
    await this.#ended;
  }

  async #call(method: string, given: readonly unknown[]): Promise<unknown> {
    if (this.#isClosed) throw new SwarmError(Code.UNAVAILABLE, 'the node is stopping');
    this.#idle?.cancel();
    const { value, error } = await this.#send(method, given);
    if (this.#waiting.size === 0 && !this.#isClosed) this.#endWhenIdle();
    if (error !== undefined) throw new SwarmError(error.code, error.message);
    return value;
  }

  #endWhenIdle(): void {
    this.#idle?.cancel();
    this.#idle = this.clock.setTimer(IDLE_MS, () => {
      if (this.options.isNeededSoon?.() === true) this.#endWhenIdle();
      else void this.#end();
    });
  }

  /** Closes the file, and then ends the thread. If a call has come meanwhile, it opens the file again instead. */
  async #end(): Promise<void> {
    const worker = this.#worker;
    if (worker === undefined) return;
    await this.#send('close', []);
    if (this.#waiting.size > 0 || this.#worker !== worker) return;
    this.#worker = undefined;
    this.#ended = Promise.all([this.#ended, worker.terminate()]).then(() => undefined);
  }

  /** Never rejects. */
  #send(method: string, given: readonly unknown[]): Promise<ThreadReply> {
    const id = this.#calls++;
    return new Promise((resolve) => {
      try {
        this.#worker ??= this.#start();
        this.#worker.postMessage({ id, method, given } satisfies ThreadCall, []);
        this.#waiting.set(id, resolve);
      } catch (cause) {
        resolve({ id, error: this.#failure(errorText(cause)) });
      }
    });
  }

  #start(): Worker {
    const { kind, path } = this.options;
    const worker = new Worker(threadCode(), {
      eval: true,
      workerData: { kind, path } satisfies ThreadFile,
      // A program that embeds a node may have flags that load its own code into every thread, or change how it is read.
      execArgv: ['--no-warnings'],
      env: {},
      stdout: true,
      stderr: true,
    });
    let reason = 'it has ended';
    return worker
      .on('message', (reply: ThreadReply) => this.#answer(reply))
      .on('error', (cause) => (reason = errorText(cause)))
      .on('exit', () => {
        if (this.#worker !== worker) return;
        this.#worker = undefined;
        for (const id of this.#waiting.keys()) this.#answer({ id, error: this.#failure(reason) });
      });
  }

  #answer(reply: ThreadReply): void {
    this.#waiting.get(reply.id)?.(reply);
    this.#waiting.delete(reply.id);
  }

  #failure(reason: string): NonNullable<ThreadReply['error']> {
    return { code: Code.UNAVAILABLE, message: `the thread for ${this.options.path} has failed: ${reason}` };
  }
}

/**
 * The code of `src/cli/swarmd-files.ts` with its imports. A bundle holds it as text, because a thread may start long
 * after an update has replaced the program's files. Modules that run without bundling take it from the last build.
 */
function threadCode(): string {
  if (typeof SWARMKIT_FILE_THREAD !== 'undefined') return SWARMKIT_FILE_THREAD;
  return readFileSync(new URL('../../../dist/swarmd-files.cjs', import.meta.url), 'utf8');
}
