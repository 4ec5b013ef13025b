import { expect, it } from 'vitest';

import { checkoutOf, HANGING_TAG } from './project.js';
import { ComposeSwarm } from './swarm.js';

it('moves no volume away while a takeover may still start Compose on it', async () => {
  const swarm = await new ComposeSwarm().start();
  await swarm.composeUp('w2');
  const adopt = (tag: string) => `stack deploy app0 --adopt --yes --file ${swarm.checkOut(checkoutOf({ tag }))}`;
  const failing = swarm.begin(`${adopt(HANGING_TAG)} --timeout 20s --verbose`);
  await swarm.cluster.until(() => failing.text.includes('app0_db: 1/1'), 20_000, 'the database runs');
  const refused = await swarm.run('data move app0_pg --to w3');
  expect(refused).toEqual({ code: 1, text: expect.stringContaining('app0 is still adopting') });
  await failing.end();
  expect(swarm.files('w3', 'app0_pg')).toBeUndefined();

  await swarm.succeed(adopt('1'));
  await swarm.succeed('data move app0_pg --to w3');
});
