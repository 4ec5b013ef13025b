import { Code } from './code.js';
import { SwarmError } from './swarm-error.js';

/** Encodings that can be detected from a file's bytes. */
export type TextEncoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/** Bytes examined to detect UTF-16 without a byte-order mark. */
const SAMPLE_BYTES = 4096;

/**
 * Detects the encoding by the byte-order mark or, without one, by zero bytes: in UTF-16, text that is mostly ASCII has
 * one in every second place. Everything else counts as UTF-8.
 */
export function encodingOf(bytes: Uint8Array): TextEncoding {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  const sample = bytes.subarray(0, SAMPLE_BYTES);
  const zeros = [0, 0];
  sample.forEach((byte, at) => {
    if (byte === 0) zeros[at % 2] = (zeros[at % 2] ?? 0) + 1;
  });
  const [even = 0, odd = 0] = zeros;
  const many = sample.length / 4;
  if (odd > many && even < odd / 8) return 'utf-16le';
  if (even > many && odd < even / 8) return 'utf-16be';
  return 'utf-8';
}

/**
 * Decodes the text of a file: UTF-8 or UTF-16, with or without a byte-order mark, with any line ends. Lines of the
 * result end in `\n`.
 * @param where the flag and the file, for error messages.
 * @throws SwarmError InvalidArgument that names the unreadable line, never its content.
 */
export function decodeText(bytes: Uint8Array, where: string): string {
  const encoding = encodingOf(bytes);
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw unreadable(where, encoding === 'utf-8' ? undecodableLine(bytes) : undefined, 'is not UTF-8 text');
  }
  const lines = withPlainLineEnds(text);
  const zero = lines.indexOf('\0');
  if (zero >= 0) throw unreadable(where, lineAt(lines, zero), 'contains a NUL byte');
  return lines;
}

/**
 * The match of the pattern in the text, even if it occurs several times; undefined for none or for different matches.
 */
export function soleMatch(text: string, pattern: RegExp): string | undefined {
  const [found, ...others] = new Set(text.match(new RegExp(pattern, 'g')));
  return others.length > 0 ? undefined : found;
}

/** A lone CR ends a line only in a text without LF. Elsewhere it belongs to the value. */
function withPlainLineEnds(text: string): string {
  return text.includes('\n') ? text.replaceAll('\r\n', '\n') : text.replaceAll('\r', '\n');
}

function undecodableLine(bytes: Uint8Array): number {
  const lineEnd = bytes.includes(0x0a) ? 0x0a : 0x0d;
  let line = 1;
  for (let from = 0; from < bytes.length; line++) {
    const end = bytes.indexOf(lineEnd, from);
    const next = end < 0 ? bytes.length : end + 1;
    try {
      new TextDecoder('utf-8', { fatal: true }).decode(bytes.subarray(from, next));
    } catch {
      break;
    }
    from = next;
  }
  return line;
}

function lineAt(text: string, position: number): number {
  return text.slice(0, position).split('\n').length;
}

function unreadable(where: string, line: number | undefined, why: string): SwarmError {
  const place = line === undefined ? where : `${where}, line ${line}`;
  return new SwarmError(Code.INVALID_ARGUMENT, `${place}: ${why}: save the file as UTF-8`);
}

/** `1 task`, `2 tasks`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

const NAMED_MAX = 10;

/** The first names in alphabetical order, and the number of the others. */
export function listOf(names: readonly string[], most = NAMED_MAX): string {
  const more = names.length > most ? ` and ${names.length - most} more` : '';
  return `${names.toSorted().slice(0, most).join(', ')}${more}`;
}

/** Compares texts by their code units, so that the order is the same on every machine. */
export function compareTexts(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** Splits a text at the first separator. The second part is undefined if there is none. */
export function cutAt(text: string, separator: string): readonly [before: string, after: string | undefined] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + separator.length)];
}

/** Characters that move the cursor, change colours or change the writing direction. */
export const CONTROL_CHARACTERS = /[\p{Control}\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]+/gu;

/** A whole escape sequence that sets a colour or a style. */
const STYLE_SEQUENCE = /\p{Control}\[[\d;:]*m/gu;

/** One line that is safe to write to a terminal. */
export function printable(line: string): string {
  return line.replace(STYLE_SEQUENCE, '').replace(CONTROL_CHARACTERS, ' ');
}

/** The text on one line, without control characters: it may come from any node. */
export function oneLine(text: string): string {
  return printable(text).trim();
}
