import { Worker } from 'node:worker_threads';

import { Code, errorText, SwarmError } from '../../base/index.js';
import type { LogStore } from '../../features/logs/model/log-store.js';
import { LOGS_PROGRAM } from '../product.js';

export interface ThreadCall {
  readonly id: number;
  readonly method: keyof LogStore;
  readonly given: readonly unknown[];
}

export interface ThreadReply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: string;
}

/** A `LogStore` whose methods are called by name. */
export interface LogCalls {
  call(method: keyof LogStore, given: readonly unknown[]): Promise<unknown>;
  /** Resolves after all earlier calls have ended. */
  close(): Promise<void>;
}

export function callOn(store: LogStore, method: keyof LogStore, given: readonly unknown[]): Promise<unknown> {
  return (store[method] as (...given: readonly unknown[]) => Promise<unknown>)(...given);
}

/** Stored logs in a thread of their own. It starts with the first call, and again after a crash. */
export class LogThread implements LogCalls {
  #worker: Worker | undefined;
  #calls = 0;
  readonly #waiting = new Map<number, (reply: ThreadReply) => void>();

  constructor(private readonly path: string) {}

  async call(method: keyof LogStore, given: readonly unknown[]): Promise<unknown> {
    const id = this.#calls++;
    (this.#worker ??= this.#start()).postMessage({ id, method, given } satisfies ThreadCall, []);
    const { value, error } = await new Promise<ThreadReply>((resolve) => this.#waiting.set(id, resolve));
    this.#waiting.delete(id);
    if (error !== undefined) throw new SwarmError(Code.UNAVAILABLE, error);
    return value;
  }

  async close(): Promise<void> {
    if (this.#worker !== undefined) await this.call('close', []).catch(() => undefined);
    await this.#worker?.terminate();
  }

  #start(): Worker {
    let error = 'the thread for stored logs has ended';
    return new Worker(LOGS_PROGRAM, { workerData: this.path })
      .on('message', (reply: ThreadReply) => this.#waiting.get(reply.id)?.(reply))
      .on('error', (cause) => (error += `: ${errorText(cause)}`))
      .on('exit', () => {
        this.#worker = undefined;
        for (const [id, resolve] of this.#waiting) resolve({ id, error });
      });
  }
}
