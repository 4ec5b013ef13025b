import type { Task, TaskExec } from '../../api/index.js';
import type { Random } from '../../base/index.js';
import type { Tunnel } from '../../rpc/index.js';
import { ApiError } from '../http/index.js';

/** Beyond either limit, the oldest exec without an open stream is forgotten. */
const EXECS_MAX = 1_024;
const REQUEST_BYTES_MAX = 32 * 2 ** 20;

/** A command for a task, from its creation until it is forgotten. */
export interface RemoteExec {
  readonly task: Task;
  readonly request: TaskExec;
  readonly requestBytes: number;
  readonly streams: Streams;
  state:
    | { readonly kind: 'created' | 'starting' }
    | { readonly kind: 'open'; readonly tunnel: Tunnel }
    | { readonly kind: 'detached'; readonly idOnNode: string }
    | { readonly kind: 'ended'; readonly exitCode: number };
}

/** Which output a client wants. */
export interface Streams {
  readonly stdout: boolean;
  readonly stderr: boolean;
}

/** The exec ids that this manager has given out. Clients create, start and inspect in separate requests. */
export class RemoteExecs {
  readonly #execs = new Map<string, RemoteExec>();
  #bytes = 0;

  constructor(private readonly random: Random) {}

  get(id: string): RemoteExec | undefined {
    return this.#execs.get(id);
  }

  /** Returns the new id. */
  add(exec: RemoteExec): string {
    const isFull = (): boolean => this.#execs.size >= EXECS_MAX || this.#bytes + exec.requestBytes > REQUEST_BYTES_MAX;
    for (const [id, { state, requestBytes }] of this.#execs) {
      if (!isFull()) break;
      if (state.kind === 'open' || state.kind === 'starting') continue;
      this.#execs.delete(id);
      this.#bytes -= requestBytes;
    }
    if (isFull())
      throw new ApiError('unavailable', 'too many commands run through this manager: end one, or use another');
    const id = Buffer.from(this.random.bytes(32)).toString('hex');
    this.#execs.set(id, exec);
    this.#bytes += exec.requestBytes;
    return id;
  }

  /** Makes an exec the newest, so that its client can still ask for the exit code. */
  renew(id: string): void {
    const exec = this.#execs.get(id);
    if (this.#execs.delete(id) && exec !== undefined) this.#execs.set(id, exec);
  }
}
