import { invalid, soleMatch, type Random } from '../base/index.js';

const PREFIX = 'SWMKEY-1-';

/** Length of a key-encrypting key. Source: SwarmKit (NaCl secretbox). */
const KEY_BYTES = 32;

/** Finds a key in a text. 32 bytes are 43 characters of base64. */
const KEY = /SWMKEY-1-[A-Za-z0-9+/]{43}(?![A-Za-z0-9+/=])/;

export function generateUnlockKey(random: Random): Uint8Array {
  return random.bytes(KEY_BYTES);
}

/** The key as users see and type it. */
export function formatUnlockKey(key: Uint8Array): string {
  return PREFIX + Buffer.from(key).toString('base64').replaceAll('=', '');
}

/**
 * Parses the unlock key in pasted text. Throws InvalidArgument "invalid key string" if there is none or more than one.
 */
export function parseUnlockKey(text: string): Uint8Array {
  const found = soleMatch(text, KEY) ?? '';
  const key = Buffer.from(found.slice(PREFIX.length), 'base64');
  if (key.length !== KEY_BYTES || formatUnlockKey(key) !== found) {
    throw invalid('invalid key string');
  }
  return key;
}
