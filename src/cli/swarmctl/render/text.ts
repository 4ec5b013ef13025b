import stringWidth from 'fast-string-width';

const ELLIPSIS = '…';

/** Number of columns that a text takes in a terminal. */
export function displayWidth(text: string): number {
  return stringWidth(text);
}

/** Cuts a text to a width. An ellipsis marks the cut. */
export function fit(text: string, width: number): string {
  if (displayWidth(text) <= width) return text;
  let kept = '';
  for (const character of text) {
    if (displayWidth(kept + character + ELLIPSIS) > width) break;
    kept += character;
  }
  return width < ELLIPSIS.length ? '' : kept + ELLIPSIS;
}

/** Pads a text with blanks to a width. */
export function padded(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - displayWidth(text)));
}
