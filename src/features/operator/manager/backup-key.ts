import { encodingOf, exactText, invalid, notText, sameBytes, soleMatch, type Random } from '../../../base/index.js';

const PREFIX = 'SWMBKP-1-';

/** Random bytes in a generated key: far too many to guess. */
const KEY_BYTES = 32;

/** Minimum length of a passphrase, in characters. Scrypt cannot protect shorter ones. */
const SECRET_CHARACTERS_MIN = 8;

/** Finds a generated key in any text: 32 bytes are 43 characters of base64. */
const GENERATED = /SWMBKP-1-[A-Za-z0-9+/]{43}(?![A-Za-z0-9+/=])/;

/** Maximum size of a key file, in bytes. */
export const BACKUP_KEY_FILE_BYTES_MAX = 64 * 2 ** 10;

/** A new key for a backup, in the form in which users keep and type it. */
export function generateBackupKey(random: Random): string {
  return PREFIX + Buffer.from(random.bytes(KEY_BYTES)).toString('base64').replaceAll('=', '');
}

export function hasGeneratedKey(text: string): boolean {
  return GENERATED.test(text);
}

/**
 * The secret to encrypt with, from a key, a passphrase or the contents of a key file. A generated key may have blanks,
 * quotes or other text around it. A passphrase loses a byte-order mark and the blanks and line ends around it, so that
 * it is the same whether it is typed or saved.
 * @throws SwarmError InvalidArgument when it is too short, an incomplete generated key, or a text with zero bytes.
 */
export function backupSecret(given: string | Uint8Array, where: string): Uint8Array {
  const bytes = typeof given === 'string' ? new TextEncoder().encode(given) : given;
  if (bytes.length > BACKUP_KEY_FILE_BYTES_MAX) {
    throw invalid(`${where}: must be at most ${BACKUP_KEY_FILE_BYTES_MAX} bytes`);
  }
  // A file that is no text may be a key, too.
  const text = exactText(bytes);
  if (text?.includes('\0') === true) throw notText(where);
  const generated = soleMatch(text ?? '', GENERATED);
  if (generated !== undefined) return new TextEncoder().encode(generated);
  if (text?.includes(PREFIX) === true) {
    const length = Math.ceil((KEY_BYTES * 4) / 3);
    throw invalid(`${where}: not a complete key, or several: ${PREFIX} and ${length} characters are expected`);
  }
  const secret = withoutLineEnds(text === undefined ? bytes : new TextEncoder().encode(text));
  if (secret.length < SECRET_CHARACTERS_MIN) {
    throw invalid(`${where}: must have at least ${SECRET_CHARACTERS_MIN} characters`);
  }
  // Earlier releases did not trim a passphrase, so its blanks counted towards the minimum length. A passphrase that
  // would be too short without them therefore keeps them.
  const trimmed = new TextEncoder().encode(text?.trim());
  return trimmed.length < SECRET_CHARACTERS_MIN ? secret : trimmed;
}

/**
 * Secrets that may open a backup: the one from {@link backupSecret}, and the other readings of a key file with which
 * stored backups are encrypted. Those are its text with its blanks, its exact bytes, and UTF-16 without a mark.
 * @throws SwarmError as {@link backupSecret}.
 */
export function openingSecrets(given: string | Uint8Array, where: string): readonly Uint8Array[] {
  const bytes = typeof given === 'string' ? new TextEncoder().encode(given) : given;
  const text = exactText(bytes);
  const current = text?.includes('\0') === true ? [] : [backupSecret(given, where)];
  const mayBeWide = encodingOf(bytes) === 'utf-8' && bytes.includes(0) && bytes.length % 2 === 0;
  const wide = mayBeWide ? ['utf-16le', 'utf-16be'].map((encoding) => new TextDecoder(encoding).decode(bytes)) : [];
  const texts = [text ?? [], ...wide.map((one) => [soleMatch(one, GENERATED) ?? one.trim(), one])];
  const others = [...texts.flat().map((one) => new TextEncoder().encode(one)), bytes].map(withoutLineEnds);
  return [...current, ...others].filter((one, at, all) => all.findIndex((other) => sameBytes(one, other)) === at);
}

function withoutLineEnds(bytes: Uint8Array): Uint8Array {
  let end = bytes.length;
  while (end > 0 && (bytes[end - 1] === 0x0a || bytes[end - 1] === 0x0d)) end--;
  return bytes.subarray(0, end);
}
