import { expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

it('refuses the rollback of a stack to a port that a container holds meanwhile, also by the label', async () => {
  const swarm = await new ComposeSwarm().start();
  swarm.hasRegistry = true;
  for (const published of ['80', '81']) {
    const web = { image: 'web:1', ports: [{ mode: 'ingress', protocol: 'tcp', target: 80, published }] };
    const path = swarm.checkOut({ file: { services: { web }, volumes: {} }, tracked: [] });
    await swarm.succeed(`stack deploy shop --yes --file ${path}`);
    await swarm.cluster.step(60_000);
  }
  const live = { Id: 'c1', Names: ['/live'], State: 'running', Ports: [{ PublicPort: 80, Type: 'tcp' }] };
  for (const { executor } of swarm.cluster.machines.values()) executor.plainContainers = [live];

  const byLabel = await swarm.run('service update shop_web --label-add com.swarmkit.stack.rollback=1');
  expect([byLabel.code, byLabel.text]).toEqual([1, expect.stringContaining('shop_web.ports@')]);
  const { code, text } = await swarm.run('stack rollback shop --yes');
  expect([code, text]).toEqual([1, expect.stringContaining('live holds port 80')]);
  await swarm.succeed(`stack rollback shop --yes --detach --lose ${printedIds(text)}`);
});
