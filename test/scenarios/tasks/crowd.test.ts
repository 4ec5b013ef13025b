import { describe, expect, it } from 'vitest';

import { runCrowd, SMALL_CROWD } from './crowd.js';

/** Number of runs. `SIM_SEED` replays a single seed. */
const SEEDS = Number(process.env['SIM_SEEDS'] ?? 8);
const FIRST = Number(process.env['SIM_FIRST'] ?? 1);
const REPLAYED = process.env['SIM_SEED'];
const TAIL = process.env['SIM_TAIL'];
/** Number of nodes in the largest run. Its services have 50 tasks on average. */
const NODES = Number(process.env['SIM_NODES'] ?? 100);

const traced = TAIL === undefined ? {} : { tailLines: Number(TAIL) };
const seeds = REPLAYED === undefined ? Array.from({ length: SEEDS }, (_, at) => FIRST + at) : [Number(REPLAYED)];

describe('many tasks that compete for resources, under faults', () => {
  const seen = { filled: 0, taken: 0, jobTasks: 0 };

  it.each(seeds)('keep every rule and run where there is room (seed %i)', async (seed) => {
    const result = await runCrowd({ seed, ...SMALL_CROWD, ...traced });
    for (const key of ['filled', 'taken', 'jobTasks'] as const) seen[key] += result[key];
  });

  it('wait for the old task if the new one loses its node at the handover', async () => {
    const { running } = await runCrowd({ seed: 9840032, ...SMALL_CROWD, ...traced });
    expect(running).toBeGreaterThan(0);
  });

  it('keep every rule in a large cluster', { timeout: 1_200_000 }, async () => {
    const { running } = await runCrowd({
      seed: 1,
      nodes: NODES,
      services: Math.ceil(NODES / 10),
      replicasMax: 100,
      happenings: 12,
    });
    expect(running).toBeGreaterThan(NODES);
  });

  it.runIf(REPLAYED === undefined)('occurred often enough for a valid test', () => {
    expect(seen.filled).toBeGreaterThan(seeds.length);
    expect(seen.taken).toBeGreaterThan(seeds.length);
    expect(seen.jobTasks).toBeGreaterThan(seeds.length);
  });
});
