import { expect, it } from 'vitest';

import { ComposeSwarm } from '../takeovers/swarm.js';

/** @param replicas of each service, by its name. All are members of one group. */
function deployment(swarm: ComposeSwarm, tag: string, replicas: Readonly<Record<string, number>>): string {
  const services = Object.entries(replicas).map(([name, count]) => {
    const deploy = { replicas: count, update_config: { parallelism: 2 }, labels: { 'com.swarmkit.member-of': 'db' } };
    return [name, { image: `member:${tag}`, restart: 'always', deploy }] as const;
  });
  const file = swarm.checkOut({ file: { services: Object.fromEntries(services), volumes: {} }, tracked: [] });
  return `stack deploy shop --file ${file}`;
}

it('plans an outage for the only member of a group, and one wave for each of several', async () => {
  const swarm = await new ComposeSwarm().start();
  await swarm.succeed(`${deployment(swarm, '1', { db: 1 })} --yes`);
  expect(await swarm.succeed(`${deployment(swarm, '2', { db: 1 })} --plan`)).toContain('restart, with a short outage');
  await swarm.succeed(`${deployment(swarm, '1', { db: 3 })} --yes`);
  const plan = await swarm.succeed(`${deployment(swarm, '2', { db: 3 })} --plan --verbose`);
  expect(plan.match(/wave \d/g)).toEqual(['wave 1', 'wave 2', 'wave 3']);
});

it('plans no wait for members whose group keeps its majority without a node that is down', async () => {
  const swarm = await new ComposeSwarm().start(['m1', 'w2', 'w3', 'w4', 'w5']);
  const five = { db1: 1, db2: 1, db3: 1, db4: 1, db5: 1 };
  await swarm.succeed(`${deployment(swarm, '1', five)} --yes`);
  swarm.cluster.crash(swarm.machine('w5'), 'machine');
  await swarm.cluster.step(60_000);
  const plan = await swarm.succeed(`${deployment(swarm, '2', five)} --plan`);
  expect(plan).toMatch(/^warning: the update of db\d will wait for node w5, which is down$/m);
  expect(plan).not.toContain('cannot be scheduled');
});
