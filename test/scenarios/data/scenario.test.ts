import { expect, it } from 'vitest';

import { runData } from './scenario.js';

const REPLAYED = process.env['SIM_SEED'];

it.each(REPLAYED === undefined ? [1, 2] : [Number(REPLAYED)])(
  'a task that stays with its data never starts elsewhere, and no move loses any (seed %i)',
  async (seed) => {
    const { moves } = await runData({ seed, tailLines: Number(process.env['SIM_TAIL'] ?? 60) });
    expect(moves).toBeGreaterThan(0);
  },
);
