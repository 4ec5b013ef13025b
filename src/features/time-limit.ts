import { canceled, Code, LinkedController, NEVER, SwarmError, type Clock, type Timer } from '../base/index.js';

/** At the deadline, a wait polls once more and reports the state. Whatever still runs this much later is aborted. */
const GRACE_MS = 10_000;

/** The time that the user has given a whole command. All its waits share it. */
export class TimeLimit implements Disposable {
  readonly #clock: Clock;
  readonly #controller: LinkedController;
  #deadlineMs: number;
  #timer: Timer | undefined;
  #hasAborted = false;
  /** What the command waited for when it was aborted. */
  #awaited: string | undefined;

  constructor(clock: Clock, limitMs = Infinity, signal = NEVER) {
    this.#clock = clock;
    this.#controller = new LinkedController(signal);
    this.#deadlineMs = clock.monotonicMs();
    this.extend(limitMs);
  }

  /** Aborts with the given signal, and soon after the deadline. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get leftMs(): number {
    return Math.max(0, this.#deadlineMs - this.#clock.monotonicMs());
  }

  /** Set once the limit has aborted the signal. */
  get failure(): SwarmError | undefined {
    if (!this.#hasAborted) return undefined;
    const what = this.#awaited ?? 'the manager';
    return new SwarmError(Code.DEADLINE_EXCEEDED, `gave up waiting for ${what}: --timeout covers the whole command`);
  }

  /**
   * When a wait that begins now must end, on the monotonic clock.
   * @param timeoutMs a limit of that wait alone.
   */
  deadlineMs(timeoutMs = Infinity): number {
    return Math.min(this.#deadlineMs, this.#clock.monotonicMs() + timeoutMs);
  }

  extend(byMs: number): void {
    this.#timer?.cancel();
    this.#deadlineMs += byMs;
    if (this.#deadlineMs === Infinity) return;
    this.#timer = this.#clock.setTimer(Math.max(0, this.#deadlineMs + GRACE_MS - this.#clock.monotonicMs()), () => {
      this.#hasAborted = true;
      this.#controller.abort(canceled('the command'));
    });
  }

  /** Pauses the limit during the work, as while the user reads a question. */
  async pausedFor<T>(work: Promise<T>): Promise<T> {
    const startMs = this.#clock.monotonicMs();
    this.#timer?.cancel();
    try {
      return await work;
    } finally {
      this.extend(this.#clock.monotonicMs() - startMs);
    }
  }

  /** Names a step for {@link failure}. Of nested steps, the innermost counts. */
  async waitingFor<T>(what: string, work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (this.#hasAborted) this.#awaited ??= what;
      throw error;
    }
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel();
    this.#controller[Symbol.dispose]();
  }
}
