import { existsSync } from 'node:fs';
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

/** Stored logs in a thread of their own, so that neither a search nor a slow disk delays a heartbeat. */
export function logThread(path: string): LogStore {
  const thread = new LogThread(path);
  return {
    append: (...given) => thread.call('append', given),
    addGap: (...given) => thread.call('addGap', given),
    extent: (...given) => thread.call('extent', given),
    contents: (...given) => thread.call('contents', given),
    scan: (...given) => thread.call('scan', given),
    gaps: (...given) => thread.call('gaps', given),
    removeStack: (...given) => thread.call('removeStack', given),
    // A node that has never run a task needs no thread.
    trim: async (...given) => (existsSync(path) ? thread.call('trim', given) : undefined),
    trimmedMs: async () => (existsSync(path) ? thread.call('trimmedMs', []) : undefined),
    close: () => thread.close(),
  };
}

/** Starts with the first call, and again after a crash. */
class LogThread {
  #worker: Worker | undefined;
  #calls = 0;
  #isClosed = false;
  readonly #waiting = new Map<number, (reply: ThreadReply) => void>();

  constructor(private readonly path: string) {}

  async call<T>(method: keyof LogStore, given: readonly unknown[]): Promise<T> {
    if (this.#isClosed) throw new SwarmError(Code.UNAVAILABLE, 'the node is stopping');
    const id = this.#calls++;
    (this.#worker ??= this.#start()).postMessage({ id, method, given } satisfies ThreadCall, []);
    const { value, error } = await new Promise<ThreadReply>((resolve) => this.#waiting.set(id, resolve));
    this.#waiting.delete(id);
    if (error !== undefined) throw new SwarmError(Code.UNAVAILABLE, error);
    return value as T;
  }

  async close(): Promise<void> {
    const closing = this.#worker && this.call('close', []);
    this.#isClosed = true;
    await closing?.catch(() => undefined);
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
