import { expect, it } from 'vitest';

import { runData } from './scenario.js';

const REPLAYED = process.env['SIM_SEED'];
const SEEDS = REPLAYED === undefined ? [1, 2, 3, 4, 5, 6] : [Number(REPLAYED)];

it(`a task starts only on the files that the last one left, and alone (${SEEDS.map((seed) => `seed ${seed}`).join(', ')})`, async () => {
  const runs = [];
  for (const seed of SEEDS) runs.push(await runData({ seed, tailLines: Number(process.env['SIM_TAIL'] ?? 60) }));
  expect(runs.filter(({ moves }) => moves === 0)).toEqual([]);
  if (REPLAYED !== undefined) return;
  expect([runs.some(({ handovers }) => handovers > 0), runs.some(({ waits }) => waits > 0)]).toEqual([true, true]);
});
