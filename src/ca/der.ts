// DER for what every node needs and node:crypto lacks: a certificate's exact names, its path length and its
// algorithms, a CSR, and a key encrypted as Docker reads it. The X.509 library is too large for workers.
import { invalid, type SwarmError } from '../base/index.js';

/** A DER element. `raw` includes tag and length. */
export interface DerElement {
  readonly tag: number;
  readonly content: Uint8Array;
  readonly raw: Uint8Array;
}

/** DER tags that keys and certificates use. Source: X.690. */
export const Tag = {
  BOOLEAN: 0x01,
  INTEGER: 0x02,
  OCTET_STRING: 0x04,
  BIT_STRING: 0x03,
  OID: 0x06,
  SEQUENCE: 0x30,
  SET: 0x31,
  CONTEXT_0: 0xa0,
  CONTEXT_3: 0xa3,
} as const;

/** Encodes an element. */
export function der(tag: number, ...contents: readonly Uint8Array[]): Uint8Array {
  const length = contents.reduce((sum, content) => sum + content.length, 0);
  return Buffer.concat([Uint8Array.of(tag), lengthBytes(length), ...contents]);
}

/** Encodes a small non-negative INTEGER. */
export function derInteger(value: number): Uint8Array {
  const bytes: number[] = [];
  for (let rest = value; rest > 0; rest = Math.floor(rest / 256)) bytes.unshift(rest % 256);
  return derUnsigned(Uint8Array.from(bytes));
}

/** Encodes an INTEGER of any size from its big-endian bytes, which may begin with zeros. */
export function derUnsigned(bytes: Uint8Array): Uint8Array {
  const start = bytes.findIndex((byte) => byte !== 0);
  if (start < 0) return der(Tag.INTEGER, Uint8Array.of(0));
  const wouldBeNegative = (bytes[start] ?? 0) >= 0x80;
  return der(Tag.INTEGER, new Uint8Array(wouldBeNegative ? 1 : 0), bytes.subarray(start));
}

/** Decodes an INTEGER. Throws if it is negative or has more than 48 bits. */
export function integerValue(content: Uint8Array): number {
  if (content.length === 0 || content.length > 6 || (content[0] ?? 0) >= 0x80) throw malformed();
  return content.reduce((value, byte) => value * 256 + byte, 0);
}

/** Tags of the string types whose characters have one byte each. Source: X.680 8.6. */
const BYTE_STRINGS = [0x12, 0x13, 0x14, 0x16, 0x1a];
const UTF8_STRING = 0x0c;
const BMP_STRING = 0x1e;

/** Decodes a string of any type but UniversalString. */
export function textValue(element: DerElement | undefined): string {
  const { tag = 0, content = new Uint8Array() } = element ?? {};
  if (BYTE_STRINGS.includes(tag)) return Buffer.from(content).toString('latin1');
  if (tag === UTF8_STRING) return new TextDecoder().decode(content);
  if (tag === BMP_STRING) return new TextDecoder('utf-16be').decode(content);
  throw malformed();
}

/** Encodes an OBJECT IDENTIFIER. `hex` is its encoded content. */
export function derOid(hex: string): Uint8Array {
  return der(Tag.OID, Buffer.from(hex, 'hex'));
}

/** Splits `bytes` into elements. Throws InvalidArgument if bytes are left over or missing. */
export function readElements(bytes: Uint8Array): readonly DerElement[] {
  const elements: DerElement[] = [];
  let at = 0;
  while (at < bytes.length) {
    const tag = bytes[at] ?? 0;
    const [length, start] = readLength(bytes, at + 1);
    if (start + length > bytes.length) throw malformed();
    elements.push({ tag, content: bytes.subarray(start, start + length), raw: bytes.subarray(at, start + length) });
    at = start + length;
  }
  return elements;
}

/** Decodes a single SEQUENCE and returns its elements. */
export function readSequence(bytes: Uint8Array): readonly DerElement[] {
  const [element, ...rest] = readElements(bytes);
  if (element === undefined || rest.length > 0) throw malformed();
  return children(element);
}

/** The elements of a SEQUENCE. */
export function children(element: DerElement | undefined): readonly DerElement[] {
  return readElements(contentOf(element, Tag.SEQUENCE));
}

/** The content of an element. Throws if the tag differs. */
export function contentOf(element: DerElement | undefined, tag: number): Uint8Array {
  if (element?.tag !== tag) throw malformed();
  return element.content;
}

/** Whether an element is this OBJECT IDENTIFIER. `hex` is its encoded content. */
export function isOid(element: DerElement | undefined, hex: string): boolean {
  return Buffer.from(contentOf(element, Tag.OID)).toString('hex') === hex;
}

function lengthBytes(length: number): Uint8Array {
  if (length < 0x80) return Uint8Array.of(length);
  const bytes: number[] = [];
  for (let rest = length; rest > 0; rest = Math.floor(rest / 256)) bytes.unshift(rest % 256);
  return Uint8Array.of(0x80 | bytes.length, ...bytes);
}

function readLength(bytes: Uint8Array, at: number): readonly [length: number, next: number] {
  const first = bytes[at];
  if (first === undefined) throw malformed();
  if (first < 0x80) return [first, at + 1];
  const count = first & 0x7f;
  if (count === 0 || count > 4 || at + count >= bytes.length) throw malformed();
  let length = 0;
  for (let i = 1; i <= count; i++) length = length * 256 + (bytes[at + i] ?? 0);
  return [length, at + 1 + count];
}

function malformed(): SwarmError {
  return invalid('malformed DER');
}
