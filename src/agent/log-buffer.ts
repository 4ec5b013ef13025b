import type { LogMessage } from '../api/index.js';
import { WakeUp, orAborted } from '../base/index.js';

/** Messages in the buffer before writers must wait. */
const MESSAGES_MAX = 1024;
/** Maximum bytes of output in one published message. */
const BYTES_MAX = 262_144;

/** A bounded buffer between the tasks that write log lines and the stream that publishes them. */
export class LogBuffer {
  #messages: LogMessage[] = [];
  #ended = false;
  #capacityWaiters: (() => void)[] = [];
  readonly #wakeUp = new WakeUp();

  /** Adds a line; waits while the buffer is full. */
  async push(message: LogMessage, signal: AbortSignal): Promise<void> {
    while (this.#messages.length >= MESSAGES_MAX) {
      await orAborted(new Promise<void>((resolve) => this.#capacityWaiters.push(resolve)), signal);
    }
    signal.throwIfAborted();
    this.#messages.push(message);
    this.#wakeUp.notify();
  }

  /** Call when no more lines will come. */
  end(): void {
    this.#ended = true;
    this.#wakeUp.notify();
  }

  /** The waiting lines, up to the size of one message. Undefined at the end. */
  async take(signal: AbortSignal): Promise<LogMessage[] | undefined> {
    while (this.#messages.length === 0) {
      if (this.#ended) return undefined;
      await this.#wakeUp.wait(signal);
    }
    const batch = this.#messages.splice(0, this.#fitting());
    const waiters = this.#capacityWaiters;
    this.#capacityWaiters = [];
    for (const resolve of waiters) resolve();
    return batch;
  }

  #fitting(): number {
    let bytes = 0;
    const end = this.#messages.findIndex((message, at) => {
      bytes += message.data.length;
      return at > 0 && bytes > BYTES_MAX;
    });
    return end === -1 ? this.#messages.length : end;
  }
}
