// Bulk data pass up to three managers. They lie in memory behind the head of their message, so nobody copies them to
// encode it.
import { WireType } from '@bufbuild/protobuf/wire';

import { TunnelMessageSchema, type TunnelMessage } from '../api/index.js';
import { sameBytes, scratchBytes, tagOf, VARINT_BYTES_MAX, writeVarint } from '../base/index.js';

/** Joins the chunks for one message. */
export function joinedData(chunks: readonly Uint8Array[], length: number): Uint8Array {
  const head = headOf(length);
  const whole = scratchBytes(head.length + length);
  let at = 0;
  for (const chunk of [head, ...chunks]) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole.subarray(head.length);
}

/** The encoding of a message whose data were decoded or joined; undefined for other messages. */
export function encodingInPlace({ part, $unknown }: TunnelMessage): Uint8Array | undefined {
  if (part.case !== 'data' || $unknown !== undefined) return undefined;
  const { buffer, byteOffset, length } = part.value;
  const head = headOf(length);
  if (byteOffset < head.length) return undefined;
  const whole = new Uint8Array(buffer, byteOffset - head.length, head.length + length);
  return sameBytes(head, whole.subarray(0, head.length)) ? whole : undefined;
}

function headOf(length: number): Uint8Array {
  const head = scratchBytes(1 + VARINT_BYTES_MAX);
  head[0] = tagOf(TunnelMessageSchema.field.data.number, WireType.LengthDelimited);
  return head.subarray(0, writeVarint(head, 1, BigInt(length)));
}
