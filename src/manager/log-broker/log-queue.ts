import type { LogMessage } from '../../api/index.js';
import { WakeUp, orAborted } from '../../base/index.js';

/** Limits of what may wait for one reader. */
export interface QueueLimits {
  readonly messagesMax: number;
  readonly bytesMax: number;
}

/**
 * Log messages that wait for one reader. A full queue makes its publishers wait instead of dropping lines. A waiting
 * publisher holds only its current messages.
 */
export class LogQueue {
  readonly #limits: QueueLimits;
  readonly #wakeUp = new WakeUp();
  #messages: LogMessage[] = [];
  #bytes = 0;
  #capacity = Promise.withResolvers<void>();
  #closed = false;

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  get empty(): boolean {
    return this.#messages.length === 0;
  }

  /** Whether the reader is gone. */
  get closed(): boolean {
    return this.#closed;
  }

  /**
   * Adds messages in order, once the queue is not full. A queue that is not full accepts any number of them.
   * @returns false when the reader is gone
   */
  async put(messages: readonly LogMessage[], signal: AbortSignal): Promise<boolean> {
    while (this.#full && !this.#closed) await orAborted(this.#capacity.promise, signal);
    if (this.#closed) return false;
    for (const message of messages) {
      this.#messages.push(message);
      this.#bytes += message.data.length;
    }
    this.#wakeUp.notify();
    return true;
  }

  /** Makes a waiting {@link take} return. */
  notify(): void {
    this.#wakeUp.notify();
  }

  /** Takes all waiting messages. There may be none after {@link notify}. */
  async take(signal: AbortSignal): Promise<LogMessage[]> {
    if (this.empty) await this.#wakeUp.wait(signal);
    signal.throwIfAborted();
    const messages = this.#messages;
    this.#messages = [];
    this.#bytes = 0;
    this.#admitPublishers();
    return messages;
  }

  /** Call this when the reader is gone. Drops the waiting messages; publishers stop waiting. */
  close(): void {
    this.#closed = true;
    this.#messages = [];
    this.#admitPublishers();
  }

  get #full(): boolean {
    return this.#messages.length >= this.#limits.messagesMax || this.#bytes >= this.#limits.bytesMax;
  }

  #admitPublishers(): void {
    const capacity = this.#capacity;
    this.#capacity = Promise.withResolvers<void>();
    capacity.resolve();
  }
}
