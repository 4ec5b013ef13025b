import type { Random } from './random.js';

/** Length of every object id, in characters of base 36. Source: SwarmKit's identity package. */
export const ID_LENGTH = 25;

const ID_BYTES = 17;
const TOP_BIT = 1n << BigInt(ID_BYTES * 8 - 1);

/**
 * A new object id: 25 characters of `0-9a-z` from 17 random bytes. The top bit is always set, so that the width never
 * varies. The leading character, which is therefore not evenly distributed, is dropped.
 */
export function newId(random: Random): string {
  const value = BigInt(`0x${Buffer.from(random.bytes(ID_BYTES)).toString('hex')}`);
  const digits = (value | TOP_BIT).toString(36);
  // Not a slice of the digits: V8 compares slices slowly, and ids are the keys of every table.
  const codes: number[] = [];
  for (let at = 1; at <= ID_LENGTH; at++) codes.push(digits.charCodeAt(at));
  return String.fromCharCode(...codes);
}
