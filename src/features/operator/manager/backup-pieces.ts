import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';

import {
  create,
  fromBinary,
  toBinary,
  BackupEndSchema,
  BackupPieceSchema,
  ClusterSnapshotSchema,
  SnapshotSchema,
  StoreSnapshotSchema,
  type BackupEnd,
  type BackupHeader,
  type BackupPiece,
  type ClusterSnapshot,
  type StoreSnapshot,
} from '../../../api/index.js';
import { Code, sleep, SwarmError, type Clock } from '../../../base/index.js';
import { encodeStoreParts, Sharing, SNAPSHOT_LISTS, TABLE_NAMES } from '../../../store/index.js';

/** A piece ends after this many encoded bytes: about a millisecond of work. */
const PIECE_BYTES = 64 * 2 ** 10;

/** Contents of a backup. */
export interface BackupContents {
  readonly header: BackupHeader;
  /** The members at that moment, and the Raft ids that must never be used again. */
  readonly membership: ClusterSnapshot;
  readonly store: StoreSnapshot;
}

/** Encodes the contents in pieces, without splitting an object. Yields to the event loop between them. */
export async function* encodePieces(
  { header, membership, store }: BackupContents,
  deps: { readonly clock: Clock },
  signal: AbortSignal,
): AsyncGenerator<BackupPiece, void, undefined> {
  yield create(BackupPieceSchema, { piece: { case: 'header', value: header } });
  yield statePiece(toBinary(SnapshotSchema, create(SnapshotSchema, { membership })));
  for (const part of encodeStoreParts(store, PIECE_BYTES)) {
    yield statePiece(storePart(part));
    await sleep(deps.clock, 0, signal);
  }
  yield create(BackupPieceSchema, { piece: { case: 'end', value: endOf(store) } });
}

function statePiece(value: Uint8Array): BackupPiece {
  return create(BackupPieceSchema, { piece: { case: 'state', value } });
}

function storePart(part: Uint8Array): Uint8Array {
  return new BinaryWriter().tag(SnapshotSchema.field.store.number, WireType.LengthDelimited).bytes(part).finish();
}

/** Number of objects in each table, in the order of the tables. */
function endOf(store: StoreSnapshot): BackupEnd {
  const counts = TABLE_NAMES.map((table) => ({ table, count: BigInt(store[SNAPSHOT_LISTS[table]].length) }));
  return create(BackupEndSchema, { counts });
}

/** Reassembles pieces, which must come in order. Refuses pieces that do not form a complete backup. */
export class PieceCollector {
  readonly #membership = create(ClusterSnapshotSchema);
  readonly #store = create(StoreSnapshotSchema);
  // Equal specs of tasks are shared from the start: 100,000 separate ones would not fit into memory.
  readonly #sharing = new Sharing(new Map());
  #header: BackupHeader | undefined;
  #end: BackupEnd | undefined;

  /** @throws SwarmError DataLoss if the piece is not expected at this point. */
  add({ piece }: BackupPiece): void {
    if (this.#end !== undefined) throw outOfPlace('something follows the end');
    switch (piece.case) {
      case 'header':
        if (this.#header !== undefined) throw outOfPlace('there is a second header');
        this.#header = piece.value;
        return;
      case 'state':
        if (this.#header === undefined) throw outOfPlace('the header is missing');
        return this.#addState(piece.value);
      case 'end':
        this.#end = piece.value;
        return;
      case undefined:
        throw outOfPlace('a piece holds nothing that this program knows');
    }
  }

  /** Returns all contents. @throws SwarmError DataLoss when something is missing. */
  finish(): BackupContents {
    const header = this.#header;
    if (header === undefined || this.#end === undefined) throw outOfPlace('its end is missing');
    const found = endOf(this.#store);
    for (const { table, count } of this.#end.counts) {
      const own = found.counts.find((each) => each.table === table)?.count ?? 0n;
      if (own !== count) throw outOfPlace(`${own} of ${count} objects of the table ${table} are there`);
    }
    checkCluster(header, this.#store);
    return { header, membership: this.#membership, store: this.#store };
  }

  #addState(bytes: Uint8Array): void {
    const part = fromBinary(SnapshotSchema, bytes);
    this.#membership.members.push(...(part.membership?.members ?? []));
    this.#membership.removed.push(...(part.membership?.removed ?? []));
    for (const table of TABLE_NAMES) {
      const target: unknown[] = this.#store[SNAPSHOT_LISTS[table]];
      for (const object of part.store?.[SNAPSHOT_LISTS[table]] ?? []) target.push(this.#sharing.share(table, object));
    }
  }
}

function checkCluster({ clusterId, rootCaDigest }: BackupHeader, { clusters }: StoreSnapshot): void {
  const [cluster] = clusters;
  if (clusters.length !== 1 || cluster?.id !== clusterId) throw outOfPlace(`it does not hold the cluster ${clusterId}`);
  if ((cluster.rootCa?.caCertHash ?? '') !== rootCaDigest) throw outOfPlace('the root CA is not the one of its header');
}

function outOfPlace(why: string): SwarmError {
  return new SwarmError(Code.DATA_LOSS, `the backup is incomplete: ${why}`);
}
