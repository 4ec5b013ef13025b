import { fromBinary, gossip as wire } from '../api/index.js';
import type { Clock } from '../base/index.js';
import type { Background } from './background.js';
import type { Confirmer } from './confirmer.js';
import type { Members } from './members.js';
import { decodeMessages, encodeMessage, type MemberMessage } from './messages.js';
import type { Prober } from './prober.js';
import type { Seeker } from './seeker.js';
import type { Silence } from './silence.js';
import type { Syncer } from './syncer.js';
import type { Tables } from './tables.js';
import type { Teller } from './teller.js';
import type { PeerAddress } from './transport.js';

export interface ReceiverDeps {
  readonly clock: Clock;
  readonly background: Background;
  readonly confirmer: Confirmer;
  readonly members: Members;
  readonly prober: Prober;
  readonly seeker: Seeker;
  readonly silence: Silence;
  readonly syncer: Syncer;
  readonly tables: Tables;
  readonly teller: Teller;
  readonly onSealedKeys?: (sealed: Uint8Array) => void;
}

/** Hands each message to the part that it concerns. Its methods throw for malformed data. */
export class Receiver {
  constructor(private readonly deps: ReceiverDeps) {}

  /** Takes a decrypted datagram. */
  onDatagram(datagram: Uint8Array, from: PeerAddress): void {
    for (const message of decodeMessages(datagram)) this.#onMessage(message, from);
  }

  /** Takes a message about networks, or one of our additions. */
  onNews(payload: Uint8Array, isDatagram = false): void {
    const { silence, confirmer, tables, syncer, teller } = this.deps;
    const { type, data } = fromBinary(wire.GossipMessageSchema, payload);
    if (type === wire.MessageType.DOUBT) silence.onDoubt(fromBinary(wire.DoubtSchema, data));
    else if (type === wire.MessageType.CONFIRM_REQUEST)
      confirmer.onRequest(fromBinary(wire.ConfirmRequestSchema, data));
    else if (type === wire.MessageType.CONFIRMATION)
      confirmer.onConfirmation(fromBinary(wire.ConfirmationSchema, data));
    else if (type === wire.MessageType.SEALED_KEYS)
      this.deps.onSealedKeys?.(fromBinary(wire.SealedKeysSchema, data).sealed);
    else {
      const bulk = tables.receive(payload);
      if (bulk !== undefined) syncer.onBulk(bulk, isDatagram);
    }
    teller.wakeUp.notify();
  }

  #onMessage(message: MemberMessage, from: PeerAddress): void {
    const { clock, background, members, prober, seeker, silence, teller } = this.deps;
    // The sender has the key, so it knew an earlier run at this address.
    if (members.size === 1 && message.kind !== 'ping') seeker.meet(from);
    switch (message.kind) {
      case 'ping':
        this.#onPing(message, from);
        return;
      case 'indirect-ping':
        background.start((signal) => prober.pingFor(message, message.origin ?? from, signal));
        return;
      case 'ack':
        for (const part of [prober, silence, seeker]) part.onAck(message.sequence);
        return;
      case 'nack':
        return;
      case 'alive':
        members.alive(message, clock.monotonicMs());
        teller.wakeUp.notify();
        return;
      case 'suspect':
      case 'dead':
        this.#onAccusation(message, from);
        return;
      case 'user':
        this.onNews(message.payload, true);
    }
  }

  #onPing({ node, sequence, origin }: MemberMessage & { kind: 'ping' }, from: PeerAddress): void {
    const { members, seeker, silence, teller } = this.deps;
    const { name } = members.me;
    // Behind NAT, a seed may be this node under another address.
    if (origin?.node === name) return;
    const isMeant = node === '' || node === name;
    if (isMeant) teller.sendTo(origin ?? from, encodeMessage({ kind: 'ack', sequence }));
    if (origin !== undefined) silence.onPing(origin.node);
    const isStranger = origin === undefined ? !isMeant : members.other(origin.node) === undefined;
    if (isStranger || !seeker.hasSearched) seeker.meet(origin ?? from);
    else if (!isMeant) teller.introduce(origin ?? from);
  }

  #onAccusation(message: MemberMessage & { kind: 'suspect' | 'dead' }, sender: PeerAddress): void {
    const { clock, members, silence, teller } = this.deps;
    const { kind, node, incarnation, from } = message;
    // The other side of a healed partition reports deaths of members that answer here. Those get time to refute.
    const isGone = kind === 'dead' && (from === node || silence.silent.has(node));
    if (isGone) members.dead({ node, incarnation, from }, clock.monotonicMs());
    else members.suspect({ node, incarnation, from }, clock.monotonicMs());
    if (node === members.me.name) teller.introduce(sender);
    teller.wakeUp.notify();
  }
}
