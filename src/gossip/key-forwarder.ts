import { gossip as wire } from '../api/index.js';
import { SECOND_MS, WakeUp, type Clock, type Random } from '../base/index.js';
import type { Budget } from './budget.js';
import { nodeIdOf, type Members } from './members.js';
import { enveloped } from './table-messages.js';
import type { Teller } from './teller.js';

/** Several rounds fit between two rotations, so a lost datagram does no harm. */
const PERIOD_MS = 3 * SECOND_MS;
/** All nodes get the sealed keys, and about so many pass them on in each round. */
const SENDERS = 8;

export interface KeyForwarderDeps {
  readonly clock: Clock;
  readonly budget: Budget;
  readonly random: Random;
  readonly members: Members;
  readonly teller: Teller;
}

/** Passes the keys that the leader has sealed for other nodes on to these, for as long as the leader offers them. */
export class KeyForwarder {
  #byNodeId: ReadonlyMap<string, Uint8Array> = new Map();
  readonly #changed = new WakeUp();

  constructor(private readonly deps: KeyForwarderDeps) {}

  set(byNodeId: ReadonlyMap<string, Uint8Array>): void {
    this.#byNodeId = byNodeId;
    this.#changed.notify();
  }

  async run(signal: AbortSignal): Promise<never> {
    const { clock } = this.deps;
    for (;;) {
      const dueMs = this.#byNodeId.size === 0 ? undefined : clock.monotonicMs() + PERIOD_MS;
      await this.#changed.waitUntil(clock, dueMs, signal);
      this.#send();
    }
  }

  #send(): void {
    const { budget, random, members, teller } = this.deps;
    for (const member of members.others()) {
      const sealed = this.#byNodeId.get(nodeIdOf(member));
      if (sealed === undefined || random.float() * members.size > SENDERS) continue;
      const message = enveloped(wire.MessageType.SEALED_KEYS, wire.SealedKeysSchema, { sealed });
      teller.sendPayload([member], message, () => budget.hasReserve);
    }
  }
}
