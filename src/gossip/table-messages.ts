import type { DescMessage, MessageInitShape } from '@bufbuild/protobuf';

import { create, gossip, toBinary } from '../api/index.js';
import { SEAL_BYTES } from './keyring.js';
import { COMPOUND_BYTES, COMPOUND_BYTES_EACH } from './messages.js';

const { MessageType, TableEventType } = gossip;

/** Space for messages in a datagram of 1,400 bytes. Source: libnetwork. */
export const DATAGRAM_PAYLOAD_BYTES = 1_400 - SEAL_BYTES - COMPOUND_BYTES;
/** Longest message about networks that fits a datagram. */
export const PAYLOAD_BYTES_MAX = DATAGRAM_PAYLOAD_BYTES - COMPOUND_BYTES_EACH - 1;

/** A value that a node has written under a key of a network. */
export interface TableEntry {
  /** The node that wrote it. */
  readonly node: string;
  readonly value: Uint8Array;
}

export interface StoredEntry extends TableEntry {
  /** Whether this node wrote it over an earlier value. Stock engines act on the difference. */
  readonly isUpdate?: boolean;
  readonly time: bigint;
  /** Set when the entry is deleted: until then the deletion is remembered. */
  readonly forgetAtMs: number | undefined;
}

export function enveloped<T extends DescMessage>(
  type: gossip.MessageType,
  schema: T,
  message: MessageInitShape<T>,
): Uint8Array {
  const data = toBinary(schema, create(schema, message));
  return toBinary(gossip.GossipMessageSchema, create(gossip.GossipMessageSchema, { type, data }));
}

/** `path` is `table/key`, and `nowMs` is monotonic. */
export function tableEvent(networkId: string, path: string, entry: StoredEntry, nowMs: number): Uint8Array {
  const { node: nodeName, time, value, forgetAtMs, isUpdate = false } = entry;
  const slash = path.indexOf('/');
  const written = isUpdate ? TableEventType.UPDATE : TableEventType.CREATE;
  return enveloped(MessageType.TABLE_EVENT, gossip.TableEventSchema, {
    type: forgetAtMs === undefined ? written : TableEventType.DELETE,
    time,
    nodeName,
    networkId,
    tableName: path.slice(0, slash),
    key: path.slice(slash + 1),
    value,
    residualReapTime: forgetAtMs === undefined ? 0 : Math.max(1, Math.floor((forgetAtMs - nowMs) / 1_000)),
  });
}

export function bulkSync(
  fields: Partial<Pick<gossip.BulkSync, 'time' | 'unsolicited' | 'nodeName' | 'networks' | 'partial'>>,
  events: readonly Uint8Array[],
): Uint8Array {
  const messages = events.map((event) => ({ payload: event }));
  const payload = enveloped(MessageType.COMPOUND, gossip.CompoundMessageSchema, { messages });
  return enveloped(MessageType.BULK_SYNC, gossip.BulkSyncSchema, { ...fields, payload });
}

/** The Lamport time after an event of another node. */
export function later(a: bigint, b: bigint): bigint {
  // The next event of this node must be later than any that it has seen.
  return b >= a ? b + 1n : a;
}
