import { expect, it } from 'vitest';

import { ConfigSchema, create, nameOf, NAMESPACE_LABEL, StackItemSchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { TestWorld } from '../../../cli/swarmctl/world.test-helper.js';
import { Connection } from '../../connection.js';
import { stackSurroundings } from './swarm-copy.js';

it('reads only the configs of the stack, and those that it names', async () => {
  const world = new TestWorld();
  for (const [name, stack] of Object.entries({ shop_own: 'shop', motto: 'blog', blog_large: 'blog' })) {
    const annotations = { name, labels: { [NAMESPACE_LABEL]: stack } };
    await world.put('config', create(ConfigSchema, { id: name, spec: { annotations } }));
  }
  const configs = [{ configName: 'motto' }, { configName: 'shop_own' }];
  const value = { task: { runtime: { case: 'container', value: { configs } } } } as const;
  const item = create(StackItemSchema, { object: { case: 'service', value } });
  const connection = new Connection(world.connect(), world.clock, NEVER);
  expect((await stackSurroundings(connection, 'shop')).configs.map(nameOf)).toEqual(['shop_own']);
  expect((await stackSurroundings(connection, 'shop', [item])).configs.map(nameOf)).toEqual(['shop_own', 'motto']);
});
