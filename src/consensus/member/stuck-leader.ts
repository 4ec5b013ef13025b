/**
 * Longest time for a disk write, or for applying entries, before a leader gives way. Source: SwarmKit's test for a
 * wedged store.
 */
const STUCK_MS = 30_000;

/**
 * The same for a write that a quorum has finished without the leader. All changes wait for the leader's disk, and the
 * others have shown that theirs are faster.
 */
const OVERTAKEN_MS = 3_000;

/** Pause between two attempts to transfer leadership. Source: SwarmKit. */
const PAUSE_MS = 60_000;

/** Delays that may keep a leader from its work. */
export interface LeaderDelays {
  readonly nowMs: number;
  readonly electionMs: number;
  /** How long the event loop was blocked. */
  readonly heldMs: number;
  /** How long the current write has taken so far. */
  readonly writingMs: number;
  /** Whether entries are committed that this leader has not written yet. */
  readonly isOvertaken: boolean;
  /** How long applying the current entries has taken so far. */
  readonly applyingMs: number;
}

/** Decides when a leader should transfer its leadership because it cannot do its work. */
export class StuckLeader {
  #lastMs = Number.NEGATIVE_INFINITY;

  /** Returns the reason to transfer leadership now, if there is one; at most once a minute. */
  decide(delays: LeaderDelays): string | undefined {
    const { nowMs } = delays;
    const reason = reasonOf(delays);
    if (reason === undefined || nowMs - this.#lastMs < PAUSE_MS) return undefined;
    this.#lastMs = nowMs;
    return reason;
  }
}

function reasonOf({ electionMs, heldMs, writingMs, isOvertaken, applyingMs }: LeaderDelays): string | undefined {
  if (heldMs >= electionMs) return 'the event loop was blocked for longer than an election timeout';
  if (writingMs >= (isOvertaken ? OVERTAKEN_MS : STUCK_MS)) return 'the disk does not finish a write';
  return applyingMs >= STUCK_MS ? 'committed entries are not applied' : undefined;
}
