/**
 * Time in each round of the event loop for new calls, and the same again for delayed ones. The rest is for the network
 * and timers.
 */
const BUDGET_MS = 2;

/** Maximum number of calls per round. It is enough for short calls, and only a few of them may have to wait again. */
const CALLS_PER_ROUND = 64;

/** Number of finished calls that the list may keep before it is shortened. */
const MADE_MAX = 1024;

/** A waiting call; `call` is undefined once it has been cancelled. */
export interface Turn {
  call: (() => void) | undefined;
}

/** Waiting calls in order, after those already made. */
class Queue {
  #turns: Turn[] = [];
  #made = 0;

  get length(): number {
    return this.#turns.length - this.#made;
  }

  push(turn: Turn): void {
    this.#turns.push(turn);
  }

  shift(): Turn | undefined {
    if (this.length === 0) return undefined;
    const turn = this.#turns[this.#made++];
    if (this.#made >= MADE_MAX || this.length === 0) {
      this.#turns = this.#turns.slice(this.#made);
      this.#made = 0;
    }
    return turn;
  }
}

/**
 * Runs calls as soon as the event loop is free. Node would run all waiting calls in one round and ignore the network
 * meanwhile. Several parts with short slices would then block the loop together. So each round first gives a few
 * milliseconds to the calls that the last round has requested, which keeps related work together. It then gives as much
 * time to the longest-waiting calls, so that none starves.
 */
export class Turns {
  #asked = new Queue();
  #present = new Queue();
  readonly #putOff = new Queue();
  /** The queue that this round currently serves, since when, and whether no call of it has run yet. */
  #served = this.#present;
  #sinceMs = 0;
  #isUntouched = true;
  /** Number of calls scheduled for the next round. */
  #handedOver = 0;

  /** Runs the call in the next round of the event loop, or soon after. */
  ask(call: () => void): Turn {
    const turn = { call };
    this.#asked.push(turn);
    this.#handOver();
    return turn;
  }

  /**
   * Schedules each call as a separate step of the loop, so that its microtasks run directly after it and count towards
   * its time.
   */
  #handOver(): void {
    const waiting = this.#asked.length + this.#present.length + this.#putOff.length;
    if (this.#handedOver >= Math.min(waiting, CALLS_PER_ROUND)) return;
    const isFirst = this.#handedOver === 0;
    this.#handedOver += 1;
    setImmediate(() => {
      if (isFirst) this.#beginRound();
      const turn = this.#next();
      this.#handOver();
      turn?.call?.();
    });
  }

  #beginRound(): void {
    this.#handedOver = 0;
    for (let turn = this.#present.shift(); turn !== undefined; turn = this.#present.shift()) this.#putOff.push(turn);
    [this.#asked, this.#present] = [this.#present, this.#asked];
    this.#serve(this.#present);
  }

  #serve(queue: Queue): void {
    this.#served = queue;
    this.#sinceMs = performance.now();
    this.#isUntouched = true;
  }

  #next(): Turn | undefined {
    const hasCapacity = this.#isUntouched || performance.now() - this.#sinceMs < BUDGET_MS;
    const turn = hasCapacity ? this.#served.shift() : undefined;
    this.#isUntouched = false;
    if (turn !== undefined || this.#served === this.#putOff) return turn;
    this.#serve(this.#putOff);
    return this.#next();
  }
}
