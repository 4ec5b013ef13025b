/** The amount of output over which a task's speed is measured. It is less than the usual size of one log file. */
const WINDOW_BYTES = 2 ** 20;

/** The recorder counts as behind the task if a line arrives this long after it was printed. */
const LATE_MS = 200;

/**
 * Notices where a followed log may have a hole. If the engine rotates its log files faster than the recorder reads
 * them, it skips whole files without any sign. The recorder then sees only a jump in the timestamps that is long enough
 * for the task to have filled a file. After such a jump it opens the log again at its cursor, which shows whether lines
 * are missing.
 */
export class SkipDetector {
  /** When the previous line was printed, and when it arrived. */
  #printedMs = 0;
  #receivedMs = 0;
  #windowStartMs = 0;
  #windowBytes = 0;
  /** How long the task has taken to print the last full window. */
  #windowMs = Infinity;

  /** @param openedMs when the read began. The engine skips none of the files that it had at that time. */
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
