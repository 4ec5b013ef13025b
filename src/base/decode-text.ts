import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

import { invalid, type SwarmError } from './swarm-error.js';

/** The encoding that the byte-order mark names. Without a mark it is UTF-8. */
export function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  return getBOMEncoding(bytes) ?? 'utf-8';
}

/** The text of a file, without its byte-order mark. Undefined if the bytes are invalid in that encoding. */
export function exactText(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** As {@link exactText}, with U+FFFD for invalid bytes. It is for files that are only searched. */
export function looseText(bytes: Uint8Array = new Uint8Array()): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}

/**
 * Decodes a user's file: UTF-8, or UTF-16 with a byte-order mark, with any line ends. Lines of the result end in `\n`.
 * @param where the flag and the file, for the error.
 * @throws SwarmError InvalidArgument that names the file, never its content.
 */
export function decodeText(bytes: Uint8Array, where: string): string {
  const text = exactText(bytes);
  if (text === undefined || text.includes('\0')) throw notText(where);
  return withPlainLineEnds(text);
}

export function notText(where: string): SwarmError {
  return invalid(`${where}: is not UTF-8 text: save the file as UTF-8`);
}

/** Ends all lines with LF. A lone CR ends a line only in a text without LF. Elsewhere it belongs to the value. */
function withPlainLineEnds(text: string): string {
  return text.includes('\n') ? text.replaceAll('\r\n', '\n') : text.replaceAll('\r', '\n');
}
