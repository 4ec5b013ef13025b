import { expect, it } from 'vitest';

import { runData } from './scenario.js';

const REPLAYED = process.env['SIM_SEED'];
/** The swarm is restored from before a move whose source has become a standby copy. */
const RESTORED_SEED = 9_600_002;
const SEEDS = REPLAYED === undefined ? [1, 2, 3, 4, 5, 6, 7, 8, 9, RESTORED_SEED] : [Number(REPLAYED)];

it(`a careless user loses no data, and all runs after the corrections (${SEEDS.map((seed) => `seed ${seed}`).join(', ')})`, async () => {
  const happened = new Set<string>();
  for (const seed of SEEDS) {
    const { seen = {} } = await runData({ seed, tailLines: Number(process.env['SIM_TAIL'] ?? 60) });
    for (const [what, count] of Object.entries(seen)) if (count !== 0) happened.add(what);
  }
  const wanted =
    REPLAYED === undefined ? ['starts', 'moves', 'rows', 'handovers', 'remedies', 'leftVolumes'] : ['starts'];
  expect([...happened]).toEqual(expect.arrayContaining(wanted));
});
