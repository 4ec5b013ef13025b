import type { raftpb } from '../../api/index.js';
import { Code, SwarmError, errorText, splitHostPort, type Clock, type Logger } from '../../base/index.js';
import { MessageType, type Message, type RaftId } from '../../raft/index.js';
import type { CallContext } from '../../rpc/index.js';
import { RAFT_TEXTS, type RaftReceiver } from '../group/index.js';
import { addressOfJoiner } from './membership-service.js';
import { fromWireMessage, messageTypeName } from './message-codec.js';
import type { PeerTransport } from './peer-transport.js';
import { memberRemoved } from './removed-member.js';
import { includeReceiver } from './snapshot-receiver.js';
import { VoteGate } from './vote-gate.js';

export interface IntakeDeps {
  readonly clock: Clock;
  readonly log: Logger;
  /** Checks the health of candidates, and learns which members are back and at which address. */
  readonly transport: Pick<PeerTransport, 'checkHealth' | 'heard' | 'reachedAt' | 'isUnsafeCandidacy'>;
  /** Node id of a member; undefined if unknown. */
  readonly nodeOf: (id: RaftId) => string | undefined;
}

/** Checks messages of other members, and passes on those that the core may see. */
export class MessageIntake {
  readonly #receiver: () => RaftReceiver | undefined;
  readonly #deps: IntakeDeps;
  readonly #log: Logger;
  readonly #votes: VoteGate;

  constructor(receiver: () => RaftReceiver | undefined, deps: IntakeDeps) {
    this.#receiver = receiver;
    this.#deps = deps;
    this.#log = deps.log;
    this.#votes = new VoteGate({
      clock: deps.clock,
      log: deps.log,
      checkHealth: (id, signal) => deps.transport.checkHealth(id, signal),
    });
  }

  /**
   * The receiver, once this manager is a member.
   * @throws SwarmError Unavailable before that.
   */
  ready(): RaftReceiver {
    const receiver = this.#receiver();
    if (receiver === undefined || receiver.memberId === 0n)
      throw new SwarmError(Code.UNAVAILABLE, RAFT_TEXTS.notYetMember);
    return receiver;
  }

  /**
   * Handles messages in the order of the calls. Drops those that SwarmKit drops.
   * @throws SwarmError InvalidArgument, PermissionDenied, NotFound for a removed sender, Unavailable.
   */
  async take(wire: raftpb.Message | undefined, context: CallContext): Promise<void> {
    const receiver = this.ready();
    const message = fromWireMessage(wire);
    if (receiver.isRemoved(message.from)) throw memberRemoved();
    this.#checkSender(message.from, context);
    this.#deps.transport.heard(message.from);
    const problem = reasonToDrop(message, receiver);
    if (problem !== undefined) this.#logDropped(message, problem);
    else if (isVoteRequest(message)) this.#votes.pass(message, () => void this.#receiveVote(message));
    else await receiver.receive(includeReceiver(message, receiver.memberId));
  }

  /** Handles a member's report of its current address. @throws SwarmError InvalidArgument when it is malformed. */
  reachedAt(id: RaftId, addr: string, { peer, remoteAddr }: CallContext): void {
    const reached = addressOfJoiner(addr, remoteAddr);
    const sourceHost = remoteAddr === '' ? undefined : splitHostPort(remoteAddr).host;
    if (this.isFrom(id, peer)) this.#deps.transport.reachedAt(id, reached, sourceHost);
  }

  /** Refuses messages that one node sends in the name of another node's member. */
  #checkSender(from: RaftId, { peer }: CallContext): void {
    if (this.isFrom(from, peer)) return;
    const sender = peer === undefined ? 'nobody' : `node ${peer.nodeId}`;
    throw new SwarmError(Code.PERMISSION_DENIED, `message: from ${from} is not the member that ${sender} is`);
  }

  /** Whether a caller may speak for this member. One that lags behind does not know the owners of newer members. */
  isFrom(id: RaftId, peer: CallContext['peer']): boolean {
    const owner = this.#deps.nodeOf(id);
    return peer !== undefined && peer.forwardedBy === undefined && (owner === undefined || owner === peer.nodeId);
  }

  async #receiveVote(message: Message): Promise<void> {
    try {
      const receiver = this.ready();
      if (this.#deps.transport.isUnsafeCandidacy(message)) this.#logDropped(message, 'other members may know more');
      else if (reasonToDrop(message, receiver) === undefined) await receiver.receive(message);
    } catch (error) {
      this.#logDropped(message, errorText(error));
    }
  }

  #logDropped({ type, from, to, term }: Message, reason: string): void {
    const fields = { type: messageTypeName(type), 'peer.id': String(from), to: String(to), 'raft.term': String(term) };
    this.#log.debug({ ...fields, reason }, 'a raft message was dropped');
  }
}

/** The reason to drop a message silently, as stock does. The sender would mistake an error for a broken connection. */
function reasonToDrop(message: Message, receiver: RaftReceiver): string | undefined {
  const { type, to } = message;
  if (type === MessageType.MsgProp) return 'proposals are made by the leader only';
  return to === receiver.memberId ? undefined : 'it is for another member';
}

function isVoteRequest({ type }: Message): boolean {
  return type === MessageType.MsgVote || type === MessageType.MsgPreVote;
}
