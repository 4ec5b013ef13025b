import { encodingOf, invalid, sameBytes, soleMatch, type Random } from '../../../base/index.js';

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

/**
 * The secret to encrypt with, from a key, a passphrase or the contents of a key file. A generated key may have blanks,
 * quotes or other text around it. A passphrase loses a byte-order mark and the blanks and line ends around it, so that
 * it is the same whether it is typed or saved.
 * @throws SwarmError InvalidArgument when it is too short, or an incomplete generated key.
 */
export function backupSecret(given: string | Uint8Array, where: string): Uint8Array {
  const bytes = typeof given === 'string' ? new TextEncoder().encode(given) : given;
  if (bytes.length > BACKUP_KEY_FILE_BYTES_MAX) {
    throw invalid(`${where}: must be at most ${BACKUP_KEY_FILE_BYTES_MAX} bytes`);
  }
  const text = textOf(bytes);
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
 * Secrets that may open a backup: the one from {@link backupSecret} and, if they differ, the text with its blanks and
 * the exact bytes of the file, with which earlier releases encrypted.
 * @throws SwarmError as {@link backupSecret}.
 */
export function openingSecrets(given: string | Uint8Array, where: string): readonly Uint8Array[] {
  const bytes = typeof given === 'string' ? new TextEncoder().encode(given) : given;
  const text = textOf(bytes);
  const earlier = [text === undefined ? bytes : new TextEncoder().encode(text), bytes].map(withoutLineEnds);
  const all = [backupSecret(given, where), ...earlier];
  return all.filter((secret, at) => all.findIndex((other) => sameBytes(secret, other)) === at);
}

/** Undefined when the bytes are not text. Such a file may be a key, too. */
function textOf(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

function withoutLineEnds(bytes: Uint8Array): Uint8Array {
  let end = bytes.length;
  while (end > 0 && (bytes[end - 1] === 0x0a || bytes[end - 1] === 0x0d)) end--;
  return bytes.subarray(0, end);
}
