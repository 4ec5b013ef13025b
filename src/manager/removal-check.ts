import { sleep, WakeUp, type Clock, type Component } from '../base/index.js';
import type { RaftGroup } from '../consensus/group/index.js';
import { removedFromGroup } from '../consensus/member/index.js';
import { isRemovedFrom } from '../consensus/transport/index.js';
import { dialManager, type DialDeps } from '../rpc/index.js';

/** Pause between two checks. */
const PERIOD_MS = 5_000;

export interface RemovalCheckDeps extends DialDeps {
  readonly group: Pick<RaftGroup, 'status' | 'subscribe'>;
  readonly clock: Clock;
  /** Addresses of other managers known to this node. */
  readonly managers: () => readonly string[];
}

/**
 * Ends a manager that was removed from its group while it was away. Usually another member tells it. If no member that it
 * knows answers, it must ask the managers that its agent knows.
 */
export class RemovalCheck implements Component {
  readonly #deps: RemovalCheckDeps;
  readonly #changed = new WakeUp();

  constructor(deps: RemovalCheckDeps) {
    this.#deps = deps;
  }

  /** @throws SwarmError with `REMOVED` in `details.kind` when this member was removed. */
  async run(signal: AbortSignal): Promise<void> {
    const { group, clock } = this.#deps;
    using _subscription = group.subscribe(() => this.#changed.notify());
    while (!signal.aborted) {
      if (!group.status().hasLostQuorum) await this.#changed.wait(signal);
      else if (await this.#isRemoved(signal)) throw removedFromGroup();
      else await sleep(clock, PERIOD_MS, signal);
    }
  }

  async #isRemoved(signal: AbortSignal): Promise<boolean> {
    const { group, managers } = this.#deps;
    const { memberId } = group.status();
    const answers = managers().map(async (addr) => {
      using channel = dialManager(this.#deps, addr);
      return await isRemovedFrom(channel, memberId, signal);
    });
    return (await Promise.all(answers)).includes(true);
  }
}
