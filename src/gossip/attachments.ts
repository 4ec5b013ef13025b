import { create, fromBinary, gossip } from '../api/index.js';
import { Broadcasts } from './broadcasts.js';
import { enveloped, later } from './table-messages.js';

const { EventType, MessageType } = gossip;

/** How long to remember that a node left a network: a little longer than its entries. Source: libnetwork. */
const LEFT_KEPT_MS = 30 * 60_000 + 25_000;

/** A node's membership in a network, present or past. */
interface Attachment {
  readonly time: bigint;
  /** When to forget it, in monotonic time; undefined while the node is in the network. */
  readonly forgetAtMs: number | undefined;
}

export interface AttachmentsDeps {
  readonly monotonicMs: () => number;
  readonly isMember: (node: string) => boolean;
  /** Called when another node has joined or left a network. */
  readonly onParticipants: () => void;
  readonly onLeft: (node: string, networkId: string) => void;
  /** Called when another node leaves permanently. */
  readonly onDeparted: (node: string) => void;
}

/** Which nodes take part in which networks. */
export class Attachments {
  /** Updates about nodes and networks, for all members. */
  readonly news = new Broadcasts();
  readonly #self: string;
  readonly #deps: AttachmentsDeps;
  /** By node, then by network. */
  readonly #attachments = new Map<string, Map<string, Attachment>>();
  readonly #nodeTimes = new Map<string, bigint>();
  #networkTime = 0n;

  constructor(self: string, deps: AttachmentsDeps) {
    this.#self = self;
    this.#deps = deps;
    this.#attachments.set(self, new Map());
  }

  /** Networks that this node has joined. */
  networks(): readonly string[] {
    const own = [...(this.#attachments.get(this.#self) ?? [])];
    return own.filter(([, attachment]) => isPresent(attachment)).map(([id]) => id);
  }

  /** The other nodes in the network. */
  participants(networkId: string): readonly string[] {
    return [...this.#attachments]
      .filter(([node, networks]) => node !== this.#self && isPresent(networks.get(networkId)))
      .map(([node]) => node);
  }

  takesPart(networkId: string, node = this.#self): boolean {
    return isPresent(this.#attachments.get(node)?.get(networkId));
  }

  /** Joins or leaves a network. */
  change(type: gossip.EventType, networkId: string): void {
    const forgetAtMs = type === EventType.LEAVE ? this.#deps.monotonicMs() + LEFT_KEPT_MS : undefined;
    this.#attachments.get(this.#self)?.set(networkId, { time: ++this.#networkTime, forgetAtMs });
    this.news.add(`network ${networkId} ${this.#self}`, this.ownEvent(networkId));
  }

  /** The message that says whether this node is in a network. */
  ownEvent(networkId: string): Uint8Array {
    const own = this.#attachments.get(this.#self)?.get(networkId);
    const type = isPresent(own) ? EventType.JOIN : EventType.LEAVE;
    const event = { type, time: own?.time ?? this.#networkTime, nodeName: this.#self, networkId };
    return enveloped(MessageType.NETWORK_EVENT, gossip.NetworkEventSchema, event);
  }

  /** Tells all members that this node is present, or leaves. */
  announce(type: gossip.EventType): void {
    const event = { type, time: ++this.#networkTime, nodeName: this.#self };
    this.news.add(`node ${this.#self}`, enveloped(MessageType.NODE_EVENT, gossip.NodeEventSchema, event));
  }

  forget(node: string): void {
    this.#attachments.delete(node);
    this.#nodeTimes.delete(node);
  }

  expire(nowMs: number): void {
    for (const networks of this.#attachments.values()) {
      for (const [id, { forgetAtMs }] of networks) if ((forgetAtMs ?? Infinity) <= nowMs) networks.delete(id);
    }
  }

  /**
   * The whole state for another member. With `isJoin`, renews this node's memberships, which the other may have
   * forgotten.
   */
  state(isJoin: boolean): Uint8Array {
    const mine = this.#attachments.get(this.#self) ?? new Map<string, Attachment>();
    if (isJoin) {
      const time = ++this.#networkTime;
      for (const [networkId, attachment] of mine) mine.set(networkId, { ...attachment, time });
    }
    const networks = [...this.#attachments].flatMap(([nodeName, attachments]) =>
      [...attachments].map(([networkId, { time, forgetAtMs }]) => ({
        networkId,
        time,
        nodeName,
        leaving: forgetAtMs !== undefined,
      })),
    );
    const state = { time: this.#networkTime, networks, nodeName: this.#self };
    return enveloped(MessageType.PUSH_PULL, gossip.NetworkPushPullSchema, state);
  }

  /** Takes over the {@link state} of the process before this one. */
  restore(state: Uint8Array): void {
    const saved = decodeState(state);
    this.#networkTime = saved.time;
    for (const { nodeName, networkId, time, leaving } of saved.networks) {
      const forgetAtMs = leaving ? this.#deps.monotonicMs() + LEFT_KEPT_MS : undefined;
      const networks = this.#attachments.get(nodeName) ?? new Map<string, Attachment>();
      this.#attachments.set(nodeName, networks.set(networkId, { time, forgetAtMs }));
    }
  }

  /** Merges the {@link state} of another member and returns its name. With `isNews`, passes on joins and leaves. */
  merge(state: Uint8Array, isNews: boolean): string {
    const { time: sentTime, nodeName: sender, networks } = decodeState(state);
    this.onNode(create(gossip.NodeEventSchema, { type: EventType.JOIN, time: sentTime, nodeName: sender }));
    for (const { leaving, time, nodeName, networkId } of networks) {
      const type = leaving ? EventType.LEAVE : EventType.JOIN;
      const event = create(gossip.NetworkEventSchema, { type, time, nodeName, networkId });
      const isTold = isNews && this.takesPart(networkId, nodeName) === leaving;
      this.onNetwork(
        event,
        isTold ? enveloped(MessageType.NETWORK_EVENT, gossip.NetworkEventSchema, event) : undefined,
      );
    }
    return sender;
  }

  /** `message` is passed on when it is new; omit it for facts from a whole state. */
  onNode({ type, time, nodeName }: gossip.NodeEvent, message?: Uint8Array): void {
    this.#networkTime = later(this.#networkTime, time);
    if (nodeName === this.#self || !this.#deps.isMember(nodeName)) return;
    if ((this.#nodeTimes.get(nodeName) ?? 0n) >= time) return;
    this.#nodeTimes.set(nodeName, time);
    if (type === EventType.LEAVE) {
      this.forget(nodeName);
      this.#deps.onDeparted(nodeName);
      this.#nodeTimes.set(nodeName, time);
    }
    if (message !== undefined) this.news.add(`node ${nodeName}`, message);
  }

  onNetwork({ type, time, nodeName, networkId }: gossip.NetworkEvent, message?: Uint8Array): void {
    this.#networkTime = later(this.#networkTime, time);
    if (nodeName === this.#self || !this.#deps.isMember(nodeName)) return;
    const known = this.#attachments.get(nodeName)?.get(networkId);
    if (known === undefined ? type === EventType.LEAVE : known.time >= time) return;
    const nowMs = this.#deps.monotonicMs();
    const forgetAtMs = type === EventType.LEAVE ? nowMs + LEFT_KEPT_MS : undefined;
    const networks = this.#attachments.get(nodeName) ?? new Map<string, Attachment>();
    this.#attachments.set(nodeName, networks.set(networkId, { time, forgetAtMs }));
    if (type === EventType.LEAVE) this.#deps.onLeft(nodeName, networkId);
    this.#deps.onParticipants();
    if (message !== undefined) this.news.add(`network ${networkId} ${nodeName}`, message, 'heard');
  }
}

function decodeState(state: Uint8Array): gossip.NetworkPushPull {
  return fromBinary(gossip.NetworkPushPullSchema, fromBinary(gossip.GossipMessageSchema, state).data);
}

function isPresent(attachment: Attachment | undefined): boolean {
  return attachment !== undefined && attachment.forgetAtMs === undefined;
}
