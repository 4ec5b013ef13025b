/** The amount of output over which a task's speed is measured. It is less than a log file of a usual size. */
const WINDOW_BYTES = 2 ** 20;

/** A follower is behind if a line takes this long to arrive. */
const LATE_MS = 200;

/**
 * Notices where a followed log may have a hole. If an engine rotates its files faster than a follower reads them, it
 * skips whole files in silence. The follower sees only a pause that was long enough for the task to fill a file. The
 * recorder then opens the log again at its cursor, which shows whether lines are missing.
 */
export class SkipDetector {
  /** When the previous line was printed, and when it arrived. */
  #printedMs = 0;
  #receivedMs = 0;
  #windowStartMs = 0;
  #windowBytes = 0;
  /** How long the task has taken to print the last full window. */
  #windowMs = Infinity;

  /** @param openedMs the start of the read. The engine skips none of the files that it had then. */
  constructor(private readonly openedMs: number) {}

  /** Whether the engine may have skipped files before this line. Call it for each line, in order. */
  isAfterPossibleSkip(printedMs: number, bytes: number, nowMs: number): boolean {
    const wasWaiting = printedMs <= this.#receivedMs || printedMs <= nowMs - LATE_MS;
    const isBehind = printedMs > this.openedMs && wasWaiting;
    const pauseMs = printedMs - this.#printedMs;
    if (isBehind && pauseMs > this.#windowMs) return true;
    this.#printedMs = printedMs;
    this.#receivedMs = nowMs;
    if (this.#windowBytes === 0) this.#windowStartMs = printedMs;
    this.#windowBytes += bytes;
    if (this.#windowBytes >= WINDOW_BYTES) {
      this.#windowMs = printedMs - this.#windowStartMs;
      this.#windowBytes = 0;
    }
    return false;
  }
}
