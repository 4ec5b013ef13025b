// A simulated file is only a name. One that ends in `SERIES=NUMBER` is a row, wherever it lies. A writer overwrites its
// file with ever higher numbers, so a row stands for all earlier ones of its series.

/** The highest number of each series. */
export type Rows = ReadonlyMap<string, number>;

const ROW = /([^/:=]+)=(\d+)(?:\.large)?$/;

export function seriesOf(file: string): string | undefined {
  return ROW.exec(file)?.[1];
}

export function isRow(file: string): boolean {
  return ROW.test(file);
}

export function rowsIn(files: readonly string[]): Map<string, number> {
  const rows = new Map<string, number>();
  for (const file of files) {
    const [, series, number] = ROW.exec(file) ?? [];
    if (series !== undefined) rows.set(series, Math.max(Number(number), rows.get(series) ?? 0));
  }
  return rows;
}

/** Those of the wanted rows that the others do not include. */
export function lacking(wanted: Rows, rows: Rows): Rows {
  return new Map([...wanted].filter(([series, number]) => (rows.get(series) ?? 0) < number));
}

/** Whether `files` have all that `wanted` have: each row or a later one, and each other file. */
export function contains(files: readonly string[], wanted: readonly string[]): boolean {
  const hasOtherFiles = wanted.every((file) => isRow(file) || files.includes(file));
  return hasOtherFiles && lacking(rowsIn(wanted), rowsIn(files)).size === 0;
}

export function rowsText(rows: Rows): string {
  const [series, number] = [...rows].at(-1) ?? [];
  return `the row ${series}=${number}${rows.size > 1 ? ` and ${rows.size - 1} more` : ''}`;
}
