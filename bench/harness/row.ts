import { setting } from './quick.js';
import { median } from '../managers/surroundings.js';

/** One result of a benchmark. */
export interface Row {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  /** The same result for a Docker engine in the same run. */
  readonly stock?: number;
}

/** A named group of measurements. */
export interface Benchmark {
  run(): Promise<readonly Row[]>;
}

/** A row; without `stock` if that was not measured. */
export function rowOf(name: string, unit: string, value: number | undefined, stock: number | undefined): Row {
  return { name, value: value ?? Number.NaN, unit, ...(stock === undefined ? {} : { stock }) };
}

/** Repeats a benchmark that measures once, and returns the medians. A row that one round lacks has no value. */
export async function inRounds<R extends Row>(measure: () => Promise<readonly R[]>): Promise<readonly R[]> {
  const rounds = setting('BENCH_ROUNDS', { usual: 3, quick: 1 });
  const all: R[] = [];
  for (let round = 0; round < rounds; round++) all.push(...(await measure()));
  const middle = (values: readonly number[]): number =>
    values.length < rounds || values.some(Number.isNaN) ? Number.NaN : median(values);
  return [...Map.groupBy(all, ({ name }) => name).values()].map((rows) => {
    const stock = rows.flatMap((row) => row.stock ?? []);
    const value = middle(rows.map((row) => row.value));
    return { ...(rows[0] as R), value, ...(stock.length === 0 ? {} : { stock: middle(stock) }) };
  });
}
