import type { Random } from './random.js';

/** Length of every object id, in characters of base 36. Source: SwarmKit's identity package. */
export const ID_LENGTH = 25;

const ID_BYTES = 17;
const DIGITS = '0123456789abcdefghijklmnopqrstuvwxyz';

/** Digits that one division yields. Its remainder, with one more byte, must fit into 31 bits. */
const DIGITS_PER_DIVISION = 4;
const DIVISOR = 36 ** DIGITS_PER_DIVISION;

/** The characters of the id that is being made. */
const codes = Array.from({ length: ID_LENGTH }, () => 0);

/**
 * A new object id: 25 characters of `0-9a-z` from 17 random bytes. The top bit is always set, so that the number always
 * has 27 digits. The first, which is therefore not evenly distributed, and the last are dropped.
 */
export function newId(random: Random): string {
  const number = new Uint8Array(random.bytes(ID_BYTES));
  number[0] = (number[0] as number) | 0x80;
  divide(number, 36);
  let rest = 0;
  for (let made = 0; made < ID_LENGTH; made++) {
    rest = made % DIGITS_PER_DIVISION === 0 ? divide(number, DIVISOR) : Math.trunc(rest / 36);
    codes[ID_LENGTH - 1 - made] = DIGITS.charCodeAt(rest % 36);
  }
  // Not joined from parts: V8 compares such texts slowly, and ids are the keys of every table.
  return String.fromCharCode(...codes);
}

/** Divides a big-endian number in place, and returns the remainder. A bigint is slower. */
function divide(number: Uint8Array, divisor: number): number {
  let rest = 0;
  for (let at = 0; at < number.length; at++) {
    rest = (rest << 8) | (number[at] as number);
    const digit = (rest / divisor) | 0;
    number[at] = digit;
    rest -= digit * divisor;
  }
  return rest;
}
