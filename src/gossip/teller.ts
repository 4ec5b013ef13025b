import { gossip as wire } from '../api/index.js';
import { backOffMs, sleep, WakeUp, type Clock, type Random } from '../base/index.js';
import type { Broadcasts } from './broadcasts.js';
import type { Budget } from './budget.js';
import type { Keyring } from './keyring.js';
import { memberAddress, pick, type GossipMember, type Members } from './members.js';
import { compound, COMPOUND_BYTES_EACH, COMPOUND_MESSAGES_MAX, encodeMessage } from './messages.js';
import type { Rest } from './rest.js';
import { DATAGRAM_PAYLOAD_BYTES } from './table-messages.js';
import type { Tables } from './tables.js';
import type { GossipTransport, PeerAddress } from './transport.js';

/**
 * Number of members that get an update at the same time, the period between repeats, and the minimum pause between
 * sends. Source: memberlist.
 */
const TOLD_AT_ONCE = 3;
const TELL_PERIOD_MS = 200;
const TELL_PAUSE_MS = 20;
/** While updates trickle in, the pause grows, so that they share datagrams. */
const PAUSE_BACK_OFF = { factorMs: TELL_PAUSE_MS, maxMs: TELL_PERIOD_MS / 2 };
/** More waiting updates than this fill a datagram. */
const TRICKLE_MAX = 8;

export interface TellerDeps {
  readonly clock: Clock;
  readonly budget: Budget;
  readonly rest: Rest;
  readonly random: Random;
  readonly transport: GossipTransport;
  readonly keyring: Keyring;
  readonly members: Members;
  readonly memberNews: Broadcasts;
  readonly tables: Tables;
  /** Sends a message about networks on a connection. */
  readonly deliver: (member: GossipMember, payload: Uint8Array) => void;
}

/** Sends datagrams, and spreads the waiting updates. */
export class Teller {
  /** Notify it when there may be updates to send. */
  readonly wakeUp = new WakeUp();

  constructor(private readonly deps: TellerDeps) {}

  sendTo(to: PeerAddress, message: Uint8Array): void {
    this.#sendToEach([to], message);
  }

  /** Sends a message about networks. Before each member, `maySend` can end the sending. */
  sendPayload(members: readonly GossipMember[], payload: Uint8Array, maySend?: () => boolean): void {
    this.#sendToEach(members.map(memberAddress), userMessage(payload), maySend);
  }

  /** Tells one member that this one is alive, ahead of the gossip. */
  introduce(to: PeerAddress): void {
    this.sendTo(to, encodeMessage({ ...this.deps.members.me, kind: 'alive' }));
  }

  depart(): void {
    const { random, members, tables } = this.deps;
    tables.attachments.announce(wire.EventType.LEAVE);
    const news = tables.attachments.news
      .take(DATAGRAM_PAYLOAD_BYTES / 2, 0, 1, 2)
      .map((payload) => userMessage(payload));
    const farewell = compound([members.farewell(), ...news]);
    this.#sendToEach(pick(members.others(), 2 * TOLD_AT_ONCE, random).map(memberAddress), farewell);
  }

  /** Sends updates at once, then repeats them. Those that wait for the budget get to share datagrams. */
  async run(signal: AbortSignal): Promise<never> {
    const { clock, budget, rest, random, memberNews, tables } = this.deps;
    for (let trickles = 0; ; ) {
      const repeatAtMs = clock.monotonicMs() + budget.slowdown * TELL_PERIOD_MS;
      const networks = tables.networksWithNews();
      const queues = [memberNews, tables.attachments.news, ...networks.map((id) => tables.tableNews(id))];
      const waiting = Math.max(...queues.map((queue) => queue?.size ?? 0));
      if (waiting > 0) rest.interrupt();
      trickles = waiting > 0 && waiting <= TRICKLE_MAX ? trickles + 1 : 0;
      if (budget.hasReserve) this.#tellAll();
      for (const networkId of pick(networks, networks.length, random)) if (budget.hasCapacity) this.#tellIn(networkId);
      const pauseMs = budget.isCalm
        ? backOffMs(Math.max(trickles, 1), PAUSE_BACK_OFF)
        : budget.slowdown * PAUSE_BACK_OFF.maxMs;
      if (waiting > 0 || networks.length > 0) await sleep(clock, pauseMs, signal);
      await this.wakeUp.waitUntil(clock, waiting > 0 ? repeatAtMs : undefined, signal);
    }
  }

  /** Sends the next batch of updates about members and the networks that they are in. */
  #tellAll(): void {
    const { clock, members, memberNews, tables } = this.deps;
    const { size } = members;
    const own = memberNews.take(DATAGRAM_PAYLOAD_BYTES, COMPOUND_BYTES_EACH, size, COMPOUND_MESSAGES_MAX);
    const left = DATAGRAM_PAYLOAD_BYTES - own.reduce((sum, { length }) => sum + length + COMPOUND_BYTES_EACH, 0);
    const others = tables.attachments.news.take(
      left,
      COMPOUND_BYTES_EACH + 1,
      size,
      COMPOUND_MESSAGES_MAX - own.length,
    );
    const messages = [...own, ...others.map((payload) => userMessage(payload))];
    if (messages.length === 0) return;
    this.#sendToEach(members.some(TOLD_AT_ONCE, clock.monotonicMs()).map(memberAddress), compound(messages));
  }

  /** Sends the next batch of a network's entries. */
  #tellIn(networkId: string): void {
    const { random, members, tables, deliver } = this.deps;
    const participants = tables.attachments.participants(networkId).flatMap((node) => members.other(node) ?? []);
    const long = tables.takeLongNews(networkId);
    if (long !== undefined) for (const member of participants) deliver(member, long);
    const entries = tables
      .tableNews(networkId)
      ?.take(DATAGRAM_PAYLOAD_BYTES, COMPOUND_BYTES_EACH + 1, participants.length + 1, COMPOUND_MESSAGES_MAX);
    if (entries === undefined || entries.length === 0) return;
    const datagram = compound(entries.map((payload) => userMessage(payload)));
    this.#sendToEach(pick(participants, TOLD_AT_ONCE, random).map(memberAddress), datagram);
  }

  /** Encrypts the message once for all. */
  #sendToEach(addresses: readonly PeerAddress[], message: Uint8Array, maySend = () => true): void {
    const { budget, transport, keyring } = this.deps;
    if (!keyring.hasKey) return;
    let datagram: Uint8Array | undefined;
    for (const to of addresses) {
      if (!maySend()) return;
      datagram ??= keyring.seal(message);
      budget.spendDatagram();
      transport.send(to, datagram);
    }
  }
}

function userMessage(payload: Uint8Array): Uint8Array {
  return encodeMessage({ kind: 'user', payload });
}
