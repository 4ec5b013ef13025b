import { oneLine } from '../../../base/index.js';
import type { Progress } from '../../../specs/service-progress.js';
import { redraw } from '../render/redraw.js';
import type { Terminal } from '../terminal.js';

type Shown = Pick<Progress, 'name' | 'headline' | 'reasons'>;

/** A block that is higher than the terminal cannot be redrawn. Few have less than 24 rows. */
const ROWS_MAX = 23;

/** Shows each change of progress, for `--verbose`. On a terminal it redraws a block, otherwise it prints a line per change. */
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
    const text = isDrawn ? redraw(this.#drawnLines, rows, width) : changed.join('');
    this.#drawnLines = isDrawn ? rows.length : 0;
    await this.#terminal.writeError(text);
  }
}

function linesOf({ name, headline, reasons }: Shown): readonly string[] {
  return [`${name}: ${headline}`, ...reasons].map(oneLine);
}
