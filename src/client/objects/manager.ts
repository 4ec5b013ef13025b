import { CA, Control, Coordination, Logs, StoredLogs, Usage, Watch } from '../../api/index.js';
import { backOffMs, canceled, Code, isSwarmError, LinkedController, NEVER, sleep } from '../../base/index.js';
import type { Clock, Random } from '../../base/index.js';
import { createClient, isErrorOfKind, type CallOptions, type RpcChannel } from '../../rpc/index.js';
import { checkOptions } from '../options.js';
import { ClientError, type ErrorCode } from '../types.js';
import type { SignalOptions } from './calls.js';
import { Writers } from './writers.js';

/** How long a call waits for its answer, and how long it is repeated without a leader. An election takes seconds. */
export const PATIENCE_MS = 30_000;

export const RETRY_BACK_OFF = { factorMs: 100, maxMs: 2_000 };

const ERROR_CODES: Partial<Record<Code, ErrorCode>> = {
  [Code.PERMISSION_DENIED]: 'denied',
  [Code.UNAUTHENTICATED]: 'denied',
  [Code.NOT_FOUND]: 'not-found',
  [Code.ALREADY_EXISTS]: 'exists',
  [Code.DEADLINE_EXCEEDED]: 'timeout',
};

export interface ManagerDeps {
  readonly clock: Clock;
  readonly random: Random;
  /** Aborts when the client is closed. */
  readonly signal: AbortSignal;
  readonly onNote: (text: string) => void;
}

/** What all calls of one client share. */
function linkTo(channel: RpcChannel, { clock, random, signal, onNote }: ManagerDeps) {
  return {
    control: createClient(Control, channel),
    coordination: createClient(Coordination, channel),
    watch: createClient(Watch, channel),
    logs: createClient(Logs, channel),
    storedLogs: createClient(StoredLogs, channel),
    usage: createClient(Usage, channel),
    ca: createClient(CA, channel),
    writers: new Writers(random),
    closed: signal,
    clock,
    random,
    note: onNote,
  };
}

type Link = ReturnType<typeof linkTo>;

/** The lease under which calls are made. */
export interface Fence {
  readonly id: string;
  /** Aborts the signal of the calls if the lease may have expired. After a pause, its timer may not have fired yet. */
  check(): void;
  lose(): void;
}

/** What applies to some of a client's calls. */
interface Scope {
  readonly signal: AbortSignal;
  readonly fence?: Fence | undefined;
  /** The value of the owner's label for the objects that are created. */
  readonly owner?: string | undefined;
}

/** The manager that a client talks to: its services, the repetition of calls, and the errors that users get. */
export class Manager {
  private constructor(
    readonly link: Link,
    readonly scope: Scope,
  ) {}

  static on(channel: RpcChannel, deps: ManagerDeps): Manager {
    return new Manager(linkTo(channel, deps), { signal: deps.signal });
  }

  get control(): Link['control'] {
    return this.link.control;
  }

  get clock(): Clock {
    return this.link.clock;
  }

  get signal(): AbortSignal {
    return this.scope.signal;
  }

  /** The same manager for other calls. A signal replaces the present one. */
  with(scope: Partial<Scope>): Manager {
    return new Manager(this.link, { ...this.scope, ...scope });
  }

  /** Sends a request that does no harm if it arrives twice, and sends it again while no leader answers. */
  async ask<T>(send: (call: CallOptions) => Promise<T>): Promise<T> {
    const endMs = this.clock.monotonicMs() + PATIENCE_MS;
    for (let failures = 0; ; failures++) {
      await this.pause(backOffMs(failures, RETRY_BACK_OFF));
      try {
        return await send({ signal: this.signal, timeoutMs: PATIENCE_MS });
      } catch (error) {
        if (!isUnanswered(error) || this.clock.monotonicMs() >= endMs) throw error;
      }
    }
  }

  async pause(ms: number): Promise<void> {
    if (ms > 0) await sleep(this.clock, ms, this.signal);
    this.throwIfEnded();
  }

  throwIfEnded(): void {
    this.scope.fence?.check();
    this.signal.throwIfAborted();
  }

  /** Runs a call of the user. `work` gets a manager that also follows the user's signal. */
  async run<T>(
    options: SignalOptions | undefined,
    work: (manager: Manager) => Promise<T>,
    checkedAs: Parameters<typeof checkOptions>[0] = 'options',
  ): Promise<T> {
    if (options !== undefined) checkOptions(checkedAs, options);
    using life = options?.signal && new LinkedController(this.signal, options.signal);
    const manager = life === undefined ? this : this.with({ signal: life.signal });
    try {
      return await work(manager);
    } catch (error) {
      throw errorForUser(error, manager.signal);
    }
  }

  /** Runs a stream of the user. Its signal aborts when the user's does, the client is closed, or the loop is left. */
  stream<T>(open: (manager: Manager) => AsyncIterable<T>, given: AbortSignal | undefined): AsyncIterableIterator<T> {
    const left = new AbortController();
    const items = this.#items(open, given instanceof AbortSignal ? given : NEVER, left.signal);
    const iterator: AsyncIterableIterator<T> = {
      [Symbol.asyncIterator]: () => iterator,
      next: () => items.next(),
      // A generator would not return before a waiting `next` has its item.
      return: () => {
        left.abort(canceled('the stream'));
        return items.return();
      },
    };
    return iterator;
  }

  async *#items<T>(open: (manager: Manager) => AsyncIterable<T>, given: AbortSignal, left: AbortSignal) {
    using life = new LinkedController(this.signal, given, left);
    try {
      yield* open(this.with({ signal: life.signal }));
    } catch (error) {
      if (!left.aborted) throw errorForUser(error, life.signal);
    }
  }
}

export function lacksLeader(error: unknown): boolean {
  return isSwarmError(error, Code.UNAVAILABLE) || isErrorOfKind(error, 'no-leader', 'redirected');
}

/** Whether a call has ended without the leader's answer. A manager that stops cancels its calls. */
export function isUnanswered(error: unknown): boolean {
  return lacksLeader(error) || isSwarmError(error, Code.DEADLINE_EXCEEDED) || isSwarmError(error, Code.CANCELED);
}

/** Errors that are not the swarm's, such as those of the user's own function, stay as they are. */
function errorForUser(error: unknown, signal: AbortSignal): unknown {
  if (signal.aborted) return signal.reason;
  if (!isSwarmError(error)) return error;
  if (isErrorOfKind(error, 'name-taken')) return new ClientError('exists', error.message);
  return new ClientError(ERROR_CODES[error.code] ?? (isUnanswered(error) ? 'unreachable' : 'refused'), error.message);
}
