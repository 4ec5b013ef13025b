import { WireType } from '@bufbuild/protobuf/wire';

import { InternalRaftRequestSchema, StoreActionKind, StoreActionSchema } from '../api/index.js';
import { tagOf, VarintReader } from '../base/index.js';
import type { TableName } from './tables.js';

/** What an action of the log changes, without the object, which makes up nearly all of it. */
export interface ActionOutline {
  readonly kind: StoreActionKind;
  readonly table: TableName;
  readonly id: string;
  /** The encoded action. */
  readonly bytes: Uint8Array;
}

/** The id of an object, its first field in every table. */
const OBJECT_ID = tagOf(1, WireType.LengthDelimited);

const KINDS: ReadonlyMap<number, StoreActionKind> = new Map(
  [StoreActionKind.STORE_ACTION_CREATE, StoreActionKind.STORE_ACTION_UPDATE, StoreActionKind.STORE_ACTION_REMOVE].map(
    (kind) => [kind, kind],
  ),
);

interface Tags {
  readonly requestId: number;
  readonly action: number;
  readonly kind: number;
  /** The tables by the tags of their objects. */
  readonly tables: ReadonlyMap<number, TableName>;
}

/** Found on first use, because a start without a log needs none. */
let knownTags: Tags | undefined;

function findTags(): Tags {
  const { id, action } = InternalRaftRequestSchema.field;
  const objects = StoreActionSchema.oneofs.flatMap(({ fields }) => fields);
  return {
    requestId: tagOf(id.number, WireType.Varint),
    action: tagOf(action.number, WireType.LengthDelimited),
    kind: tagOf(StoreActionSchema.field.action.number, WireType.Varint),
    tables: new Map(
      objects.map((field) => [tagOf(field.number, WireType.LengthDelimited), field.localName as TableName]),
    ),
  };
}

/**
 * Outlines the actions of a log entry in the form in which managers write them.
 * @returns undefined for any other form. The general decoder must judge that.
 */
export function outlineRequest(request: Uint8Array): readonly ActionOutline[] | undefined {
  const tags = (knownTags ??= findTags());
  const reader = new VarintReader(request);
  if (request[0] === tags.requestId) {
    reader.at = 1;
    reader.skipNumber();
  }
  const outlines: ActionOutline[] = [];
  while (reader.at < request.length) {
    if (reader.number() !== tags.action) return undefined;
    const end = reader.endOfString();
    const outline = outlineAction(request, reader, end, tags);
    if (outline === undefined) return undefined;
    outlines.push(outline);
    reader.at = end;
  }
  return outlines;
}

function outlineAction(request: Uint8Array, reader: VarintReader, end: number, tags: Tags): ActionOutline | undefined {
  const start = reader.at;
  if (!(end <= request.length) || reader.number() !== tags.kind) return undefined;
  const kind = KINDS.get(reader.number());
  const table = tags.tables.get(reader.number());
  if (kind === undefined || table === undefined || reader.endOfString() !== end) return undefined;
  if (reader.number() !== OBJECT_ID) return undefined;
  const endOfId = reader.endOfString();
  // Written so that NaN does not pass.
  if (!(endOfId > reader.at && endOfId <= end)) return undefined;
  const id = Buffer.from(request.buffer, request.byteOffset + reader.at, endOfId - reader.at).toString();
  return { kind, table, id, bytes: request.subarray(start, end) };
}
