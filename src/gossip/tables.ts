import type { DescMessage, MessageInitShape } from '@bufbuild/protobuf';

import { create, fromBinary, toBinary, gossip } from '../api/index.js';
import { sameBytes } from '../base/index.js';
import { Broadcasts } from './broadcasts.js';

const { EventType, MessageType, TableEventType } = gossip;

/** How long to remember a deleted entry, so that a late update does not bring it back. Source: libnetwork. */
const DELETED_KEPT_MS = 30 * 60_000;
/** How long to remember that a node left a network: a little longer than its entries. Source: libnetwork. */
const LEFT_KEPT_MS = DELETED_KEPT_MS + 25_000;
/**
 * The deletion of an unknown entry is passed on only if it must be remembered for longer than this. Source: libnetwork.
 */
const DELETION_TOLD_MS = DELETED_KEPT_MS / 6;
/** Entries of a bulk exchange are not passed on while more updates than this are waiting. Source: libnetwork. */
const WAITING_MAX = 500;

/** A node's membership in a network, present or past. */
interface Attachment {
  readonly time: bigint;
  /** When to forget it, in monotonic time; undefined while the node is in the network. */
  readonly forgetAtMs: number | undefined;
}

/** A value that a node has written under a key of a network. */
export interface TableEntry {
  /** The node that wrote it. */
  readonly node: string;
  readonly value: Uint8Array;
}

interface StoredEntry extends TableEntry {
  readonly time: bigint;
  /** Set when the entry is deleted: until then the deletion is remembered. */
  readonly forgetAtMs: number | undefined;
}

export interface TablesDeps {
  readonly nowMs: () => number;
  readonly monotonicMs: () => number;
  readonly isMember: (node: string) => boolean;
  /** Called when entries of a network have changed and must be read again. */
  readonly onChanged: (networkId: string) => void;
}

/**
 * The nodes in each network, and the tables of this node's networks: Docker's networkdb. Each node writes its own
 * entries with Lamport times, and every node passes on what is new to it.
 */
export class Tables {
  /** Updates about nodes and networks, for all members. */
  readonly news = new Broadcasts();
  readonly #self: string;
  readonly #deps: TablesDeps;
  /** Updates about the entries of a network, for the nodes in it. */
  readonly #tableNews = new Map<string, Broadcasts>();
  /** By node, then by network. */
  readonly #attachments = new Map<string, Map<string, Attachment>>();
  /** By network, then by `table/key`. */
  readonly #entries = new Map<string, Map<string, StoredEntry>>();
  readonly #nodeTimes = new Map<string, bigint>();
  #networkTime = 0n;
  #tableTime: bigint;

  constructor(self: string, deps: TablesDeps) {
    this.#self = self;
    this.#deps = deps;
    // Starting from the clock makes new entries newer than those of an earlier run under the same keys.
    this.#tableTime = BigInt(Math.floor(deps.nowMs()));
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

  tableNews(networkId: string): Broadcasts | undefined {
    return this.#tableNews.get(networkId);
  }

  /** Entries of a table by key, without deleted ones. */
  entries(networkId: string, table: string): ReadonlyMap<string, TableEntry> {
    const found = new Map<string, TableEntry>();
    const prefix = `${table}/`;
    for (const [path, entry] of this.#entries.get(networkId) ?? []) {
      if (entry.forgetAtMs === undefined && path.startsWith(prefix)) found.set(path.slice(prefix.length), entry);
    }
    return found;
  }

  join(networkId: string): void {
    if (this.#takesPart(networkId)) return;
    const time = ++this.#networkTime;
    this.#attachments.get(this.#self)?.set(networkId, { time, forgetAtMs: undefined });
    this.#tableNews.set(networkId, new Broadcasts());
    if (!this.#entries.has(networkId)) this.#entries.set(networkId, new Map());
    this.#tellNetwork(EventType.JOIN, networkId, time);
  }

  /** Forgets the entries of the network. The other nodes forget those of this node. */
  leave(networkId: string): void {
    if (!this.#takesPart(networkId)) return;
    const time = ++this.#networkTime;
    const forgetAtMs = this.#deps.monotonicMs() + LEFT_KEPT_MS;
    this.#attachments.get(this.#self)?.set(networkId, { time, forgetAtMs });
    this.#tableNews.delete(networkId);
    this.#entries.delete(networkId);
    this.#tellNetwork(EventType.LEAVE, networkId, time);
  }

  /**
   * Writes an entry of this node, in a network that it has joined. An unchanged value is not sent again, because stock
   * engines treat an update of an endpoint's location as its removal.
   */
  put(networkId: string, table: string, key: string, value: Uint8Array): void {
    const known = this.#entries.get(networkId)?.get(`${table}/${key}`);
    const isThere = known !== undefined && known.forgetAtMs === undefined;
    if (isThere && known.node === this.#self && sameBytes(known.value, value)) return;
    this.#write(isThere ? TableEventType.UPDATE : TableEventType.CREATE, networkId, `${table}/${key}`, value);
  }

  remove(networkId: string, table: string, key: string): void {
    const known = this.#entries.get(networkId)?.get(`${table}/${key}`);
    if (known === undefined || known.forgetAtMs !== undefined) return;
    this.#delete(networkId, `${table}/${key}`, known.value);
    this.#deps.onChanged(networkId);
  }

  /** Tells all members that this node is present, or leaves. */
  announce(type: gossip.EventType): void {
    const event = { type, time: ++this.#networkTime, nodeName: this.#self };
    this.news.add(`node ${this.#self}`, enveloped(MessageType.NODE_EVENT, gossip.NodeEventSchema, event));
  }

  /** Forgets the networks and entries of a member that is gone, so that it can come back. */
  forget(node: string): void {
    this.#attachments.delete(node);
    this.#nodeTimes.delete(node);
    for (const [networkId, entries] of this.#entries) {
      let hasChanged = false;
      for (const [path, entry] of entries) {
        if (entry.node !== node) continue;
        entries.delete(path);
        hasChanged ||= entry.forgetAtMs === undefined;
      }
      if (hasChanged) this.#deps.onChanged(networkId);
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

  /** The entries of some networks for one node. `isUnsolicited` asks for that node's entries in return. */
  bulk(networks: readonly string[], isUnsolicited: boolean): Uint8Array {
    const messages = networks.flatMap((networkId) =>
      [...(this.#entries.get(networkId) ?? [])].map(([path, entry]) => {
        const type = entry.forgetAtMs === undefined ? TableEventType.CREATE : TableEventType.DELETE;
        return { payload: this.#tableEvent(type, networkId, path, entry) };
      }),
    );
    return enveloped(MessageType.BULK_SYNC, gossip.BulkSyncSchema, {
      time: this.#tableTime,
      unsolicited: isUnsolicited,
      nodeName: this.#self,
      networks: [...networks],
      payload: enveloped(MessageType.COMPOUND, gossip.CompoundMessageSchema, { messages }),
    });
  }

  /**
   * Handles a message of another node. When that node asks for entries, returns its name and the networks. Throws for a
   * malformed message.
   */
  receive(
    bytes: Uint8Array,
    isBulk = false,
  ): { readonly node: string; readonly networks: readonly string[] } | undefined {
    const { type, data } = fromBinary(gossip.GossipMessageSchema, bytes);
    switch (type) {
      case MessageType.NODE_EVENT:
        this.#onNode(fromBinary(gossip.NodeEventSchema, data), bytes);
        return undefined;
      case MessageType.NETWORK_EVENT:
        this.#onNetwork(fromBinary(gossip.NetworkEventSchema, data), bytes);
        return undefined;
      case MessageType.TABLE_EVENT:
        this.#onEntry(fromBinary(gossip.TableEventSchema, data), bytes, isBulk);
        return undefined;
      case MessageType.COMPOUND:
        for (const { payload } of fromBinary(gossip.CompoundMessageSchema, data).messages)
          this.receive(payload, isBulk);
        return undefined;
      case MessageType.PUSH_PULL:
        this.#merge(fromBinary(gossip.NetworkPushPullSchema, data));
        return undefined;
      case MessageType.BULK_SYNC: {
        const { time, unsolicited, nodeName: node, networks, payload } = fromBinary(gossip.BulkSyncSchema, data);
        this.#tableTime = later(this.#tableTime, time);
        this.receive(payload, true);
        return unsolicited ? { node, networks } : undefined;
      }
      default:
        return undefined;
    }
  }

  /** Drops deleted entries and past memberships whose time is over. */
  expire(): void {
    const nowMs = this.#deps.monotonicMs();
    for (const entries of this.#entries.values()) {
      for (const [path, { forgetAtMs }] of entries) if ((forgetAtMs ?? Infinity) <= nowMs) entries.delete(path);
    }
    for (const networks of this.#attachments.values()) {
      for (const [id, { forgetAtMs }] of networks) if ((forgetAtMs ?? Infinity) <= nowMs) networks.delete(id);
    }
  }

  #write(type: gossip.TableEventType, networkId: string, path: string, value: Uint8Array): void {
    const entry = { node: this.#self, value, time: ++this.#tableTime, forgetAtMs: undefined };
    if (this.#entries.get(networkId)?.set(path, entry) === undefined) return;
    this.#tellEntry(type, networkId, path, entry);
    this.#deps.onChanged(networkId);
  }

  #merge({ time, nodeName, networks }: gossip.NetworkPushPull): void {
    this.#onNode(create(gossip.NodeEventSchema, { type: EventType.JOIN, time, nodeName }));
    for (const { leaving, ...entry } of networks) {
      const type = leaving ? EventType.LEAVE : EventType.JOIN;
      const { time, nodeName, networkId } = entry;
      this.#onNetwork(create(gossip.NetworkEventSchema, { type, time, nodeName, networkId }));
    }
  }

  /** `message` is passed on when it is new; omit it for facts from a whole state. */
  #onNode({ type, time, nodeName }: gossip.NodeEvent, message?: Uint8Array): void {
    this.#networkTime = later(this.#networkTime, time);
    if (nodeName === this.#self || !this.#deps.isMember(nodeName)) return;
    if ((this.#nodeTimes.get(nodeName) ?? 0n) >= time) return;
    this.#nodeTimes.set(nodeName, time);
    if (type === EventType.LEAVE) {
      this.forget(nodeName);
      this.#nodeTimes.set(nodeName, time);
    }
    if (message !== undefined) this.news.add(`node ${nodeName}`, message);
  }

  #onNetwork({ type, time, nodeName, networkId }: gossip.NetworkEvent, message?: Uint8Array): void {
    this.#networkTime = later(this.#networkTime, time);
    if (nodeName === this.#self || !this.#deps.isMember(nodeName)) return;
    const known = this.#attachments.get(nodeName)?.get(networkId);
    if (known === undefined ? type === EventType.LEAVE : known.time >= time) return;
    const nowMs = this.#deps.monotonicMs();
    const forgetAtMs = type === EventType.LEAVE ? nowMs + LEFT_KEPT_MS : undefined;
    const networks = this.#attachments.get(nodeName) ?? new Map<string, Attachment>();
    this.#attachments.set(nodeName, networks.set(networkId, { time, forgetAtMs }));
    if (type === EventType.LEAVE) this.#deleteOf(nodeName, networkId, nowMs + DELETED_KEPT_MS);
    if (message !== undefined) this.news.add(`network ${networkId} ${nodeName}`, message);
  }

  #deleteOf(node: string, networkId: string, forgetAtMs: number): void {
    const entries = this.#entries.get(networkId);
    const left = [...(entries ?? [])].filter(([, entry]) => entry.node === node && entry.forgetAtMs === undefined);
    for (const [path, entry] of left) entries?.set(path, { ...entry, forgetAtMs });
    if (left.length > 0) this.#deps.onChanged(networkId);
  }

  #onEntry(event: gossip.TableEvent, message: Uint8Array, isBulk: boolean): void {
    const { type, time, nodeName, networkId, tableName, key, value, residualReapTime } = event;
    this.#tableTime = later(this.#tableTime, time);
    const entries = this.#entries.get(networkId);
    if (entries === undefined) return;
    const path = `${tableName}/${key}`;
    const known = entries.get(path);
    const isDeletion = type === TableEventType.DELETE;
    if (nodeName === this.#self) {
      // From before this node left the network and joined it again. The sender has missed that.
      if (known === undefined && !isDeletion) this.#delete(networkId, path, value.slice());
      return;
    }
    if (!isPresent(this.#attachments.get(nodeName)?.get(networkId))) return;
    // Passing on the deletion of an unknown entry would only keep it circulating.
    if (known === undefined ? isDeletion && !isBulk : known.time >= time) return;
    if (known?.node === this.#self && known.forgetAtMs === undefined) {
      // Another node claims a key of this node. Only this node knows its value, so write it again.
      this.#write(TableEventType.CREATE, networkId, path, known.value);
      return;
    }
    const keptMs = residualReapTime > 0 ? residualReapTime * 1_000 : DELETED_KEPT_MS;
    const forgetAtMs = isDeletion ? this.#deps.monotonicMs() + keptMs : undefined;
    // Copy the value: it may be a slice of the state of a whole network.
    entries.set(path, { node: nodeName, value: value.slice(), time, forgetAtMs });
    const news = this.#tableNews.get(networkId);
    const isStale = known === undefined && isDeletion && keptMs <= DELETION_TOLD_MS;
    if (!isStale && !(isBulk && (news?.size ?? 0) > WAITING_MAX)) news?.add(path, message);
    this.#deps.onChanged(networkId);
  }

  /** Deletes an entry of this node, here and elsewhere. */
  #delete(networkId: string, path: string, value: Uint8Array): void {
    const forgetAtMs = this.#deps.monotonicMs() + DELETED_KEPT_MS;
    const entry = { node: this.#self, value, time: ++this.#tableTime, forgetAtMs };
    this.#entries.get(networkId)?.set(path, entry);
    this.#tellEntry(TableEventType.DELETE, networkId, path, entry);
  }

  #tellNetwork(type: gossip.EventType, networkId: string, time: bigint): void {
    const event = { type, time, nodeName: this.#self, networkId };
    const message = enveloped(MessageType.NETWORK_EVENT, gossip.NetworkEventSchema, event);
    this.news.add(`network ${networkId} ${this.#self}`, message);
  }

  #tellEntry(type: gossip.TableEventType, networkId: string, path: string, entry: StoredEntry): void {
    this.#tableNews.get(networkId)?.add(path, this.#tableEvent(type, networkId, path, entry));
  }

  #tableEvent(type: gossip.TableEventType, networkId: string, path: string, entry: StoredEntry): Uint8Array {
    const { node: nodeName, time, value, forgetAtMs } = entry;
    const slash = path.indexOf('/');
    const leftMs = forgetAtMs === undefined ? 0 : Math.max(1_000, forgetAtMs - this.#deps.monotonicMs());
    return enveloped(MessageType.TABLE_EVENT, gossip.TableEventSchema, {
      type,
      time,
      nodeName,
      networkId,
      tableName: path.slice(0, slash),
      key: path.slice(slash + 1),
      value,
      residualReapTime: Math.floor(leftMs / 1_000),
    });
  }

  #takesPart(networkId: string): boolean {
    return isPresent(this.#attachments.get(this.#self)?.get(networkId));
  }
}

function isPresent(attachment: Attachment | undefined): boolean {
  return attachment !== undefined && attachment.forgetAtMs === undefined;
}

function later(a: bigint, b: bigint): bigint {
  // The next event of this node must be later than any that it has seen.
  return b >= a ? b + 1n : a;
}

function enveloped<T extends DescMessage>(
  type: gossip.MessageType,
  schema: T,
  message: MessageInitShape<T>,
): Uint8Array {
  const data = toBinary(schema, create(schema, message));
  return toBinary(gossip.GossipMessageSchema, create(gossip.GossipMessageSchema, { type, data }));
}
