import { expect, it } from 'vitest';

import { runCopies } from './scenario.js';

const REPLAYED = process.env['SIM_SEED'];
/** One for each kind of shape. */
const SEEDS = REPLAYED === undefined ? [0, 2, 4, 6, 8, 10, 13, 15] : [Number(REPLAYED)];

it(`no shape loses a row that nobody has given up (${SEEDS.map((seed) => `seed ${seed}`).join(', ')})`, async () => {
  const happened = new Set<string>();
  for (const seed of SEEDS) {
    const { seen = {} } = await runCopies({ seed, tailLines: Number(process.env['SIM_TAIL'] ?? 60) });
    for (const [what, count] of Object.entries(seen)) if (count !== 0) happened.add(what);
  }
  const wanted = REPLAYED === undefined ? ['warnings', 'stepsBack', 'deletions', 'remedies'] : ['rows'];
  expect([...happened]).toEqual(expect.arrayContaining(wanted));
});

it.each([
  ['a new group in which only some members find their data', 6587],
  ['a service that is created again with too many replicas to keep the volume of its image', 6696],
])('warns of %s (seed %i)', async (_, seed) => {
  const { seen } = await runCopies({ seed, tailLines: 60 });
  expect(seen?.stepsBack).toBeGreaterThan(0);
});

it.each([
  ['offers no prune of a folder that Compose has left', 7300662],
  ['names no loss of a volume that no task has created', 7300905],
  ['takes no consent from before the record was made anew', 7301377],
  ['offers no standby that spreading has deleted', 7501205],
  ['undoes a restore of a member that has shared its node', 7501356],
  ['fails over by name if the stack no longer mounts the volume', 7501864],
  ['claims no undo to a folder that a move has replaced', 7600102],
  ['names the members that an empty primary would wipe under Compose', 7900299],
  ['knows those members although their backup job was removed last', 7901338],
  ['is not certain that a standby has more than the older copy', 8000144],
  ['does not call a left copy the only one if the backup may be of it', 9200276],
  ['advises no restore of a stack whose lost node has joined again', 9840010],
])('%s (seed %i)', async (_, seed) => {
  const { seen } = await runCopies({ seed, tailLines: 60 });
  expect(seen?.rows).toBeGreaterThan(0);
});
