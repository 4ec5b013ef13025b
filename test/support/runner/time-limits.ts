/** Time for a step that has no limit of its own. */
export const TIMEOUT_MS = 30_000;

/** For a step that needs much processor time, or waits for one of the product's own timeouts. */
export const HEAVY = { timeoutMs: 90_000 };

/**
 * A stock engine that joins an overlay network sometimes waits this long for an answer that it has missed, and then
 * logs the line. It can happen in any step that needs the network.
 */
const STALL_MS = 30_000;
const STALL_LINE = /Bulk sync to node \S+ timed out/;

let lastStallMs = -Infinity;

/** Takes the output of the tests' programs. */
export function noteStalls(output: string): void {
  if (STALL_LINE.test(output)) lastStallMs = Date.now();
}

/** The time limit of one step. It does not count a stall that a stock engine has logged meanwhile. */
export class TimeLimit {
  readonly #beganMs = Date.now();
  /** When to give up. A stall is known only at its end, so a step must run that much longer before it can be judged. */
  readonly giveUpMs: number;

  constructor(private readonly timeoutMs = TIMEOUT_MS) {
    // Shorter limits are for steps without networks, or end a command on purpose.
    this.giveUpMs = timeoutMs < TIMEOUT_MS ? timeoutMs : timeoutMs + STALL_MS;
  }

  get spentMs(): number {
    return Date.now() - this.#beganMs;
  }

  /** Throws if a step that has ended after this time was late. */
  check(what: string, spentMs = this.spentMs): void {
    if (spentMs <= this.timeoutMs || this.giveUpMs === this.timeoutMs || lastStallMs >= this.#beganMs) return;
    throw new Error(`${what} took ${spentMs} ms, and may take ${this.timeoutMs}`);
  }
}
