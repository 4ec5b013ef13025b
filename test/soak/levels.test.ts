import { expect, it } from 'vitest';

import { levelsOff } from './levels.js';

const FILES = { name: 'open files', slack: 2 };
const LOG = { name: 'log', slack: 2, hasWaves: true };

it.each([
  ['a rise during the warm-up', true, FILES, (round: number) => Math.min(round, 35)],
  ['one late spike', true, FILES, (round: number) => (round === 80 ? 100 : 10)],
  ['a leak in every tenth round', false, FILES, (round: number) => Math.floor(round / 10)],
  ['waves of one height', true, LOG, (round: number) => round % 23],
  ['rising waves', false, LOG, (round: number) => (round % 23) + round / 5],
  ['a gauge that cannot be read', false, FILES, () => NaN],
])('%s levels off: %s', (_name, expected, gauge, reading) => {
  const readings = Array.from({ length: 90 }, (_, round) => reading(round));
  expect(levelsOff(gauge, readings)).toBe(expected);
});
