import { fromBinary, gossip } from '../api/index.js';
import { sameBytes } from '../base/index.js';
import { Attachments, type AttachmentsDeps } from './attachments.js';
import { Broadcasts, type Spread } from './broadcasts.js';
import { fromBase64, toBase64, type SavedTables } from './snapshot.js';
import { bulkSync, later, PAYLOAD_BYTES_MAX, tableEvent, type StoredEntry, type TableEntry } from './table-messages.js';

const { EventType, MessageType, TableEventType } = gossip;

/** How long to remember a deleted entry, so that a late update does not bring it back. Source: libnetwork. */
const DELETED_KEPT_MS = 30 * 60_000;
/**
 * The deletion of an unknown entry is passed on only if it must be remembered for longer than this. Source: libnetwork.
 */
const DELETION_TOLD_MS = DELETED_KEPT_MS / 6;
/** Entries of a bulk exchange are not passed on while more updates than this are waiting. Source: libnetwork. */
const WAITING_MAX = 500;

export interface TablesDeps extends Omit<AttachmentsDeps, 'onLeft' | 'onDeparted'> {
  readonly nowMs: () => number;
  /** Called when entries of a network have changed and must be read again. */
  readonly onChanged: (networkId: string, isAddition?: boolean) => void;
}

/**
 * The nodes in each network, and the tables of this node's networks: Docker's networkdb. Each node writes its own
 * entries with Lamport times, and every node passes on what is new to it.
 */
export class Tables {
  readonly attachments: Attachments;
  readonly #self: string;
  readonly #deps: TablesDeps;
  /** Updates about the entries of a network, for the nodes in it. */
  readonly #tableNews = new Map<string, Broadcasts>();
  /** Updates of this node that fit no datagram, by network and then by `table/key`. */
  readonly #longNews = new Map<string, Map<string, Uint8Array>>();
  /** By network, then by `table/key`. */
  readonly #entries = new Map<string, Map<string, StoredEntry>>();
  #tableTime: bigint;

  constructor(self: string, deps: TablesDeps) {
    this.#self = self;
    this.#deps = deps;
    // Starting from the clock makes new entries newer than those of an earlier run under the same keys.
    this.#tableTime = BigInt(Math.floor(deps.nowMs()));
    this.attachments = new Attachments(self, {
      ...deps,
      onLeft: (node, networkId) => this.#deleteOf(node, networkId, deps.monotonicMs() + DELETED_KEPT_MS),
      onDeparted: (node) => void this.forget(node),
    });
  }

  save(): SavedTables {
    const nowMs = this.#deps.monotonicMs();
    const entries = [...this.#entries].flatMap(([networkId, stored]) =>
      [...stored].map(([path, entry]) => toBase64(tableEvent(networkId, path, entry, nowMs))),
    );
    return { networks: toBase64(this.attachments.state(false)), entries, time: String(this.#tableTime) };
  }

  restore(saved: SavedTables): void {
    this.attachments.restore(fromBase64(saved.networks));
    this.#tableTime = later(this.#tableTime, BigInt(saved.time));
    for (const networkId of this.attachments.networks()) this.#open(networkId);
    for (const text of saved.entries) {
      const event = fromBinary(gossip.TableEventSchema, fromBinary(gossip.GossipMessageSchema, fromBase64(text)).data);
      const { type, nodeName: node, time, value, residualReapTime } = event;
      const forgetAtMs =
        type === TableEventType.DELETE ? this.#deps.monotonicMs() + residualReapTime * 1_000 : undefined;
      const entry = { node, time, value, forgetAtMs, isUpdate: type === TableEventType.UPDATE };
      this.#entries.get(event.networkId)?.set(`${event.tableName}/${event.key}`, entry);
    }
  }

  /** A Lamport time after that of every entry so far. */
  nextTime(): bigint {
    return ++this.#tableTime;
  }

  /** A number by which two members compare their copies of a node's entries. */
  digest(networkId: string, owner: string): bigint {
    let sum = 0n;
    for (const { node, time, forgetAtMs } of this.#entries.get(networkId)?.values() ?? []) {
      if (node === owner && forgetAtMs === undefined) sum += time;
    }
    return BigInt.asUintN(64, sum);
  }

  /** Messages with this node's membership in a network, and with its changes there after a time. */
  ownEvents(networkId: string, since: bigint): Uint8Array[] {
    const events = [this.attachments.ownEvent(networkId)];
    for (const [path, entry] of this.#entries.get(networkId) ?? []) {
      if (entry.node !== this.#self || entry.time <= since) continue;
      events.push(tableEvent(networkId, path, entry, this.#deps.monotonicMs()));
    }
    return events;
  }

  /** One message with the waiting updates that fit no datagram. */
  takeLongNews(networkId: string): Uint8Array | undefined {
    const events = this.#longNews.get(networkId)?.values();
    if (events === undefined) return undefined;
    this.#longNews.delete(networkId);
    // Only in a bulk message does a deletion count that overtakes its entry.
    return bulkSync({ nodeName: this.#self }, [this.attachments.ownEvent(networkId), ...events]);
  }

  networksWithNews(): readonly string[] {
    return [...this.#tableNews].filter(([id, { size }]) => size > 0 || this.#longNews.has(id)).map(([id]) => id);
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
    if (this.attachments.takesPart(networkId)) return;
    this.attachments.change(EventType.JOIN, networkId);
    this.#open(networkId);
  }

  /** Forgets the entries of the network. The other nodes forget those of this node. */
  leave(networkId: string): void {
    if (!this.attachments.takesPart(networkId)) return;
    this.attachments.change(EventType.LEAVE, networkId);
    this.#longNews.delete(networkId);
    this.#tableNews.delete(networkId);
    this.#entries.delete(networkId);
  }

  /**
   * Writes an entry of this node, in a network that it has joined. An unchanged value is not sent again, because stock
   * engines treat an update of an endpoint's location as its removal.
   */
  put(networkId: string, table: string, key: string, value: Uint8Array): void {
    const known = this.#entries.get(networkId)?.get(`${table}/${key}`);
    const isThere = known !== undefined && known.forgetAtMs === undefined;
    if (isThere && known.node === this.#self && sameBytes(known.value, value)) return;
    this.#write(networkId, `${table}/${key}`, value, isThere && known.node === this.#self);
  }

  remove(networkId: string, table: string, key: string): void {
    const known = this.#entries.get(networkId)?.get(`${table}/${key}`);
    if (known === undefined || known.forgetAtMs !== undefined) return;
    this.#delete(networkId, `${table}/${key}`, known.value);
    this.#deps.onChanged(networkId);
  }

  /** Forgets the entries of a member that is gone, so that it can come back. Returns whether it had any. */
  forget(node: string): boolean {
    let hadEntries = false;
    for (const [networkId, entries] of this.#entries) {
      let hasChanged = false;
      for (const [path, entry] of entries) {
        if (entry.node !== node) continue;
        entries.delete(path);
        hasChanged ||= entry.forgetAtMs === undefined;
      }
      if (hasChanged) this.#deps.onChanged(networkId);
      hadEntries ||= hasChanged;
    }
    return hadEntries;
  }

  /**
   * The entries of some networks for one node. `unsolicited` asks for that node's entries in return. With `onlyFor`,
   * the name of that node, the entries of third members are left out.
   */
  bulk(networks: readonly string[], unsolicited: boolean, onlyFor?: string): Uint8Array {
    const nowMs = this.#deps.monotonicMs();
    const partial = onlyFor !== undefined;
    const events = networks.flatMap((networkId) => [
      // The receiver drops the entries of a node that it does not know to be in the network.
      this.attachments.ownEvent(networkId),
      ...[...(this.#entries.get(networkId) ?? [])]
        .filter(([, { node }]) => !partial || node === onlyFor || !this.#deps.isMember(node))
        .map(([path, entry]) => tableEvent(networkId, path, { ...entry, isUpdate: false }, nowMs)),
    ]);
    return bulkSync(
      { time: this.#tableTime, unsolicited, nodeName: this.#self, networks: [...networks], partial },
      events,
    );
  }

  /** Handles a message of another node, and returns it if it is a bulk message. Throws for a malformed one. */
  receive(bytes: Uint8Array, spread: Spread = 'heard'): gossip.BulkSync | undefined {
    const { type, data } = fromBinary(gossip.GossipMessageSchema, bytes);
    switch (type) {
      case MessageType.NODE_EVENT:
        this.attachments.onNode(fromBinary(gossip.NodeEventSchema, data), bytes);
        return undefined;
      case MessageType.NETWORK_EVENT:
        this.attachments.onNetwork(fromBinary(gossip.NetworkEventSchema, data), bytes);
        return undefined;
      case MessageType.TABLE_EVENT:
        this.#onEntry(fromBinary(gossip.TableEventSchema, data), bytes, spread);
        return undefined;
      case MessageType.COMPOUND:
        for (const { payload } of fromBinary(gossip.CompoundMessageSchema, data).messages)
          this.receive(payload, spread);
        return undefined;
      case MessageType.BULK_SYNC: {
        const bulk = fromBinary(gossip.BulkSyncSchema, data);
        this.#tableTime = later(this.#tableTime, bulk.time);
        this.receive(bulk.payload, 'known');
        return bulk;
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
    this.attachments.expire(nowMs);
  }

  #write(networkId: string, path: string, value: Uint8Array, isUpdate: boolean): void {
    const entry = { node: this.#self, value, time: ++this.#tableTime, forgetAtMs: undefined, isUpdate };
    if (this.#entries.get(networkId)?.set(path, entry) === undefined) return;
    this.#tellEntry(networkId, path, entry);
    this.#deps.onChanged(networkId);
  }

  #deleteOf(node: string, networkId: string, forgetAtMs: number): void {
    const entries = this.#entries.get(networkId);
    const left = [...(entries ?? [])].filter(([, entry]) => entry.node === node && entry.forgetAtMs === undefined);
    for (const [path, entry] of left) entries?.set(path, { ...entry, forgetAtMs });
    if (left.length > 0) this.#deps.onChanged(networkId);
  }

  #onEntry(event: gossip.TableEvent, message: Uint8Array, spread: Spread): void {
    const isBulk = spread !== 'heard';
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
    if (known?.node === this.#self && known.forgetAtMs === undefined) {
      // An earlier run or another node claims a key of this node. Only this node knows its value, so write it again.
      if (time >= known.time) this.#write(networkId, path, known.value, false);
      return;
    }
    if (!this.attachments.takesPart(networkId, nodeName)) return;
    // Passing on the deletion of an unknown entry would only keep it circulating.
    if (known === undefined ? isDeletion && !isBulk : known.time >= time) return;
    const keptMs = residualReapTime > 0 ? residualReapTime * 1_000 : DELETED_KEPT_MS;
    const forgetAtMs = isDeletion ? this.#deps.monotonicMs() + keptMs : undefined;
    // Copy the value: it may be a slice of the state of a whole network.
    entries.set(path, { node: nodeName, value: value.slice(), time, forgetAtMs });
    const news = this.#tableNews.get(networkId);
    const isStale = known === undefined && isDeletion && keptMs <= DELETION_TOLD_MS;
    if (!isStale && !(isBulk && (news?.size ?? 0) > WAITING_MAX)) news?.add(path, message, spread);
    this.#deps.onChanged(networkId, known === undefined);
  }

  /** Deletes an entry of this node, here and elsewhere. */
  #delete(networkId: string, path: string, value: Uint8Array): void {
    const forgetAtMs = this.#deps.monotonicMs() + DELETED_KEPT_MS;
    const entry = { node: this.#self, value, time: ++this.#tableTime, forgetAtMs };
    this.#entries.get(networkId)?.set(path, entry);
    this.#tellEntry(networkId, path, entry);
  }

  #tellEntry(networkId: string, path: string, entry: StoredEntry): void {
    const event = tableEvent(networkId, path, entry, this.#deps.monotonicMs());
    this.#tableNews.get(networkId)?.add(path, event);
    if (event.length <= PAYLOAD_BYTES_MAX) return;
    this.#longNews.set(networkId, (this.#longNews.get(networkId) ?? new Map<string, Uint8Array>()).set(path, event));
  }

  #open(networkId: string): void {
    this.#tableNews.set(networkId, new Broadcasts());
    this.#entries.set(networkId, new Map());
  }
}
