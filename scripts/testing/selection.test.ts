import { describe, expect, it } from 'vitest';

import { selectEndToEnd, selectQuick } from './selection.mjs';

const JOURNEY = 'test/e2e/journeys/a.e2e.test.ts';

describe('the choice of end-to-end files', () => {
  const durations: Record<string, number> = {
    [JOURNEY]: 1_000,
    long: 1_200,
    ...Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`f${at}`, 10 + 2 * at])),
  };
  const files = Object.keys(durations);
  const select = (options = {}) => selectEndToEnd({ files, durations, minutes: 12, touched: [], turn: 1, ...options });
  const secondsOf = (some: readonly string[]) => some.reduce((sum, file) => sum + (durations[file] ?? 0), 0);

  it('has the journeys even without any time', () => {
    expect(select({ minutes: 0, touched: ['f1'] })).toMatchObject({ journeys: [JOURNEY], changed: [], rotated: [] });
  });

  it('fills the budget without exceeding it, and accounts for each file once', () => {
    for (let turn = 0; turn < 50; turn++) {
      const { journeys, changed, rotated, omitted } = select({ turn, touched: ['f7', JOURNEY] });
      const chosen = [...journeys, ...changed, ...rotated];
      const unused = 12 * 60 * 4 - secondsOf(chosen);
      expect(unused).toBeGreaterThanOrEqual(0);
      expect(omitted.filter((file: string) => secondsOf([file]) <= unused)).toEqual([]);
      expect([...chosen, ...omitted]).toHaveLength(files.length);
      expect(new Set([...chosen, ...omitted])).toEqual(new Set(files));
    }
  });

  it('takes touched files first, and leaves time for the rotation when all are touched', () => {
    const { changed, rotated } = select({ touched: files.toReversed() });
    expect(changed).toEqual(['f99', 'f98', 'f97', 'f96', 'f95']);
    expect(secondsOf(rotated)).toBeGreaterThan(800);
  });

  it('is the same for one commit, and differs for the next', () => {
    expect(select({ turn: 7 })).toEqual(select({ turn: 7 }));
    expect(select({ turn: 8 }).rotated).not.toEqual(select({ turn: 7 }).rotated);
  });

  it.each([0, 1_234, 5_000])('reaches every file within 13 commits from number %i on', (first) => {
    const run = Array.from({ length: 13 }, (_, at) => select({ turn: first + at }).rotated).flat();
    expect(files.filter((file) => !run.includes(file))).toEqual([JOURNEY]);
  });

  it('says when one file takes longer than the budget', () => {
    expect(select({ touched: ['long'] })).toMatchObject({ changed: ['long'], expectedMinutes: 20 });
  });

  it('does not take a file without a duration for free', () => {
    expect(select({ files: ['new'], minutes: 1 }).omitted).toEqual(['new']);
    expect(select({ files: ['new'], minutes: 2 }).rotated).toEqual(['new']);
  });
});

it('the quick tests have a file of each folder of src, new files, and then the fastest', () => {
  const durations = { 'src/a/slow': 9, 'src/a/slower': 10, 'src/b/one': 1, 'src/b/two': 2, 'test/c/three': 3 };
  expect(selectQuick({ files: [...Object.keys(durations), 'test/c/new'], durations, seconds: 13 })).toEqual({
    chosen: ['src/a/slow', 'src/b/one', 'test/c/new', 'src/b/two'],
    omitted: ['test/c/three', 'src/a/slower'],
  });
});
