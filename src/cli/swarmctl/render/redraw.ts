import { fit } from './text.js';

/**
 * The text that replaces a terminal's last rows by these lines. The next redraw needs each line to take exactly one row,
 * so lines are cut to the width, if it is given. The last column stays free: some terminals wrap once it is written.
 */
export function redraw(rowsBefore: number, lines: readonly string[], width = 0): string {
  const back = rowsBefore === 0 ? '' : `\u001b[${rowsBefore}A\u001b[J`;
  return back + lines.map((line) => `${width > 0 ? fit(line, width - 1) : line}\n`).join('');
}
