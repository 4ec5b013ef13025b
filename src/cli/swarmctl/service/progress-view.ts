import type { Progress } from '../../../specs/service-progress.js';
import { fit, oneLine } from '../render/text.js';
import type { Terminal } from '../terminal.js';

type Shown = Pick<Progress, 'name' | 'headline' | 'reasons'>;

/** A block that is higher than the terminal cannot be redrawn. Few have less than 24 rows. */
const ROWS_MAX = 23;

/** Shows progress on standard error. On a terminal it redraws a block, otherwise it prints a line per change. */
export class ProgressView {
  readonly #terminal: Terminal;
  #drawnLines = 0;
  #shown: readonly string[] = [];

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** Shows the states of services if they differ from the last ones. */
  async show(...services: readonly Shown[]): Promise<void> {
    const blocks = services.map(linesOf);
    const texts = blocks.map((lines) => `${lines.join('; ')}\n`);
    const changed = texts.filter((text, at) => text !== this.#shown[at]);
    if (changed.length === 0) return;
    this.#shown = texts;
    const width = this.#terminal.errorColumns;
    const rows = blocks.flatMap((lines) => lines.map((line, at) => (at === 0 ? line : `  ${line}`)));
    const isDrawn = width !== undefined && width > 0 && rows.length <= ROWS_MAX;
    if (!isDrawn) this.#drawnLines = 0;
    await this.#terminal.writeError(isDrawn ? this.#redrawn(rows, width) : changed.join(''));
  }

  /** Cuts lines to the terminal's width: the next redraw needs each line to take exactly one row. */
  #redrawn(lines: readonly string[], width: number): string {
    const back = this.#drawnLines === 0 ? '' : `\u001b[${this.#drawnLines}A\u001b[J`;
    this.#drawnLines = lines.length;
    // Leave the last column free: some terminals wrap as soon as it is written.
    return back + lines.map((line) => `${fit(line, width - 1)}\n`).join('');
  }
}

function linesOf({ name, headline, reasons }: Shown): readonly string[] {
  return [`${name}: ${headline}`, ...reasons].map(oneLine);
}
