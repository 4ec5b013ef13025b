import { describe, expect, it } from 'vitest';

import { runVolumeScenario } from './volume-scenario.js';

/** Number of runs. `SIM_SEED` replays a single seed. */
const SEEDS = Number(process.env['SIM_SEEDS'] ?? 8);
const REPLAYED = process.env['SIM_SEED'];

const seeds = REPLAYED === undefined ? Array.from({ length: SEEDS }, (_, i) => i + 1) : [Number(REPLAYED)];

describe('volumes under faults of machines, plugins and operators', () => {
  it.each(seeds)('are where their tasks are and nowhere else (seed %i)', async (seed) => {
    const { calls } = await runVolumeScenario(seed);
    expect(calls).toBeGreaterThan(10);
  });

  it('do the same every time for one seed', async () => {
    expect(await runVolumeScenario(7001)).toEqual(await runVolumeScenario(7001));
  });
});
