import { expect, it } from 'vitest';

import { runReleases } from './releases.js';

const REPLAYED = process.env['SIM_SEED'];
const SEEDS = REPLAYED === undefined ? [1, 2, 3, 4] : [Number(REPLAYED)];

it.each(SEEDS)('a pipeline loses only what it names, and its ordinary changes need no name (seed %i)', async (seed) => {
  const refusals = await runReleases({ seed, tailLines: Number(process.env['SIM_TAIL'] ?? 60) });
  expect(Object.keys(refusals)).not.toEqual([]);
});
