import { describe, expect, it } from 'vitest';

import { runAutomation } from './automation.js';

/** Number of runs. `SIM_SEED` replays a single seed. */
const SEEDS = Number(process.env['SIM_SEEDS'] ?? 3);
const FIRST = Number(process.env['SIM_FIRST'] ?? 1);
const REPLAYED = process.env['SIM_SEED'];
const TAIL = process.env['SIM_TAIL'];

const options = TAIL === undefined ? {} : { tailLines: Number(TAIL) };

const seeds = REPLAYED === undefined ? Array.from({ length: SEEDS }, (_, at) => FIRST + at) : [Number(REPLAYED)];

describe('what managers do by themselves, while people deploy, machines die and clocks are set', () => {
  const seen = { runs: 0, data: 0, rollbacks: 0, revisions: 0 };

  it.each(seeds)('keeps its promises, and makes no command of a person fail (seed %i)', async (seed) => {
    const result = await runAutomation({ seed, ...options });
    for (const key of ['runs', 'data', 'rollbacks', 'revisions'] as const) seen[key] += result[key];
  });

  it.runIf(REPLAYED === undefined)('happened often enough for a valid test', () => {
    expect(Math.min(...Object.values(seen))).toBeGreaterThan(0);
  });
});
