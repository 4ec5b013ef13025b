import { expect, it } from 'vitest';

import { runMembers } from './scenario.js';

const REPLAYED = process.env['SIM_SEED'];
const SEEDS = REPLAYED === undefined ? [4, 5, 7, 8, 10, 14, 17, 23, 92, 109, 9_800_016] : [Number(REPLAYED)];

it(`a replicated group survives a second fault (${SEEDS.map((seed) => `seed ${seed}`).join(', ')})`, async () => {
  const happened = new Set<string>();
  for (const seed of SEEDS) {
    const { seen = {} } = await runMembers({ seed, tailLines: Number(process.env['SIM_TAIL'] ?? 60) });
    for (const [what, count] of Object.entries(seen)) if (count !== 0) happened.add(what);
  }
  const all = ['stops', 'returnsInOwnVersion', 'returnsDuringDrains', 'warnedSharing', 'warnings', 'remedies'];
  expect([...happened]).toEqual(expect.arrayContaining(REPLAYED === undefined ? all : ['rows']));
});
