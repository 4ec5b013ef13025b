import { describe, expect, it } from 'vitest';

import { runNetworks } from './scenario.js';

/** Number of runs. `SIM_SEED` replays a single seed. */
const SEEDS = Number(process.env['SIM_SEEDS'] ?? 4);
const REPLAYED = process.env['SIM_SEED'];

const seeds = REPLAYED === undefined ? Array.from({ length: SEEDS }, (_, i) => i + 1) : [Number(REPLAYED)];

describe('networks under faults of processes, machines and commands', () => {
  it.each(seeds)('lead to all healthy tasks and to no others (seed %i)', async (seed) => {
    const { trace } = await runNetworks({ seed });
    expect(trace).toContainEqual(expect.stringContaining('met: nothing is left over'));
  });

  it('do the same every time for one seed', async () => {
    expect(await runNetworks({ seed: 7001 })).toEqual(await runNetworks({ seed: 7001 }));
  });
});
