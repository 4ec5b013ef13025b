import type { RaftId } from '../../raft/index.js';

/** Far longer than a write to a slow disk, or the transfer of an ordinary snapshot. */
const STUCK_MS = 30_000;

/** Finds the followers that answer their leader, but take none of the entries that they lack. */
export class StuckFollowers {
  #waits: ReadonlyMap<RaftId, { readonly match: bigint; readonly ms: number }> = new Map();

  /** @param lagging the last acknowledged entry of each follower that answers and lacks committed entries. */
  tick(tickMs: number, lagging: readonly (readonly [RaftId, bigint])[]): void {
    this.#waits = new Map(
      lagging.map(([id, match]) => {
        const wait = this.#waits.get(id);
        return [id, { match, ms: wait?.match === match ? wait.ms + tickMs : 0 }];
      }),
    );
  }

  has(id: RaftId): boolean {
    return (this.#waits.get(id)?.ms ?? 0) >= STUCK_MS;
  }
}
