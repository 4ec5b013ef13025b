import { LinkedController, refusal, WakeUp, type SwarmError } from '../../../base/index.js';

/** Gives a volume to one command at a time, and keeps the leader's own work on it out of that command's way. */
export class VolumeClaims {
  /** Notified when a claim ends. */
  readonly released = new WakeUp();
  readonly #claimed = new Set<string>();
  /** The volume of each piece of work that is in progress. */
  readonly #working = new Map<LinkedController, string>();

  has(volume: string): boolean {
    return this.#claimed.has(volume);
  }

  claim(volumes: readonly string[]): Disposable {
    const taken = volumes.find((volume) => this.has(volume));
    if (taken !== undefined) throw beingClaimed(taken);
    for (const volume of volumes) this.#claimed.add(volume);
    for (const [work, volume] of this.#working) if (this.has(volume)) work.abort(beingClaimed(volume));
    return {
      [Symbol.dispose]: () => {
        for (const volume of volumes) this.#claimed.delete(volume);
        this.released.notify();
      },
    };
  }

  /**
   * Fails if the volume is claimed before the work has ended. A request that waits for its node to connect could
   * otherwise arrive after those of the command, and undo them.
   */
  async whileFree(volume: string, signal: AbortSignal, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    if (this.has(volume)) throw beingClaimed(volume);
    using life = new LinkedController(signal);
    this.#working.set(life, volume);
    try {
      await work(life.signal);
    } finally {
      this.#working.delete(life);
    }
  }
}

function beingClaimed(volume: string): SwarmError {
  return refusal(`another command is moving or restoring volume ${volume}: wait until that has ended`);
}
