import { oneLine } from '../../../base/index.js';
import { displayWidth, fit, padded } from './text.js';

export interface Column {
  readonly title: string;
  /** Importance. In a narrow terminal, the column with the lowest weight is cut first. */
  readonly weight: number;
  /** Minimum useful width. A narrower column is omitted. Default: the width of the title. */
  readonly widthMin?: number;
}

const GAP = 2;

/**
 * Prints a table with aligned columns. If it exceeds `width`, empty columns are omitted first. Then columns are cut,
 * and finally omitted, starting with the lowest weight. Without `width`, everything is shown.
 */
export function renderTable(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  width: number | undefined,
): string {
  const cells = rows.map((row) => columns.map((_, at) => oneLine(row[at] ?? '')));
  const natural = columns.map((column, at) =>
    cells.reduce((widest, row) => Math.max(widest, displayWidth(row[at] ?? '')), displayWidth(column.title)),
  );
  const useful = natural.map((own, at) => (cells.some((row) => row[at] !== '') ? own : 0));
  const isTight = width !== undefined && totalWidth(natural) > width && cells.length > 0;
  const widths = width === undefined ? natural : fitted(columns, isTight ? useful : natural, width);
  const shown = columns.map((_, at) => at).filter((at) => (widths[at] ?? 0) > 0);
  const line = (texts: readonly string[]): string =>
    shown
      .map((at) => padded(fit(texts[at] ?? '', widths[at] ?? 0), widths[at] ?? 0))
      .join(' '.repeat(GAP))
      .trimEnd();
  return [line(columns.map(({ title }) => title)), ...cells.map(line)].map((text) => `${text}\n`).join('');
}

/** Column widths that fit into the total width. 0 means that the column is omitted. */
function fitted(columns: readonly Column[], natural: readonly number[], width: number): readonly number[] {
  const widths = [...natural];
  const lightestFirst = columns.map((_, at) => at).sort((a, b) => weightOf(columns, a) - weightOf(columns, b));
  for (const at of lightestFirst) {
    const excess = totalWidth(widths) - width;
    if (excess <= 0) return widths;
    const min = Math.min(columns[at]?.widthMin ?? displayWidth(columns[at]?.title ?? ''), widths[at] ?? 0);
    widths[at] = Math.max(min, (widths[at] ?? 0) - excess);
  }
  for (const at of lightestFirst.slice(0, -1)) {
    if (totalWidth(widths) <= width) return restored(widths, natural, width, lightestFirst);
    widths[at] = 0;
  }
  const last = lightestFirst.at(-1) ?? 0;
  widths[last] = Math.max(1, Math.min(widths[last] ?? 0, width));
  return restored(widths, natural, width, lightestFirst);
}

/** Gives the space of omitted columns back to cut columns, starting with the highest weight. */
function restored(
  widths: readonly number[],
  natural: readonly number[],
  width: number,
  lightestFirst: readonly number[],
): readonly number[] {
  const result = [...widths];
  for (const at of lightestFirst.toReversed()) {
    if ((result[at] ?? 0) === 0) continue;
    const spareWidth = width - totalWidth(result);
    result[at] = Math.min(natural[at] ?? 0, (result[at] ?? 0) + Math.max(0, spareWidth));
  }
  return result;
}

function totalWidth(widths: readonly number[]): number {
  const shown = widths.filter((width) => width > 0);
  return shown.reduce((sum, width) => sum + width, 0) + GAP * Math.max(0, shown.length - 1);
}

function weightOf(columns: readonly Column[], at: number): number {
  return columns[at]?.weight ?? 0;
}
