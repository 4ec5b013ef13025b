import type { Message } from '@bufbuild/protobuf';
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';

import { unusual } from './unusual.js';

/** Reads fields up to `end`, into `earlier` if the message came before: protobuf merges repetitions. */
export type Read<T> = (reader: Reader, end: number, earlier: T | undefined) => T;

export type VarintType = 'bool' | 'int32' | 'uint32' | 'int64' | 'uint64';

/** Lets decoded messages share their equal parts. */
export interface PartCache {
  /** The message of this kind with this encoding. Calls `decode` if it is not known. */
  get<T>(kind: object, bytes: Uint8Array, decode: () => T): T;
}

/** Nesting at which the library takes over. It refuses a little more. */
const DEPTH_MAX = 64;

const USUAL_TYPES: ReadonlyMap<number, WireType> = new Map(
  [WireType.Varint, WireType.Bit64, WireType.LengthDelimited, WireType.Bit32].map((type) => [type, type]),
);

/** Lists to collect the characters of short texts, such as ids, by their length. */
const CODES = Array.from({ length: 33 }, (_, length) => Array.from({ length }, () => 0));

/** What generated code reads messages with. */
export class Reader extends BinaryReader {
  readonly #bytes: Uint8Array;
  readonly #parts: PartCache | undefined;
  #depth = 0;

  constructor(bytes: Uint8Array, parts: PartCache | undefined) {
    super(bytes);
    this.#bytes = bytes;
    this.#parts = parts;
  }

  /** Number and wire type of the next field, as one number. */
  nextTag(): number {
    const first = this.#bytes[this.pos] as number;
    if (first >= 8 && first < 0x80) {
      this.pos++;
      return first;
    }
    const [number, wireType] = this.tag();
    return number * 8 + wireType;
  }

  /** As the library's, but a short ASCII text leaves no garbage. */
  override string(isStrict?: boolean): string {
    const bytes = this.#bytes;
    const start = this.pos + 1;
    const codes = CODES[bytes[this.pos] as number];
    if (codes === undefined || start + codes.length > this.len) return super.string(isStrict);
    let all = 0;
    for (let at = 0; at < codes.length; at++) all |= codes[at] = bytes[start + at] as number;
    if (all >= 0x80) return super.string(isStrict);
    this.pos = start + codes.length;
    return String.fromCharCode(...codes);
  }

  message<T>(read: Read<T>, earlier?: T): T {
    return this.fields(read, this.#end(), earlier);
  }

  fields<T>(read: Read<T>, end: number, earlier?: T): T {
    if (++this.#depth > DEPTH_MAX) throw unusual();
    const message = read(this, end, earlier);
    if (this.pos !== end) throw unusual();
    this.#depth--;
    return message;
  }

  /** As {@link message}, for one that many others contain. */
  part<T>(read: Read<T>, earlier?: T): T {
    if (this.#parts === undefined) return this.message(read, earlier);
    if (earlier !== undefined) throw unusual();
    const end = this.#end();
    const message = this.#parts.get(read, this.#bytes.subarray(this.pos, end), () => this.fields(read, end));
    this.pos = end;
    return message;
  }

  /** Reads an entry of a map with texts as keys. Its value is a message if there is `read`, else a text. */
  entry<T>(map: Record<string, T | string>, read?: Read<T>): void {
    const end = this.#end();
    const key = this.#isNext(1, end) ? this.string(true) : '';
    if (key === '__proto__') throw unusual();
    if (this.#isNext(2, end)) map[key] = read === undefined ? this.string(true) : this.message(read);
    else map[key] = read === undefined ? '' : this.fields(read, this.pos);
    if (this.pos !== end) throw unusual();
  }

  packed(type: VarintType, values: unknown[]): void {
    const end = this.#end();
    while (this.pos < end) values.push(this[type]());
    if (this.pos !== end) throw unusual();
  }

  /** Keeps a field that the message does not declare. `declared` lists the numbers of those that it does. */
  unknown(message: Message, tag: number, declared: readonly number[]): void {
    const no = Math.floor(tag / 8);
    const wireType = USUAL_TYPES.get(tag % 8);
    if (declared.includes(no) || wireType === undefined) throw unusual();
    (message.$unknown ??= []).push({ no, wireType, data: this.skip(wireType, no) });
  }

  /** Reads a length. Returns where the value ends. */
  #end(): number {
    const end = this.uint32() + this.pos;
    if (end > this.len) throw unusual();
    return end;
  }

  /** Skips the tag of this length-delimited field, if it comes next. */
  #isNext(number: number, end: number): boolean {
    if (this.pos >= end || this.#bytes[this.pos] !== number * 8 + WireType.LengthDelimited) return false;
    this.pos++;
    return true;
  }
}
