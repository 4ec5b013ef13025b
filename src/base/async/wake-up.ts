import type { Clock, Timer } from '../clock.js';
import { offAbort, onAbort } from './cancellation.js';

/**
 * A level-triggered notification: several `notify` calls between two `wait`s count as one, and a notification before
 * the wait is not lost.
 */
export class WakeUp {
  #notified = false;
  #waiter: (() => void) | undefined;

  notify(): void {
    const waiter = this.#waiter;
    this.#waiter = undefined;
    this.#notified = true;
    waiter?.();
  }

  /** Resolves at the next notification; one waiter at a time. */
  wait(signal: AbortSignal): Promise<void> {
    return this.#wait(signal, undefined);
  }

  /** As {@link wait}, but also resolves at `wakeAtMs` on the clock's `monotonicMs` scale (undefined = never). */
  waitUntil(clock: Clock, wakeAtMs: number | undefined, signal: AbortSignal): Promise<void> {
    if (wakeAtMs === undefined || this.#notified || signal.aborted) return this.#wait(signal, undefined);
    const timer = clock.setTimer(Math.max(0, wakeAtMs - clock.monotonicMs()), () => this.notify());
    return this.#wait(signal, timer);
  }

  /** Not an async function: nearly every change passes through several waits, and each promise counts. */
  #wait(signal: AbortSignal, timer: Timer | undefined): Promise<void> {
    if (signal.aborted) return Promise.reject(signal.reason as Error);
    if (this.#notified) {
      this.#notified = false;
      return Promise.resolve();
    }
    return new Promise<void>((resolve, reject) => {
      const giveUp = (): void => {
        timer?.cancel();
        reject(signal.reason as Error);
      };
      onAbort(signal, giveUp);
      this.#waiter = () => {
        offAbort(signal, giveUp);
        timer?.cancel();
        resolve();
      };
    }).then(this.#woken);
  }

  /** Notifications until the waiter continues belong to the same wait. */
  readonly #woken = (): void => {
    this.#notified = false;
  };
}
