/** Maximum size of a 64-bit varint, in bytes. */
export const VARINT_BYTES_MAX = 10;

const SMALL_MAX = BigInt(Number.MAX_SAFE_INTEGER);

/** The number before a field, which names the field and the kind of its value. */
export function tagOf(fieldNumber: number, wireType: number): number {
  return fieldNumber * 8 + wireType;
}

/** Writes a protobuf varint at `start`. Returns where it ends. */
export function writeVarint(bytes: Uint8Array, start: number, value: number | bigint): number {
  const isSmall = typeof value === 'number' || value <= SMALL_MAX;
  return isSmall ? writeSmall(bytes, start, Number(value)) : writeLarge(bytes, start, value);
}

/** Reads an encoded message, as far as it has the expected form. Beyond its end, every number is NaN. */
export class VarintReader {
  at = 0;

  constructor(readonly bytes: Uint8Array) {}

  /** The next number; NaN if it has more than 49 bits. */
  number(): number {
    let value = 0;
    for (let factor = 1; factor < 2 ** 49; factor *= 0x80) {
      const byte = this.bytes[this.at++] ?? Number.NaN;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    return Number.NaN;
  }

  /** Skips a number of any size. */
  skipNumber(): void {
    while ((this.bytes[this.at++] ?? 0) >= 0x80);
  }

  /** Reads the length of a byte string. Returns where the string ends, which may be beyond the message. */
  endOfString(): number {
    const length = this.number();
    return this.at + length;
  }

  /** The next byte string; undefined if the message ends before it does. */
  string(): Uint8Array | undefined {
    const end = this.endOfString();
    const start = this.at;
    this.at = end;
    return end <= this.bytes.length ? this.bytes.subarray(start, end) : undefined;
  }
}

function writeSmall(bytes: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes[at++] = (rest % 0x80) | 0x80;
  bytes[at++] = rest;
  return at;
}

/** Writes the lowest 28 bits, then the others: arithmetic with bigints is slow. */
function writeLarge(bytes: Uint8Array, start: number, value: bigint): number {
  const low = Number(BigInt.asUintN(28, value));
  for (let at = 0; at < 4; at++) bytes[start + at] = (low >>> (7 * at)) | 0x80;
  return writeSmall(bytes, start + 4, Number(value >> 28n));
}
