/**
 * Longest time for a disk write, or for applying entries, before a leader gives way. Source: SwarmKit's test for a
 * wedged store.
 */
const STUCK_MS = 30_000;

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
  /** How long applying the current entries has taken so far. */
  readonly applyingMs: number;
}

/** Decides when a leader should transfer its leadership because it cannot do its work. */
export class StuckLeader {
  #lastMs = Number.NEGATIVE_INFINITY;

  /** Returns the reason to transfer leadership now, if there is one; at most once a minute. */
  decide({ nowMs, electionMs, heldMs, writingMs, applyingMs }: LeaderDelays): string | undefined {
    const reason = reasonOf(electionMs, heldMs, writingMs, applyingMs);
    if (reason === undefined || nowMs - this.#lastMs < PAUSE_MS) return undefined;
    this.#lastMs = nowMs;
    return reason;
  }
}

function reasonOf(electionMs: number, heldMs: number, writingMs: number, applyingMs: number): string | undefined {
  if (heldMs >= electionMs) return 'the event loop was blocked for longer than an election timeout';
  if (writingMs >= STUCK_MS) return 'the disk does not finish a write';
  return applyingMs >= STUCK_MS ? 'committed entries are not applied' : undefined;
}
