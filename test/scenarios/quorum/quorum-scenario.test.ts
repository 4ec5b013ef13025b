import { describe, expect, it } from 'vitest';

import { runQuorumScenario } from './quorum-scenario.js';

/** Number of runs. `SIM_SEED` replays a single seed. */
const SEEDS = Number(process.env['SIM_SEEDS'] ?? 8);
const FIRST = Number(process.env['SIM_FIRST'] ?? 1);
const REPLAYED = process.env['SIM_SEED'];
const TAIL = process.env['SIM_TAIL'];

const seeds = REPLAYED === undefined ? Array.from({ length: SEEDS }, (_, i) => FIRST + i) : [Number(REPLAYED)];
const VERBOSE = process.env['SIM_VERBOSE'];
const options = {
  ...(TAIL === undefined ? {} : { tailLines: Number(TAIL) }),
  ...(VERBOSE === undefined ? {} : { verbose: VERBOSE }),
};

describe('several managers under random operators and random faults', () => {
  it.each(seeds)('keep their promises and agree in the end (seed %i)', { timeout: 120_000 }, async (seed) => {
    const { trace } = await runQuorumScenario({ seed, ...options });
    expect(trace.some((line) => line.includes('leads'))).toBe(true);
  });

  it('do the same every time for one seed', { timeout: 120_000 }, async () => {
    const [first, again] = [
      await runQuorumScenario({ seed: 7001, happenings: 15 }),
      await runQuorumScenario({ seed: 7001, happenings: 15 }),
    ];
    expect(again).toEqual(first);
  });
});
