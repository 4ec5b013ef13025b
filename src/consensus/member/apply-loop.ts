import { LONG_STEP, Pace, type Clock, orAborted, NEVER } from '../../base/index.js';
import type { Entry, Message } from '../../raft/index.js';

export interface ApplyLoopDeps {
  readonly clock: Clock;
  readonly apply: (entry: Entry) => void;
  /** Delivers the responses of a message after all its entries have been applied. */
  readonly applied: (responses: readonly Message[]) => void;
}

/** Applies committed entries in order, and yields to the event loop regularly. */
export class ApplyLoop {
  readonly #deps: ApplyLoopDeps;
  readonly #failure = Promise.withResolvers<never>();
  #queue: Message[] = [];
  #isRunning = false;
  #isHalted = false;
  #busySinceMs: number | undefined;
  #working: Promise<void> | undefined;

  constructor(deps: ApplyLoopDeps) {
    this.#deps = deps;
    this.#failure.promise.catch(() => undefined);
  }

  /** Queues a MsgStorageApply. While {@link run} is active, it is applied as soon as the caller has returned. */
  push(message: Message): void {
    if (this.#isHalted) return;
    this.#queue.push(message);
    if (this.#isRunning) this.#begin();
  }

  get isIdle(): boolean {
    return this.#queue.length === 0 && this.#working === undefined;
  }

  /** How long the current message has taken so far. */
  get busyMs(): number {
    return this.#busySinceMs === undefined ? 0 : this.#deps.clock.monotonicMs() - this.#busySinceMs;
  }

  /** Resolves when everything in the queue is applied. */
  async idle(): Promise<void> {
    while (!this.isIdle) await this.applyWaiting();
  }

  /** Applies messages until the signal aborts. Rejects when an entry cannot be applied. */
  async run(signal: AbortSignal): Promise<void> {
    this.#isRunning = true;
    this.#begin();
    try {
      await orAborted(this.#failure.promise, signal);
    } finally {
      this.#isRunning = false;
    }
  }

  /** Stops permanently and drops the queue. */
  halt(): void {
    this.#isHalted = true;
    this.#queue = [];
  }

  /** Applies everything in the queue. */
  applyWaiting(): Promise<void> {
    return (this.#working ??= this.#work());
  }

  #begin(): void {
    if (this.#working !== undefined || this.#queue.length === 0) return;
    this.applyWaiting().catch((error: unknown) => this.#failure.reject(error));
  }

  async #work(): Promise<void> {
    // Let the caller that queued the first message finish.
    await Promise.resolve();
    const pace = new Pace(this.#deps.clock, NEVER);
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
        this.#busySinceMs = this.#deps.clock.monotonicMs();
        for (const entry of next.entries) {
          if (this.#isHalted) return;
          this.#deps.apply(entry);
          if (pace.isDue(LONG_STEP)) await pace.rest();
        }
        this.#busySinceMs = undefined;
        this.#deps.applied(next.responses);
      }
    } finally {
      this.#working = undefined;
    }
  }
}
