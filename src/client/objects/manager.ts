import { CA, Control, Logs, Usage, Watch } from '../../api/index.js';
import { backOffMs, Code, isSwarmError, LinkedController, NEVER, sleep, type Clock } from '../../base/index.js';
import { createClient, isErrorOfKind, type CallOptions, type RpcChannel, type RpcClient } from '../../rpc/index.js';
import { ClientError, type ErrorCode } from '../types.js';

/** How long a call waits for its answer, and how long it is repeated without a leader. An election takes seconds. */
const PATIENCE_MS = 30_000;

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
  /** Aborts when the client is closed. */
  readonly signal: AbortSignal;
  readonly onNote: (text: string) => void;
}

/** The manager that a client talks to: its services, the repetition of calls, and the errors that users get. */
export class Manager {
  readonly control: RpcClient<typeof Control>;
  readonly watch: RpcClient<typeof Watch>;
  readonly logs: RpcClient<typeof Logs>;
  readonly usage: RpcClient<typeof Usage>;
  readonly ca: RpcClient<typeof CA>;
  readonly clock: Clock;
  readonly note: (text: string) => void;
  readonly #signal: AbortSignal;

  constructor(channel: RpcChannel, { clock, signal, onNote }: ManagerDeps) {
    this.control = createClient(Control, channel);
    this.watch = createClient(Watch, channel);
    this.logs = createClient(Logs, channel);
    this.usage = createClient(Usage, channel);
    this.ca = createClient(CA, channel);
    this.clock = clock;
    this.note = onNote;
    this.#signal = signal;
  }

  /**
   * Sends a request, and sends it again while no leader answers.
   * @param send learns whether an earlier attempt has failed. That one may have been carried out all the same.
   */
  async ask<T>(send: (call: CallOptions, isRepeated: boolean) => Promise<T>, signal = this.#signal): Promise<T> {
    const endMs = this.clock.monotonicMs() + PATIENCE_MS;
    for (let failures = 0; ; failures++) {
      await this.pause(backOffMs(failures, RETRY_BACK_OFF), signal);
      try {
        return await send({ signal, timeoutMs: PATIENCE_MS }, failures > 0);
      } catch (error) {
        if (!lacksLeader(error) || this.clock.monotonicMs() >= endMs) throw error;
      }
    }
  }

  async pause(ms: number, signal = this.#signal): Promise<void> {
    signal.throwIfAborted();
    if (ms > 0) await sleep(this.clock, ms, signal);
  }

  /** Runs a call of the user. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      throw errorForUser(error, this.#signal);
    }
  }

  /** Runs a stream of the user. Its signal aborts when the user's does, the client is closed, or the loop is left. */
  async *stream<T>(open: (signal: AbortSignal) => AsyncIterable<T>, given: AbortSignal | undefined): AsyncGenerator<T> {
    using life = this.linked(given instanceof AbortSignal ? given : NEVER);
    try {
      yield* open(life.signal);
    } catch (error) {
      throw errorForUser(error, life.signal);
    }
  }

  linked(signal: AbortSignal): LinkedController {
    return new LinkedController(this.#signal, signal);
  }
}

export function lacksLeader(error: unknown): boolean {
  return isSwarmError(error, Code.UNAVAILABLE) || isErrorOfKind(error, 'no-leader', 'redirected');
}

/** Errors that are not the swarm's, such as those of the user's own function, stay as they are. */
function errorForUser(error: unknown, signal: AbortSignal): unknown {
  if (signal.aborted) return signal.reason;
  if (!isSwarmError(error)) return error;
  if (lacksLeader(error)) return new ClientError('unreachable', error.message);
  if (isErrorOfKind(error, 'name-taken')) return new ClientError('exists', error.message);
  return new ClientError(ERROR_CODES[error.code] ?? 'refused', error.message);
}
