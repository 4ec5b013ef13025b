import { Code, isSwarmError, orAborted, SwarmError, within, type Clock, type WakeUp } from '../../../base/index.js';
import type { SentPart } from '../../../rpc/index.js';

/** How long a prepared command waits for its client to attach. It is longer than a leader election. */
const ATTACH_MS = 60_000;

/** Enough for a stack trace. */
const ERROR_BYTES_MAX = 32 * 1024;

/**
 * The client of a one-off command. The container starts only after it has attached, so it misses no output, and no
 * command runs that nobody waits for. A command with a terminal ends with its client, as under ssh.
 */
export class OneOffClient {
  readonly #attached = Promise.withResolvers<void>();
  readonly #started = Promise.withResolvers<void>();
  #state: 'awaited' | 'attached' | 'served' | 'gone' = 'awaited';
  #wakeUp: WakeUp | undefined;
  #errors: Uint8Array = new Uint8Array();
  #keeping: Promise<void> | undefined;

  constructor(
    private readonly hasTerminal: boolean,
    private readonly clock: Clock,
  ) {}

  /** Why the running container must stop; undefined if it continues. An agent that has restarted has no client. */
  get loss(): string | undefined {
    const isThere = this.#state === 'attached' || this.#state === 'served';
    return this.hasTerminal && !isThere ? 'the command was stopped, as its terminal is gone' : undefined;
  }

  /** Notifies when {@link loss} may have changed. */
  watch(wakeUp: WakeUp): Disposable {
    this.#wakeUp = wakeUp;
    return { [Symbol.dispose]: () => (this.#wakeUp = undefined) };
  }

  async untilAttached(signal: AbortSignal): Promise<void> {
    try {
      await within(this.clock, ATTACH_MS, signal, () => this.#attached.promise);
    } catch (error) {
      if (signal.aborted || !isSwarmError(error, Code.DEADLINE_EXCEEDED)) throw error;
    }
    if (this.#state !== 'attached')
      throw new SwarmError(Code.ABORTED, 'the command was not started, as its client is gone');
  }

  /** Keeps the end of the error output in memory, for a client that loses its connection. */
  keepErrors(output: AsyncIterable<{ readonly data: Uint8Array }>): void {
    const keep = async (): Promise<void> => {
      for await (const { data } of output)
        this.#errors = Buffer.concat([this.#errors, data]).subarray(-ERROR_BYTES_MAX);
    };
    this.#keeping = keep().catch(() => undefined);
  }

  /** Stands in for the log of a command that has ended. */
  async *lastErrors(signal: AbortSignal): AsyncGenerator<SentPart, void, undefined> {
    yield { case: 'ready', value: {} };
    await orAborted(this.#keeping ?? Promise.resolve(), signal);
    if (this.#errors.length > 0) yield { case: 'errorData', value: this.#errors };
  }

  /** Call it when the container runs, or never will. */
  endWait(): void {
    this.#started.resolve();
  }

  /**
   * Serves an attachment. The first one's `ready` is held back until the container starts, because a terminal cannot be
   * resized before. Later attachments pass unchanged.
   * @param isUnstarted whether the container has yet to run.
   */
  async *serve(
    parts: AsyncIterable<SentPart>,
    isUnstarted: () => Promise<boolean>,
    signal: AbortSignal,
  ): AsyncGenerator<SentPart, void, undefined> {
    if (this.#state !== 'awaited') return yield* parts;
    try {
      for await (const part of parts) {
        if (part.case === 'ready') {
          this.#state = 'attached';
          this.#attached.resolve();
          await orAborted(this.#started.promise, signal);
          // No output will come, and the task tells why.
          if (await isUnstarted()) return yield part;
        }
        if (part.case === 'exitCode') this.#state = 'served';
        yield part;
      }
    } finally {
      if (this.#state === 'attached') this.#state = 'gone';
      this.#wakeUp?.notify();
    }
  }
}
