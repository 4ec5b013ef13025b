import {
  Code,
  HOUR_MS,
  MINUTE_MS,
  SECOND_MS,
  SwarmError,
  type Clock,
  type LinkedController,
  type Timer,
} from '../../../base/index.js';
import type { ReportProgress } from './remote-volume.js';

/**
 * How long a copy may make no progress, by default. The time is long, because a node reports no progress while it
 * flushes its disk, or removes a volume that it replaces.
 */
const STALL_MS = 5 * MINUTE_MS;

/** The longest single wait, because timers cannot wait for weeks. */
const WAIT_MS_MAX = HOUR_MS;

/** Aborts a move whose copy makes no progress, because its services may be down meanwhile. */
export class StallWatch implements Disposable {
  readonly #limitMs: number;
  #last: { readonly step: string; readonly atMs: number };
  #timer: Timer | undefined;

  /** @param limitMs 0 for the default. */
  constructor(
    limitMs: number,
    private readonly deps: { readonly clock: Clock; readonly reportProgress: ReportProgress },
    private readonly lifetime: Pick<LinkedController, 'abort'>,
  ) {
    this.#limitMs = limitMs || STALL_MS;
    this.#last = { step: 'the copy', atMs: deps.clock.monotonicMs() };
    this.#check();
  }

  /** Reports progress to the user, and restarts the time limit. */
  readonly reportProgress: ReportProgress = (step, ...progress) => {
    this.#last = { step, atMs: this.deps.clock.monotonicMs() };
    this.deps.reportProgress(step, ...progress);
  };

  /** Restarts the time limit without a report to the user. */
  noteProgress(): void {
    this.#last = { ...this.#last, atMs: this.deps.clock.monotonicMs() };
  }

  /** Runs work that reports nothing, although its time grows with the files, such as a look at all of them. */
  async without<T>(work: () => Promise<T>): Promise<T> {
    this.#timer?.cancel();
    const result = await work();
    this.noteProgress();
    this.#check();
    return result;
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel();
  }

  #check(): void {
    const { clock } = this.deps;
    const leftMs = this.#last.atMs + this.#limitMs - clock.monotonicMs();
    if (leftMs > 0) {
      this.#timer = clock.setTimer(Math.min(leftMs, WAIT_MS_MAX), () => this.#check());
      return;
    }
    const text =
      `${this.#last.step} has made no progress for ${this.#limitMs / SECOND_MS} seconds: ` +
      'check the disks and engines of both nodes, or allow more time with --stall-timeout';
    this.lifetime.abort(new SwarmError(Code.DEADLINE_EXCEEDED, text));
  }
}
