/**
 * The match of the pattern in the text, even if it occurs several times; undefined for none or for different matches.
 */
export function soleMatch(text: string, pattern: RegExp): string | undefined {
  const [found, ...others] = new Set(text.match(new RegExp(pattern, 'g')));
  return others.length > 0 ? undefined : found;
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
