import type { RaftMember } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { MessageType, type Message, type RaftId } from '../../raft/index.js';
import {
  RAFT_TEXTS,
  type MemberProgram,
  type PeerView,
  type RaftTransport,
  type TransportListener,
} from '../group/index.js';
import { ByteBudget } from './byte-budget.js';
import { MovedMembers } from './moved-members.js';
import { Peer } from './peer.js';
import { TRANSPORT_DEFAULTS, type TransportDeps, type TransportOptions } from './transport-options.js';
import { UnknownMembers } from './unknown-members.js';

const UNKNOWN_PEER: PeerView = { program: 'unknown', reachable: false };

/**
 * Sends messages to the other members, over one connection each. Our managers use one long stream, stock managers one
 * call per message. Snapshots have calls of their own, and are throttled.
 */
export class PeerTransport implements RaftTransport {
  readonly #options: Required<TransportOptions>;
  readonly #deps: TransportDeps;
  readonly #budget: ByteBudget;
  readonly #peers = new Map<RaftId, Peer>();
  /** Addresses as the group has recorded them. */
  readonly #recorded = new Map<RaftId, string>();
  /** Connections to former members and addresses, which end by themselves. */
  readonly #retired = new Set<Peer>();
  readonly #unknownMembers: UnknownMembers;
  readonly #movedMembers: MovedMembers;
  #listener: TransportListener | undefined;
  /** The connections that were opened at the start. */
  #firstPeers: readonly Peer[] | undefined;
  readonly #sourceHosts = new Map<RaftId, string>();
  #isClosed = false;

  constructor(options: TransportOptions, deps: TransportDeps) {
    this.#options = { ...TRANSPORT_DEFAULTS, ...options };
    this.#deps = { ...deps, log: deps.log.child({ module: 'raft-transport' }) };
    this.#budget = new ByteBudget(this.#options.snapshotBytesInFlight);
    const knownPeers = (): readonly Peer[] => [...this.#peers.values()].filter(({ view }) => view.reachable);
    this.#movedMembers = new MovedMembers({
      clock: deps.clock,
      knownPeers,
      recorded: (id) => this.#recorded.get(id),
      onFound: (id, addr) => this.reachedAt(id, addr),
    });
    this.#unknownMembers = new UnknownMembers({
      clock: deps.clock,
      log: this.#deps.log,
      knownPeers,
      connect: (id, addr) => this.#connect(id, addr, 'unknown'),
      dismiss: (peer) => this.#retire(peer),
    });
  }

  start(listener: TransportListener): void {
    this.#listener = listener;
  }

  setPeers(members: readonly RaftMember[]): void {
    if (this.#isClosed) return;
    const wanted = new Map(members.map(({ raftId, addr }) => [raftId, addr]));
    for (const [id, peer] of this.#peers) {
      if (wanted.get(id) === undefined) {
        this.#peers.delete(id);
        this.#recorded.delete(id);
        this.#sourceHosts.delete(id);
        this.#movedMembers.forget(id);
        this.#retire(peer);
      }
    }
    for (const [id, addr] of wanted) this.#follow(id, addr);
    this.#firstPeers ??= [...this.#peers.values()];
    for (const peer of this.#unknownMembers.forget(wanted)) this.#retire(peer);
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (this.isUnsafeCandidacy(message)) continue;
      const peer = this.#peers.get(message.to);
      if (peer !== undefined) peer.send(message);
      else if (message.type === MessageType.MsgSnap) {
        queueMicrotask(() => this.#listener?.snapshotSent(message.to, 'failure'));
      } else if (!this.#isClosed) this.#unknownMembers.send(message);
    }
  }

  /**
   * Whether this is a vote request, of another member or this one, that must be dropped. A member cannot know whether its
   * disk was set back while it was down. So after a start it first tries to reach each other member, and it supports no
   * candidate that their logs rule out.
   */
  isUnsafeCandidacy(message: Message): boolean {
    if (message.type !== MessageType.MsgVote) return false;
    if (this.#firstPeers?.some(({ isConnecting }) => isConnecting) === true) return true;
    return this.#listener?.histories?.rulesOut(message) === true;
  }

  /** The host from which a member has last called. */
  sourceHost(id: RaftId): string | undefined {
    return this.#sourceHosts.get(id);
  }

  peer(id: RaftId): PeerView {
    return this.#peers.get(id)?.view ?? UNKNOWN_PEER;
  }

  /** Records that a message from this member was received. If it is disconnected, the next attempt comes sooner. */
  heard(id: RaftId): void {
    const peer = this.#peers.get(id);
    peer?.heard();
    if (peer?.isDown === true) this.#movedMembers.heard(id, peer.addr);
    else if (peer?.view.reachable === true) this.#movedMembers.forget(id);
  }

  /** Addresses of members that have contacted this manager, but are not in its configuration. */
  get callers(): readonly string[] {
    return this.#unknownMembers.reported;
  }

  callerAddr(id: RaftId): string | undefined {
    return this.#unknownMembers.reportedAddr(id);
  }

  /**
   * Handles a report of a member's current address. Connects to it there if its known address does not answer: only a
   * leader can change the record, and the group may need this member to elect one.
   */
  reachedAt(id: RaftId, addr: string, sourceHost?: string): void {
    const known = this.#peers.get(id);
    if (known === undefined) {
      if (!this.#isClosed) this.#unknownMembers.reachedAt(id, addr);
      return;
    }
    if (sourceHost !== undefined) this.#sourceHosts.set(id, sourceHost);
    if (known.addr === addr || !known.isDown) return;
    this.#peers.set(id, this.#connect(id, addr, known.view.program));
    this.#retire(known);
  }

  /**
   * Checks whether a member's Raft service answers, over the existing connection or a new one.
   * @throws SwarmError the failure; NotFound if nobody knows where the member is.
   */
  async checkHealth(id: RaftId, signal: AbortSignal): Promise<void> {
    const peer = this.#peers.get(id) ?? (this.#isClosed ? undefined : await this.#unknownMembers.find(id));
    if (peer === undefined) throw new SwarmError(Code.NOT_FOUND, RAFT_TEXTS.memberUnknown);
    await peer.checkHealth(signal);
  }

  async close(drainMs: number): Promise<void> {
    this.#isClosed = true;
    this.#movedMembers.end();
    const peers = [...this.#peers.values(), ...this.#unknownMembers.end(), ...this.#retired];
    this.#peers.clear();
    await Promise.all(peers.map((peer) => peer.end(drainMs)));
  }

  #follow(id: RaftId, addr: string): void {
    const known = this.#peers.get(id);
    const isRecorded = this.#recorded.get(id) === addr;
    this.#recorded.set(id, addr);
    if (known !== undefined && (isRecorded || known.addr === addr)) return;
    this.#peers.set(id, this.#connect(id, addr, known?.view.program ?? 'unknown'));
    if (known !== undefined) this.#retire(known);
  }

  #connect(id: RaftId, addr: string, program: MemberProgram): Peer {
    const listener = this.#listener;
    if (listener === undefined) throw new SwarmError(Code.INTERNAL, 'the transport was not started');
    return new Peer({ id, addr, program }, this.#options, { ...this.#deps, listener, budget: this.#budget });
  }

  #retire(peer: Peer): void {
    this.#retired.add(peer);
    void peer.end(this.#options.retireMs).then(() => this.#retired.delete(peer));
  }
}
