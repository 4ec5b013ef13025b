import type { Clock, Timer } from '../base/index.js';

/** Default start of virtual time: 2020-01-01T00:00:00Z. */
const START_MS = 1_577_836_800_000;

/**
 * Ticks per millisecond. Multiples of a tick are exact both since the start and since the Unix epoch, so conversions
 * lose nothing. Timers are rounded up to the next tick.
 */
const TICKS_PER_MS = 1_024;

/** Rounds of the process.nextTick queue in one call of `settle`. Each also runs all promise callbacks. */
const SETTLE_TURNS = 2;

/** Maximum number of timers at one instant. More mean that time is stuck. */
const TIMERS_PER_INSTANT_MAX = 1_000_000;

interface PendingTimer {
  readonly dueMs: number;
  readonly sequence: number;
  readonly callback: () => void;
  /**
   * Runs the timer even without an advance. Cleared with the timer, as a long simulation may never let the event loop
   * run.
   */
  immediate?: NodeJS.Immediate;
}

/**
 * Virtual time, which only moves when a test advances it. Timers run in the order of their due times, then of their
 * creation. After each timer, all promise callbacks run.
 *
 * A timer with delay 0 means "as soon as the event loop is free". It runs even without an advance, after the current
 * round of the event loop.
 */
export class SimClock implements Clock {
  readonly #startMs: number;
  #elapsedMs = 0;
  #jumpedMs = 0;
  #sequence = 0;
  /** The next one is last, so that most changes move few others. */
  #timers: PendingTimer[] = [];

  constructor(startMs: number = START_MS) {
    this.#startMs = startMs;
  }

  nowMs(): number {
    return this.#startMs + this.#jumpedMs + this.#elapsedMs;
  }

  monotonicMs(): number {
    return this.#elapsedMs;
  }

  /**
   * Changes the wall clock by whole milliseconds, forwards or backwards. Timers and the monotonic time are not
   * affected.
   */
  jump(byMs: number): void {
    this.#jumpedMs += byMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const ticks = Math.ceil(Math.max(0, delayMs) * TICKS_PER_MS);
    const dueMs = this.#elapsedMs + ticks / TICKS_PER_MS;
    const timer: PendingTimer = { dueMs, sequence: this.#sequence++, callback };
    this.#insert(timer);
    if (!(delayMs > 0)) timer.immediate = setImmediate(() => this.#runIfPending(timer));
    return { cancel: () => this.#remove(timer) };
  }

  get pendingTimers(): number {
    return this.#timers.length;
  }

  /** Advances the time by `ms`, and runs all timers that are due by then. */
  async advance(ms: number): Promise<void> {
    const targetMs = this.#elapsedMs + ms;
    await this.settle();
    while (await this.#runNext(targetMs)) await this.settle();
    this.#elapsedMs = targetMs;
  }

  /**
   * Advances from timer to timer until the condition holds.
   * @throws Error if it does not hold within `limitMs` of virtual time.
   */
  async runUntil(condition: () => boolean, limitMs: number): Promise<void> {
    const targetMs = this.#elapsedMs + limitMs;
    await this.settle();
    while (!condition()) {
      if (!(await this.#runNext(targetMs))) {
        this.#elapsedMs = targetMs;
        throw new Error(`the condition did not hold within ${limitMs} ms of virtual time`);
      }
      await this.settle();
    }
  }

  /**
   * Runs promise callbacks until none is left, without advancing the time. One round runs promise chains of any length;
   * more rounds are for code that uses process.nextTick.
   */
  async settle(): Promise<void> {
    for (let turn = 0; turn < SETTLE_TURNS; turn++) {
      await Promise.resolve();
      await new Promise<void>((resolve) => process.nextTick(resolve));
    }
  }

  #instantMs = -1;
  #timersThisInstant = 0;

  async #runNext(targetMs: number): Promise<boolean> {
    const timer = this.#timers.at(-1);
    if (timer === undefined || timer.dueMs > targetMs) return false;
    this.#elapsedMs = Math.max(this.#elapsedMs, timer.dueMs);
    this.#countInstant();
    this.#remove(timer);
    timer.callback();
    return true;
  }

  #countInstant(): void {
    if (this.#instantMs !== this.#elapsedMs) {
      this.#instantMs = this.#elapsedMs;
      this.#timersThisInstant = 0;
    }
    this.#timersThisInstant++;
    if (this.#timersThisInstant > TIMERS_PER_INSTANT_MAX)
      throw new Error('virtual time is stuck: timers re-arm themselves with delay 0');
  }

  #runIfPending(timer: PendingTimer): void {
    if (this.#remove(timer)) timer.callback();
  }

  #remove(timer: PendingTimer): boolean {
    const at = this.#position(timer);
    if (this.#timers[at] !== timer) return false;
    this.#timers.splice(at, 1);
    clearImmediate(timer.immediate);
    return true;
  }

  #insert(timer: PendingTimer): void {
    this.#timers.splice(this.#position(timer), 0, timer);
  }

  /** The timer's position in the sorted list, or the position to insert it. */
  #position(timer: PendingTimer): number {
    let low = 0;
    let high = this.#timers.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = this.#timers[middle];
      if (other !== undefined && isBefore(timer, other)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function isBefore(a: PendingTimer, b: PendingTimer): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.sequence < b.sequence);
}
