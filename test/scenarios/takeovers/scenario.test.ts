import { expect, it } from 'vitest';

import { runTakeovers } from './scenario.js';

const REPLAYED = process.env['SIM_SEED'];
const SEEDS = REPLAYED === undefined ? [1, 2, 3, 4, 5, 6] : [Number(REPLAYED)];
const NAMES = SEEDS.map((seed) => `seed ${seed}`).join(', ');

it(`a careless user goes from Compose to a stack and back, and loses nothing (${NAMES})`, async () => {
  const happened = new Set<string>();
  for (const seed of SEEDS) {
    const { seen = {} } = await runTakeovers({ seed, tailLines: Number(process.env['SIM_TAIL'] ?? 60) });
    for (const [what, count] of Object.entries(seen)) if (count !== 0) happened.add(what);
  }
  const wanted = REPLAYED === undefined ? ['takeovers', 'failedTakeovers', 'waysBack', 'warnings'] : ['rows'];
  expect([...happened]).toEqual(expect.arrayContaining(wanted));
});
