import type { DescField, DescMessage, Message, MessageInitShape, MessageShape } from '@bufbuild/protobuf';
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire';

import { Code, Pace, SwarmError, errorText, type Clock } from '../base/index.js';

import {
  create,
  fromBinary,
  toScratchBytes,
  TunnelMessageSchema,
  type PartCache,
  type TunnelMessage,
} from '../api/index.js';
import { encodingInPlace } from './tunnel-bytes.js';

/** Lists with fewer items are encoded in one go. */
const ITEMS_AT_ONCE = 64;

/** Replies with fewer bytes are decoded in one go. */
const BYTES_AT_ONCE = 64 * 1024;

/** The only field of a reply that may be long: the list of objects. */
type ListField = DescField & { readonly fieldKind: 'list'; readonly message: DescMessage };

/** The result is for short-lived use: see `scratchBytes`. */
export function encodeMessage<D extends DescMessage>(schema: D, message: MessageInitShape<D>): Uint8Array {
  try {
    const whole = create(schema, message);
    const isTunnel = (schema as DescMessage) === TunnelMessageSchema;
    return (isTunnel ? encodingInPlace(whole as TunnelMessage) : undefined) ?? toScratchBytes(schema, whole);
  } catch (error) {
    throw unencodable(error);
  }
}

export function decodeMessage<D extends DescMessage>(schema: D, bytes: Uint8Array, parts?: PartCache): MessageShape<D> {
  try {
    return fromBinary(schema, bytes, parts);
  } catch (error) {
    throw undecodable(error);
  }
}

/**
 * Encodes a reply with a long list in steps, yielding to the event loop in between: a hundred thousand tasks take
 * seconds. Returns undefined if the list is short.
 */
export function encodeLongList(
  schema: DescMessage,
  reply: unknown,
  clock: Clock,
  signal: AbortSignal,
): Promise<Uint8Array> | undefined {
  const field = listFieldOf(schema);
  if (field === undefined) return undefined;
  const fields = reply as Readonly<Record<string, readonly Message[] | undefined>>;
  const items = fields[field.localName];
  if (items === undefined || items.length < ITEMS_AT_ONCE) return undefined;
  return encodeInTurns(
    field,
    items,
    encodeMessage(schema, { ...fields, [field.localName]: [] }),
    new Pace(clock, signal),
  );
}

/** Decodes a large reply in steps, as {@link encodeLongList} encodes it. Returns undefined if it is small. */
export function decodeLongList<D extends DescMessage>(
  schema: D,
  bytes: Uint8Array,
  clock: Clock,
  signal: AbortSignal,
): Promise<MessageShape<D>> | undefined {
  const field = listFieldOf(schema);
  if (field === undefined || bytes.length < BYTES_AT_ONCE) return undefined;
  return decodeInTurns(schema, field, bytes, new Pace(clock, signal)).catch((error: unknown) => {
    throw signal.aborted ? error : undecodable(error);
  });
}

function listFieldOf(schema: DescMessage): ListField | undefined {
  const [field, ...others] = schema.fields.filter(
    (each): each is ListField => each.fieldKind === 'list' && each.message !== undefined,
  );
  return others.length === 0 ? field : undefined;
}

async function encodeInTurns(
  field: ListField,
  items: readonly Message[],
  rest: Uint8Array,
  pace: Pace,
): Promise<Uint8Array> {
  const parts = [rest];
  const writer = new BinaryWriter();
  for (const item of items) {
    writer.tag(field.number, WireType.LengthDelimited).bytes(encodeMessage(field.message, item));
    if (!pace.isDue()) continue;
    parts.push(writer.finish());
    await pace.rest();
  }
  parts.push(writer.finish());
  return joined(parts, pace);
}

async function joined(parts: readonly Uint8Array[], pace: Pace): Promise<Uint8Array> {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
    if (pace.isDue()) await pace.rest();
  }
  return bytes;
}

/** Decodes the list item by item, and all other fields together at the end. */
async function decodeInTurns<D extends DescMessage>(
  schema: D,
  field: ListField,
  bytes: Uint8Array,
  pace: Pace,
): Promise<MessageShape<D>> {
  const reader = new BinaryReader(bytes);
  const items: Message[] = [];
  const others: Uint8Array[] = [];
  while (reader.pos < reader.len) {
    const start = reader.pos;
    const [number, type] = reader.tag();
    if (number === field.number && type === WireType.LengthDelimited) {
      items.push(fromBinary(field.message, reader.bytes()));
    } else {
      reader.skip(type, number);
      others.push(bytes.subarray(start, reader.pos));
    }
    if (pace.isDue()) await pace.rest();
  }
  return Object.assign(fromBinary(schema, await joined(others, pace)), { [field.localName]: items });
}

function undecodable(error: unknown): SwarmError {
  const text = `grpc: failed to unmarshal the received message: ${errorText(error)}`;
  return new SwarmError(Code.INTERNAL, text, { cause: error });
}

function unencodable(error: unknown): SwarmError {
  return new SwarmError(Code.INTERNAL, `grpc: error while marshaling: ${errorText(error)}`, { cause: error });
}
