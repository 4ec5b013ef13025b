import { GRID_MS, type Clock, type Timer } from '../base/index.js';
import { Turns } from './turns.js';

/** The longest delay that Node's timers support (2^31 - 1 ms). Longer waits are split. */
const TIMER_DELAY_MS_MAX = 2 ** 31 - 1;

/** A timer that was meant for the grid is due this little after it, because its caller read the clock a moment earlier. */
const GRID_TOLERANCE_MS = 2;

/** The timers of one time on the grid. */
interface SharedTimer {
  readonly timer: Timer;
  readonly calls: Set<{ readonly callback: () => void }>;
}

export class SystemClock implements Clock {
  readonly #turns = new Turns();
  readonly #shared = new Map<number, SharedTimer>();

  nowMs(): number {
    return Date.now();
  }

  monotonicMs(): number {
    return performance.now();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    if (!(delayMs > 0)) {
      const turn = this.#turns.ask(callback);
      return {
        cancel: () => {
          turn.call = undefined;
        },
      };
    }
    const dueMs = this.monotonicMs() + delayMs;
    const gridMs = Math.round(dueMs / GRID_MS) * GRID_MS;
    const isOnGrid = Math.abs(dueMs - gridMs) < GRID_TOLERANCE_MS;
    return isOnGrid ? this.#share(gridMs + GRID_TOLERANCE_MS, callback) : new SystemTimer(dueMs, callback);
  }

  /** Node rounds the start and the delay of each timer, so separate timers for one time would wake it several times. */
  #share(dueMs: number, callback: () => void): Timer {
    const shared = this.#shared.get(dueMs) ?? this.#startShared(dueMs);
    const call = { callback };
    shared.calls.add(call);
    return {
      cancel: () => {
        const wasLast = shared.calls.delete(call) && shared.calls.size === 0;
        if (!wasLast) return;
        shared.timer.cancel();
        this.#shared.delete(dueMs);
      },
    };
  }

  #startShared(dueMs: number): SharedTimer {
    const calls: SharedTimer['calls'] = new Set();
    const timer = new SystemTimer(dueMs, () => {
      this.#shared.delete(dueMs);
      for (const call of calls) {
        calls.delete(call);
        call.callback();
      }
    });
    const shared = { timer, calls };
    this.#shared.set(dueMs, shared);
    return shared;
  }
}

/** One pending call. Node may fire a timer up to a millisecond early, which the interface forbids. */
class SystemTimer implements Timer {
  readonly #dueMs: number;
  readonly #callback: () => void;
  #timeout: NodeJS.Timeout;

  constructor(dueMs: number, callback: () => void) {
    this.#dueMs = dueMs;
    this.#callback = callback;
    this.#timeout = this.#arm();
  }

  cancel(): void {
    clearTimeout(this.#timeout);
  }

  #arm(): NodeJS.Timeout {
    const restMs = Math.ceil(this.#dueMs - performance.now());
    return setTimeout(() => this.#fire(), Math.min(Math.max(restMs, 1), TIMER_DELAY_MS_MAX));
  }

  #fire(): void {
    if (performance.now() < this.#dueMs) this.#timeout = this.#arm();
    else this.#callback();
  }
}
