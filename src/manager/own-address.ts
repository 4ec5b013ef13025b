import { Raft, RaftStream } from '../api/index.js';
import {
  aborted,
  canceled,
  errorText,
  isUnspecifiedHost,
  LinkedController,
  sleep,
  splitHostPort,
  WakeUp,
  type Clock,
  type Component,
  type Logger,
} from '../base/index.js';
import type { RaftGroup, RaftReceiver } from '../consensus/group/index.js';
import { joinGroup } from '../consensus/transport/index.js';
import { createClient, dialManager, type RpcNetwork, type TlsIdentitySource } from '../rpc/index.js';
import type { DuplicateDetector } from './duplicate-detector.js';

const RETRY_MS = 2_000;

/** Timeout for each manager that is asked. */
const ASK_TO_JOIN_MS = 5_000;

/** Timeout for asking another member which address it has for this one. */
const ASK_MS = 2_000;

export interface OwnAddressDeps {
  readonly group: Pick<RaftGroup, 'status' | 'subscribe'> & Pick<RaftReceiver, 'memberId'>;
  readonly network: RpcNetwork;
  readonly identity: TlsIdentitySource;
  readonly clock: Clock;
  readonly log: Logger;
  /** Address at which this manager is reached. */
  readonly addr: () => string;
  /** Addresses of other managers known to this node, besides those in the log. */
  readonly managers: () => readonly string[];
  readonly duplicates: Pick<DuplicateDetector, 'refuse'>;
}

/**
 * Reports this manager's address to the leader if the group has another one, because messages would be sent there. A
 * leader records its own address itself. Fails if another process answers as this node at the recorded address: one of
 * the two runs from a copy of the state directory.
 *
 * Reports nothing once the member has ended: a leader could take the report of a removed member for a request to join.
 * The new member would never answer, and count for the quorum.
 */
export class OwnAddress implements Component {
  readonly #deps: OwnAddressDeps;
  readonly #changed = new WakeUp();

  constructor(deps: OwnAddressDeps) {
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { group } = this.#deps;
    using life = new LinkedController(signal);
    const endWithMember = (): void => {
      if (group.memberId === 0n) life.abort(canceled('the raft member'));
    };
    using _subscription = group.subscribe(() => {
      endWithMember();
      this.#changed.notify();
    });
    endWithMember();
    await this.#follow(life.signal);
    // The manager's other parts continue until the log is closed.
    await aborted(signal);
  }

  async #follow(signal: AbortSignal): Promise<void> {
    try {
      for (;;) {
        signal.throwIfAborted();
        if (this.#deps.group.status().hasLostQuorum) await this.#greetMoved(signal);
        const elsewhere = this.#recordedElsewhere() ?? (await this.#knownElsewhere(signal));
        if (elsewhere !== undefined) {
          await this.#deps.duplicates.refuse(elsewhere, signal);
          await this.#tell(signal);
        } else if (!this.#deps.group.status().hasLostQuorum) {
          await this.#changed.wait(signal);
          continue;
        }
        await sleep(this.#deps.clock, RETRY_MS, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /**
   * Tells this member's address to the managers that the node knows and the log does not. If all managers have moved,
   * they find each other through an address that the operator has named.
   */
  async #greetMoved(signal: AbortSignal): Promise<void> {
    const { group, addr, managers } = this.#deps;
    const { memberId: raftId, members } = group.status();
    const greetings = managers()
      .filter((at) => members.every((member) => member.addr !== at))
      .map(async (at) => {
        using channel = dialManager(this.#deps, at);
        await createClient(RaftStream, channel).hello({ raftId, addr: addr() }, { signal, timeoutMs: ASK_MS });
      });
    await Promise.allSettled(greetings);
  }

  /** The address that this member's own log has for it, if it differs. */
  #recordedElsewhere(): string | undefined {
    const { group, addr } = this.#deps;
    const { isLeading, memberId, members } = group.status();
    const recorded = members.find(({ raftId }) => raftId === memberId)?.addr;
    if (isLeading || recorded === undefined) return undefined;
    // A recorded address may lack its host. The leader replaces it by that of the connection.
    const isKnown = recorded === addr() && !isUnspecifiedHost(splitHostPort(recorded).host);
    return isKnown ? undefined : recorded;
  }

  /** A member without a leader may have an outdated log: ask the others which address they have for it. */
  async #knownElsewhere(signal: AbortSignal): Promise<string | undefined> {
    const { group, addr } = this.#deps;
    const { hasLostQuorum, memberId, members } = group.status();
    if (!hasLostQuorum) return undefined;
    const others = members.filter(({ raftId }) => raftId !== memberId);
    const known = await Promise.all(others.map((other) => this.#askFor(memberId, other.addr, signal)));
    return known.find((each) => each !== undefined && each !== '' && each !== addr());
  }

  async #askFor(raftId: bigint, at: string, signal: AbortSignal): Promise<string | undefined> {
    using channel = dialManager(this.#deps, at);
    try {
      return (await createClient(Raft, channel).resolveAddress({ raftId }, { signal, timeoutMs: ASK_MS })).addr;
    } catch {
      signal.throwIfAborted();
      return undefined;
    }
  }

  async #tell(signal: AbortSignal): Promise<void> {
    const { group, log, addr, managers } = this.#deps;
    const { memberId, members } = group.status();
    const others = members
      .filter(({ raftId }) => raftId !== memberId)
      .toSorted((a, b) => Number(b.reachable) - Number(a.reachable))
      .map((member) => member.addr);
    const addrs = [...new Set([...others, ...managers()])];
    if (addrs.length === 0) return;
    const timeoutMs = addrs.length * ASK_TO_JOIN_MS;
    try {
      const { raftId } = await joinGroup({ addrs, selfAddr: addr(), timeoutMs, memberId }, this.#deps, signal);
      log.info(
        { 'raft.addr': addr(), 'raft.id': raftId.toString(16) },
        'the Raft group knows the new address of this manager',
      );
    } catch (error) {
      signal.throwIfAborted();
      log.warn({ error: errorText(error) }, 'cannot announce the new address of this manager, will retry');
    }
  }
}
