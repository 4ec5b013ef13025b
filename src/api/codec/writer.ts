import type { Message } from '@bufbuild/protobuf';
import { WireType } from '@bufbuild/protobuf/wire';

import { tagOf, VARINT_BYTES_MAX, writeVarint } from '../../base/index.js';
import type { VarintType } from './reader.js';
import { unusual } from './unusual.js';

/** Writes the fields of a message. */
export type Write<T> = (writer: Writer, message: T) => void;

/** Size of the buffer, in bytes. It grows for a larger message, and shrinks afterwards. */
const BUFFER_BYTES = 2 ** 16;

/** Longer texts are copied by Node.js. For shorter ones, the call takes longer than the copy. */
const SHORT_TEXT_MAX = 48;

/** For the items of a packed list. No field has this number. */
const NO_TAG = 0;

const KEY_TAG = tagOf(1, WireType.LengthDelimited);
const VALUE_TAG = tagOf(2, WireType.LengthDelimited);

/** Encodings of frozen parts that many messages contain. */
const kept = new WeakMap<object, Uint8Array>();

/** What generated code writes messages with. Each method takes the tag of a field, and its value. */
export class Writer {
  readonly #ordinary = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #buffer = this.#ordinary;
  /** Not `#at`: until V8 has optimized code fully, it writes such fields slowly. */
  private at = 0;

  /** Encodes a message. The result is valid until the next call. */
  encode<T>(write: Write<T>, message: T): Uint8Array {
    this.at = 0;
    try {
      write(this, message);
      return new Uint8Array(this.#buffer.buffer, 0, this.at);
    } finally {
      this.#buffer = this.#ordinary;
    }
  }

  uint32(tag: number, value: number): void {
    if (value >>> 0 !== value) throw unusual();
    this.#head(tag, value);
  }

  int32(tag: number, value: number): void {
    if ((value | 0) !== value) throw unusual();
    if (value < 0) this.int64(tag, BigInt(value));
    else this.#head(tag, value);
  }

  uint64(tag: number, value: bigint): void {
    if (this.#isSmallWritten(tag, value)) return;
    if (BigInt.asUintN(64, value) !== value) throw unusual();
    this.#reserve(2 * VARINT_BYTES_MAX);
    if (tag !== NO_TAG) this.#number(tag);
    this.at = writeVarint(this.#buffer, this.at, value);
  }

  int64(tag: number, value: bigint): void {
    if (this.#isSmallWritten(tag, value)) return;
    if (BigInt.asIntN(64, value) !== value) throw unusual();
    this.uint64(tag, BigInt.asUintN(64, value));
  }

  bool(tag: number, value: boolean): void {
    this.#head(tag, value ? 1 : 0);
  }

  float(tag: number, value: number): void {
    if (!Number.isFinite(Math.fround(value))) throw unusual();
    this.#reserve(2 * VARINT_BYTES_MAX);
    this.#number(tag);
    this.at = this.#buffer.writeFloatLE(value, this.at);
  }

  double(tag: number, value: number): void {
    if (!Number.isFinite(value)) throw unusual();
    this.#reserve(3 * VARINT_BYTES_MAX);
    this.#number(tag);
    this.at = this.#buffer.writeDoubleLE(value, this.at);
  }

  bytes(tag: number, value: Uint8Array): void {
    if (!(value instanceof Uint8Array)) throw unusual();
    this.#head(tag, value.length);
    this.#raw(value);
  }

  string(tag: number, value: string): void {
    if (typeof value !== 'string') throw unusual();
    if (value.length <= SHORT_TEXT_MAX && this.#isAsciiWritten(tag, value)) return;
    const length = Buffer.byteLength(value);
    this.#head(tag, length);
    this.#reserve(length);
    this.at += this.#buffer.write(value, this.at, length);
  }

  message<T>(tag: number, write: Write<T>, message: T): void {
    const start = this.#begin(tag);
    write(this, message);
    this.#end(start);
  }

  /** As {@link message}, for one that many others contain. If it is frozen, it is encoded only once. */
  part<T extends object>(tag: number, write: Write<T>, message: T): void {
    const known = kept.get(message);
    if (known !== undefined) return this.bytes(tag, known);
    const start = this.#begin(tag);
    write(this, message);
    if (Object.isFrozen(message)) kept.set(message, new Uint8Array(this.#buffer.subarray(start, this.at)));
    this.#end(start);
  }

  /** Writes a map with texts as keys. Its values are messages if there is `write`, else texts. */
  map<T>(tag: number, map: Readonly<Record<string, T>>, write?: Write<T>): void {
    for (const key of Object.keys(map)) {
      const start = this.#begin(tag);
      this.string(KEY_TAG, key);
      if (write === undefined) this.string(VALUE_TAG, map[key] as string);
      else this.message(VALUE_TAG, write, map[key] as T);
      this.#end(start);
    }
  }

  packed(tag: number, type: VarintType, values: readonly never[]): void {
    if (values.length === 0) return;
    const start = this.#begin(tag);
    for (const value of values) this[type](NO_TAG, value);
    this.#end(start);
  }

  unknown(fields: NonNullable<Message['$unknown']>): void {
    for (const { no, wireType, data } of fields) {
      this.#reserve(VARINT_BYTES_MAX);
      this.#number(tagOf(no, wireType));
      this.#raw(data);
    }
  }

  /** Begins a value whose length is not known yet. Returns where it starts. */
  #begin(tag: number): number {
    this.#head(tag, 0);
    return this.at;
  }

  /** Puts the length before the value. Only one byte is reserved for it, so a longer value moves. */
  #end(start: number): void {
    const length = this.at - start;
    if (length < 0x80) {
      this.#buffer[start - 1] = length;
      return;
    }
    const moved = Math.floor((31 - Math.clz32(length)) / 7);
    this.#reserve(moved);
    this.#buffer.copyWithin(start + moved, start, this.at);
    this.at = start - 1;
    this.#number(length);
    this.at += length;
  }

  /** Versions and times have at most 32 bits. Calculating with them as bigints is slow. */
  #isSmallWritten(tag: number, value: bigint): boolean {
    const small = typeof value === 'bigint' ? Number(value) : -1;
    if (small >>> 0 !== small) return false;
    this.#head(tag, small);
    return true;
  }

  #isAsciiWritten(tag: number, value: string): boolean {
    const before = this.at;
    const { length } = value;
    this.#head(tag, length);
    this.#reserve(length);
    const buffer = this.#buffer;
    const start = this.at;
    let all = 0;
    for (let at = 0; at < length; at++) all |= buffer[start + at] = value.charCodeAt(at);
    this.at = all < 0x80 ? start + length : before;
    return all < 0x80;
  }

  #head(tag: number, value: number): void {
    this.#reserve(2 * VARINT_BYTES_MAX);
    if (tag !== NO_TAG) this.#number(tag);
    this.#number(value);
  }

  /** Writes a varint of at most 32 bits. There must be space for it. */
  #number(value: number): void {
    const buffer = this.#buffer;
    let rest = value;
    for (; rest >= 0x80; rest >>>= 7) buffer[this.at++] = rest | 0x80;
    buffer[this.at++] = rest;
  }

  #raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.at);
    this.at += bytes.length;
  }

  #reserve(bytes: number): void {
    if (this.at + bytes <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(this.at + bytes + BUFFER_BYTES, 2 * this.#buffer.length));
    this.#buffer.copy(larger, 0, 0, this.at);
    this.#buffer = larger;
  }
}
