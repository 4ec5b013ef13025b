/** Terminal sequences for colours, cursor movements and titles, and other control characters except tabs. */
const INVISIBLE = /(?!\t)\p{Cc}(?:\[[0-?]*[ -/]*[@-~]|\][^\p{Cc}]*\p{Cc}\\?|\([0AB])?/gu;

/** A line of output as a page can show it. A carriage return starts the line again, as in a progress bar. */
export function plainLine(text: string): string {
  const parts = text.split('\r').map((part) => part.replace(INVISIBLE, ''));
  return parts.findLast((part) => part !== '') ?? '';
}

/** Number of colours for the names of tasks. */
const HUES = 8;

/** A task always gets the same colour. */
export function hueOf(id: string): number {
  let sum = 0;
  for (const letter of id) sum = (sum * 31 + (letter.codePointAt(0) ?? 0)) % 9973;
  return sum % HUES;
}
