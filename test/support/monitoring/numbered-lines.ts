import { expect } from 'vitest';

/** Gaps are named to the millisecond. */
const ROUNDING_MS = 1;

/**
 * Judges the output of `stack logs --timestamps` for a service that has printed `NAME 1` to `NAME last`. No line may be
 * there twice, and a named gap must cover the time between the neighbours of each missing one. Returns the missing numbers.
 */
export function missingNumbers(output: { out: string; err: string }, name: string, last: number): readonly number[] {
  const lines = [...output.out.matchAll(new RegExp(`^(\\S+) .*❯ ${name} (\\d+)`, 'gm'))];
  const times = new Map(lines.map(([, time = '', number]) => [Number(number), Date.parse(time)]));
  expect(lines.length, `lines of ${name}, without repeats`).toBe(times.size);
  const gaps = [...output.err.matchAll(new RegExp(`_${name}\\.1 may be missing between (\\S+) and (\\S+):`, 'g'))];
  const missing = Array.from({ length: last }, (_, at) => at + 1).filter((number) => !times.has(number));
  const found = [...times.keys()].sort((a, b) => a - b);
  const unnamed = missing.filter((number) => {
    const beforeMs = times.get(found.findLast((other) => other < number) ?? 0) ?? Infinity;
    const afterMs = times.get(found.find((other) => other > number) ?? 0) ?? beforeMs;
    return !gaps.some(
      ([, from = '', to = '']) => Date.parse(from) <= beforeMs + ROUNDING_MS && Date.parse(to) >= afterMs - ROUNDING_MS,
    );
  });
  expect(unnamed, `lines of ${name} that are missing outside of these gaps:\n${output.err}`).toEqual([]);
  return missing;
}
