import {
  canceled,
  Code,
  LinkedController,
  MINUTE_MS,
  SECOND_MS,
  sleep,
  SwarmError,
  type Clock,
} from '../../../base/index.js';

/** How long a node that has the image waits for the registry's list of layers. Engines try each mirror for 15 s. */
const ANSWER_MS = MINUTE_MS;

/** How long any pull may go without progress. Engines report nothing while they verify a large layer. */
const STALL_MS = 5 * MINUTE_MS;

/** One line of the engine's report. Only those about a layer have `progressDetail`. */
export interface PullMessage {
  readonly id?: string;
  readonly status?: string;
  readonly progressDetail?: { readonly current?: number };
}

export interface WatchedPull {
  readonly run: (onMessage: (message: PullMessage) => void, signal: AbortSignal) => Promise<unknown>;
  readonly hasLocalCopy: (signal: AbortSignal) => Promise<boolean>;
}

/**
 * Ends the pulls of one engine that make no progress, because the engine would wait forever. It downloads only a few
 * layers at a time, so a pull that knows its layers may wait as long as any other pull advances.
 */
export class StalledPulls {
  readonly #clock: Clock;
  #lastProgressMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs the pull. @throws SwarmError DeadlineExceeded if it stalls. */
  async watch({ run, hasLocalCopy }: WatchedPull, signal: AbortSignal): Promise<void> {
    using call = new LinkedController(signal);
    /** The last report of each layer. Some engines repeat it while nothing happens. */
    const layers = new Map<string, string>();
    const note = ({ id = '', status, progressDetail }: PullMessage): void => {
      const state = `${status} ${progressDetail?.current}`;
      if (progressDetail === undefined || layers.get(id) === state) return;
      layers.set(id, state);
      this.#lastProgressMs = this.#clock.monotonicMs();
    };
    const untilStalled = async (): Promise<never> => {
      const startMs = this.#clock.monotonicMs();
      await this.#until(() => startMs + ANSWER_MS, call.signal);
      if (layers.size === 0 && (await hasLocalCopy(call.signal))) throw stalled(ANSWER_MS);
      await this.#until(() => (layers.size === 0 ? startMs : this.#lastProgressMs) + STALL_MS, call.signal);
      throw stalled(STALL_MS);
    };
    try {
      await Promise.race([run(note, call.signal), untilStalled()]);
    } finally {
      call.abort(canceled('the pull of an image'));
    }
  }

  async #until(dueMs: () => number, signal: AbortSignal): Promise<void> {
    while (this.#clock.monotonicMs() < dueMs()) await sleep(this.#clock, dueMs() - this.#clock.monotonicMs(), signal);
  }
}

function stalled(limitMs: number): SwarmError {
  const text = `it made no progress for ${limitMs / SECOND_MS} s: check that this node reaches the registry`;
  return new SwarmError(Code.DEADLINE_EXCEEDED, text);
}
