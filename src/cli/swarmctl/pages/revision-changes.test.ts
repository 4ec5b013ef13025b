import { expect, it } from 'vitest';

import { TestWorld } from '../world.test-helper.js';
import { recordRevision } from '../../../features/deployments/manager/history/stack-revision.js';
import { SeededRandom } from '../../../sim/index.js';
import { by } from '../../../store/index.js';
import { historySummary, historyText } from './revision-changes.js';

it('sums up a revision in a few words, and keeps every field for JSON', async () => {
  const world = new TestWorld();
  await world.putCluster();
  const run = async (command: string) => expect(await world.run(`${command} --detach`)).toMatchObject({ code: 0 });
  const record = () =>
    world.store.update((tx) =>
      recordRevision(tx, new SeededRandom(1), { stack: 'shop', services: tx.find('service', by.all()) }),
    );
  for (const name of 'abcdef') await run(`service create --name shop_${name} --image app:1`);
  const first = await record();
  const image = `--image hub.example:5000/team/app:2@sha256:${'0'.repeat(64)} --label com.docker.stack.image=app:2`;
  await run(`service update shop_a ${image}`);
  await run(`service update shop_b ${image}`);
  await run(
    'service update shop_c --env A=1 --replicas 2 --label a=b --label c=d --constraint node.role==worker --force',
  );
  await run('service update shop_d --replicas 2');
  await run('service update shop_e --env A=1');
  await run('service update shop_f --force');
  const second = await record();
  expect(historySummary('shop', undefined, first)).toBe('a, b, c and 3 more');
  expect(historySummary('shop', first, second)).toBe(
    'a, b: image app:2; c: labels, variables, placement and 2 more; d: replicas; and 2 more',
  );
  expect(historyText(first, second)).toMatch(/^shop_a: .*task.container.image; .*; shop_f: task.forceUpdate$/);
});
