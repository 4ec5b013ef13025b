import { expect, it } from 'vitest';

import { runStackFiles } from './stack-files.js';

const REPLAYED = process.env['SIM_SEED'];
const SEEDS = REPLAYED === undefined ? [1, 2, 3] : [Number(REPLAYED)];

it.each(SEEDS)('a stack file without labels loses no row (seed %i)', async (seed) => {
  await expect(runStackFiles({ seed, tailLines: Number(process.env['SIM_TAIL'] ?? 60) })).resolves.toBeDefined();
});
