import {
  create,
  InternalRaftRequestSchema,
  StoreActionKind,
  StoreActionSchema,
  StoreSnapshotSchema,
  toScratchBytes,
  type StoreAction,
  type StoreSnapshot,
} from '../api/index.js';
import { concatBytes } from '../base/index.js';
import type { Change } from './change.js';
import { SNAPSHOT_LISTS, TABLE_NAMES } from './tables.js';

/**
 * Encodes a `StoreSnapshot` in parts of about `partBytes`, which together are the whole message. No part splits an
 * object.
 */
export function* encodeStoreParts(store: StoreSnapshot, partBytes: number): Generator<Uint8Array, void, undefined> {
  let fields: Uint8Array[] = [];
  let bytes = 0;
  for (const table of TABLE_NAMES) {
    const list = SNAPSHOT_LISTS[table];
    const alone = create(StoreSnapshotSchema);
    for (const object of store[list]) {
      alone[list][0] = object as never;
      const field = toScratchBytes(StoreSnapshotSchema, alone);
      fields.push(field);
      bytes += field.length;
      if (bytes < partBytes) continue;
      yield concatBytes(fields);
      fields = [];
      bytes = 0;
    }
  }
  if (bytes > 0) yield concatBytes(fields);
}

/** The encoded `action` field of an `InternalRaftRequest` for one change. For short-lived use. */
export function encodeChange(change: Change): Uint8Array {
  const target = { case: change.table, value: change.new ?? change.old } as StoreAction['target'];
  const action = [create(StoreActionSchema, { action: actionKind(change), target })];
  return toScratchBytes(InternalRaftRequestSchema, create(InternalRaftRequestSchema, { action }));
}

function actionKind(change: Change): StoreActionKind {
  if (change.new === undefined) return StoreActionKind.STORE_ACTION_REMOVE;
  return change.old === undefined ? StoreActionKind.STORE_ACTION_CREATE : StoreActionKind.STORE_ACTION_UPDATE;
}
