import { errorText, type Clock, type Logger, type Timer } from '../../base/index.js';
import type { Message, RaftId } from '../../raft/index.js';
import type { Peer } from './peer.js';

/** Pause between two requests for the address of one member. */
const ASK_PERIOD_MS = 1_000;

/** Timeout of a request to one member. */
const ASK_TIMEOUT_MS = 2_000;

/** Time after which an unused connection to an unknown member is closed. */
const IDLE_MS = 30_000;

/** Maximum number of unknown members: a group is small. */
const UNKNOWN_MEMBERS_MAX = 64;

export interface UnknownMembersDeps {
  readonly clock: Clock;
  readonly log: Logger;
  /** Members that can be asked for addresses. */
  readonly knownPeers: () => readonly Peer[];
  readonly connect: (id: RaftId, addr: string) => Peer;
  readonly dismiss: (peer: Peer) => void;
}

interface UnknownMember {
  /** The newest message, while it waits for an address. */
  waiting: Message | undefined;
  askedMs: number | undefined;
  peer: Peer | undefined;
  idle: Timer | undefined;
}

/**
 * Connections to members that are not in this one's configuration yet. A member that lags behind may receive messages
 * from a leader that was added since, and must answer them to catch up. The group may also need its vote for a new
 * leader. Our managers say where they are. For others it asks the members that it knows, as SwarmKit does.
 */
export class UnknownMembers {
  readonly #deps: UnknownMembersDeps;
  readonly #members = new Map<RaftId, UnknownMember>();
  /** Addresses that members reported themselves. */
  readonly #reported = new Map<RaftId, string>();
  readonly #life = new AbortController();

  constructor(deps: UnknownMembersDeps) {
    this.#deps = deps;
  }

  /** The addresses that members reported. */
  get reported(): readonly string[] {
    return [...this.#reported.values()];
  }

  reportedAddr(id: RaftId): string | undefined {
    return this.#reported.get(id);
  }

  /** Sends the message, or keeps it until the address is known. Keeps only the newest one. */
  send(message: Message): void {
    const member = this.#use(message.to);
    if (member?.peer !== undefined) member.peer.send(message);
    else if (member !== undefined) {
      member.waiting = message;
      void this.#ask(message.to, member);
    }
  }

  /** The connection to a member; undefined if nobody knows its address. */
  async find(id: RaftId): Promise<Peer | undefined> {
    const member = this.#use(id);
    if (member !== undefined && member.peer === undefined) await this.#ask(id, member);
    return member?.peer;
  }

  /** Records where a member says that it is. */
  reachedAt(id: RaftId, addr: string): void {
    if (this.#reported.size >= UNKNOWN_MEMBERS_MAX) this.#reported.clear();
    this.#reported.set(id, addr);
    const member = this.#members.get(id);
    const peer = member?.peer;
    if (member === undefined || peer?.addr === addr || peer?.isDown === false) return;
    if (peer !== undefined) this.#deps.dismiss(peer);
    this.#connect(id, member, addr);
  }

  /** Forgets those that are in the configuration now. Returns the connections to them. */
  forget(members: ReadonlyMap<RaftId, unknown>): readonly Peer[] {
    for (const id of members.keys()) this.#reported.delete(id);
    const found = [...this.#members.keys()].filter((id) => members.has(id));
    return found.flatMap((id) => this.#take(id));
  }

  /** Ends all requests. Returns the remaining connections. */
  end(): readonly Peer[] {
    this.#life.abort();
    return [...this.#members.keys()].flatMap((id) => this.#take(id));
  }

  /** The member, which is kept for a while from now on. */
  #use(id: RaftId): UnknownMember | undefined {
    const member = this.#members.get(id) ?? this.#meet(id);
    if (member === undefined) return undefined;
    member.idle?.cancel();
    member.idle = this.#deps.clock.setTimer(IDLE_MS, () => this.#leave(id));
    return member;
  }

  #meet(id: RaftId): UnknownMember | undefined {
    const addr = this.#reported.get(id);
    const canBeFound = addr !== undefined || this.#deps.knownPeers().length > 0;
    if (this.#members.size >= UNKNOWN_MEMBERS_MAX || !canBeFound) return undefined;
    const peer = addr === undefined ? undefined : this.#deps.connect(id, addr);
    const member: UnknownMember = { waiting: undefined, askedMs: undefined, peer, idle: undefined };
    this.#members.set(id, member);
    return member;
  }

  /** Asks the others for the address, at most once per period. */
  async #ask(id: RaftId, member: UnknownMember): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    if (member.askedMs !== undefined && nowMs - member.askedMs < ASK_PERIOD_MS) return;
    member.askedMs = nowMs;
    for (const peer of this.#deps.knownPeers()) {
      try {
        const addr = await peer.resolveAddress(id, ASK_TIMEOUT_MS, this.#life.signal);
        // Another request, started while this one waited, may have been answered first.
        if (this.#members.get(id) !== member || member.peer !== undefined || addr === '') return;
        this.#connect(id, member, addr);
        return;
      } catch (error) {
        if (this.#life.signal.aborted) return;
        this.#deps.log.debug({ 'peer.id': String(id), error: errorText(error) }, 'the address is not known there');
      }
    }
  }

  #connect(id: RaftId, member: UnknownMember, addr: string): void {
    member.peer = this.#deps.connect(id, addr);
    if (member.waiting !== undefined) member.peer.send(member.waiting);
    member.waiting = undefined;
  }

  #leave(id: RaftId): void {
    for (const peer of this.#take(id)) this.#deps.dismiss(peer);
  }

  #take(id: RaftId): readonly Peer[] {
    const member = this.#members.get(id);
    this.#members.delete(id);
    member?.idle?.cancel();
    return member?.peer === undefined ? [] : [member.peer];
  }
}
