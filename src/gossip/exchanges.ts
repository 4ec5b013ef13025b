import { Code, concatBytes, errorText, SwarmError, within, type Clock, type Logger } from '../base/index.js';
import type { Budget } from './budget.js';
import { SEAL_BYTES, type Keyring } from './keyring.js';
import { memberAddress, type GossipMember, type Members } from './members.js';
import { decodeStreamMessage, encodeStreamMessage, SEALED, type StreamMessage } from './messages.js';
import { withNumber } from './msgpack.js';
import type { Tables } from './tables.js';
import type { GossipTransport, KeepAliveEnd, PeerAddress } from './transport.js';

/** Source: memberlist. */
const EXCHANGE_TIMEOUT_MS = 10_000;

export interface ExchangesDeps {
  readonly clock: Clock;
  readonly budget: Budget;
  readonly log: Logger;
  readonly transport: GossipTransport;
  readonly keyring: Keyring;
  readonly members: Members;
  readonly tables: Tables;
  readonly onMerged: () => void;
  /** Receives updates about networks. */
  readonly onNews: (payload: Uint8Array) => void;
}

/** What members exchange over connections: their whole state, and their entries of networks. */
export class Exchanges {
  readonly #self: string;
  readonly #deps: ExchangesDeps;

  constructor(self: string, deps: ExchangesDeps) {
    this.#self = self;
    this.#deps = deps;
  }

  /** Answers a frame that arrived on a connection. */
  answer(frame: Uint8Array): Uint8Array | undefined {
    const message = this.#openFrame(frame);
    switch (message.kind) {
      case 'push-pull':
        // Merge first, so that the reply refutes what the other member holds against this one.
        this.#merge(message);
        return this.#sealFrame(this.#state(message.isJoin));
      case 'user':
        this.#deps.onNews(message.payload);
        return undefined;
      case 'ping': {
        const isMeant = message.node === '' || message.node === this.#self;
        return isMeant ? this.#sealFrame({ kind: 'ack', sequence: message.sequence }) : undefined;
      }
      default:
        return undefined;
    }
  }

  /** Whether a member answers on a connection before the timeout. */
  async contact(to: PeerAddress, node: string, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    try {
      return (await this.#exchange(to, { kind: 'ping', sequence: 0, node }, true, timeoutMs, signal)).kind === 'ack';
    } catch {
      signal.throwIfAborted();
      return false;
    }
  }

  /** See {@link GossipTransport.keepAlive}. Only the member of this name replies to the ping. */
  keepAlive(member: GossipMember, onStarted: () => void, signal: AbortSignal): Promise<KeepAliveEnd> {
    const frame = this.#sealFrame({ kind: 'ping', sequence: 0, node: member.name });
    return this.#deps.transport.keepAlive(memberAddress(member), frame, onStarted, signal);
  }

  /** Exchanges whole states with the member at an address. Returns its name, or undefined after a failure. */
  async exchangeState(to: PeerAddress, isJoin: boolean, signal: AbortSignal): Promise<string | undefined> {
    const { members } = this.#deps;
    const once = async (): Promise<string | undefined> => {
      const reply = await this.#exchange(to, this.#state(isJoin), true, EXCHANGE_TIMEOUT_MS, signal);
      return reply.kind === 'push-pull' ? this.#merge(reply) : undefined;
    };
    try {
      const { incarnation } = members.me;
      const name = await once();
      if (name === undefined || name === this.#self) return name;
      // If one side held the other for dead, it has ignored its networks. A second exchange carries the refutation.
      return members.me.incarnation === incarnation && members.other(name) !== undefined ? name : await once();
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.debug({ addr: to.host, error: errorText(error) }, 'cannot exchange state with a gossip member');
      return undefined;
    }
  }

  /** Sends a message about networks. Returns whether that worked. */
  async send(member: GossipMember, payload: Uint8Array, signal: AbortSignal): Promise<boolean> {
    try {
      await this.#exchange(memberAddress(member), { kind: 'user', payload }, false, EXCHANGE_TIMEOUT_MS, signal);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.debug(
        { peer: member.name, error: errorText(error) },
        'cannot send network entries to a gossip member',
      );
      return false;
    }
  }

  #state(isJoin: boolean): StreamMessage {
    const { members, tables } = this.#deps;
    return { kind: 'push-pull', isJoin, members: members.listed(), userState: tables.attachments.state(isJoin) };
  }

  /** Returns the name of the sender. */
  #merge({ members: listed, userState }: StreamMessage & { kind: 'push-pull' }): string | undefined {
    const { clock, members, tables, onMerged } = this.#deps;
    // What a lone member learns is news to nobody else.
    const isNews = members.others().length > 0;
    members.merge(listed, clock.monotonicMs());
    const name = userState.length > 0 ? tables.attachments.merge(userState, isNews) : undefined;
    onMerged();
    return name;
  }

  /** Sends a message on a connection. Resolves to the reply, or to the message itself if no reply is wanted. */
  async #exchange(
    to: PeerAddress,
    message: StreamMessage,
    wantsReply: boolean,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<StreamMessage> {
    const frame = this.#sealFrame(message);
    const { clock, transport } = this.#deps;
    const reply = await within(clock, timeoutMs, signal, (inner) => transport.exchange(to, frame, wantsReply, inner));
    return wantsReply ? this.#openFrame(reply) : message;
  }

  /** Charges the frame to the budget. The seal also authenticates its kind and its length. */
  #sealFrame(message: StreamMessage): Uint8Array {
    const plain = encodeStreamMessage(message);
    this.#deps.budget.spendConnection(plain.length);
    const head = withNumber(SEALED, plain.length + SEAL_BYTES);
    return concatBytes([head, this.#deps.keyring.seal(plain, head)]);
  }

  #openFrame(frame: Uint8Array): StreamMessage {
    if (frame[0] !== SEALED) throw new SwarmError(Code.PERMISSION_DENIED, 'a gossip frame is not encrypted');
    return decodeStreamMessage(this.#deps.keyring.open(frame.subarray(5), frame.subarray(0, 5)));
  }
}
