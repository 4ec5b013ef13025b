import { expect, it } from 'vitest';

import { PortConfig_PublishMode } from '../../../src/api/index.js';
import { by } from '../../../src/store/index.js';
import { CRASHING_TAG } from '../takeovers/project.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

const { HOST, INGRESS } = PortConfig_PublishMode;

/** A swarm whose database is open on every node, and the command that leaves it open only on its own. */
async function withOpenDatabase(nextTag: string) {
  const swarm = await new ComposeSwarm().start();
  const deployment = (tag: string, deploy: object): string => {
    const db = { image: 'redis:7', restart: 'always', ports: [{ target: 6379, published: '6379' }], deploy };
    const services = { db, web: { image: `web:${tag}`, restart: 'always' } };
    return `stack deploy shop --yes --file ${swarm.checkOut({ file: { services, volumes: {} }, tracked: [] })}`;
  };
  await swarm.succeed(deployment('1', { endpoint_mode: 'vip' }));
  await swarm.cluster.step(60_000);
  const publishMode = () =>
    swarm.cluster.view((tx) => tx.find('service', by.name('shop_db')))[0]?.spec?.endpoint?.ports[0]?.publishMode;
  return { swarm, publishMode, close: `${deployment(nextTag, {})} --new-defaults` };
}

it("refuses a user's rollback that reopens a database's port, until it names that", async () => {
  const { swarm, publishMode, close } = await withOpenDatabase('2');
  await swarm.succeed(close);
  const { text } = await swarm.run('stack rollback shop --yes --lose none');
  expect(text).toContain('this rollback opens port 6379 of the database shop_db on every node');
  expect(publishMode()).toBe(HOST);
  await swarm.succeed(`stack rollback shop --yes ${/--lose \S+@\w+/.exec(text)?.[0]}`);
  expect(publishMode()).toBe(INGRESS);
});

it('undoes a failed deployment that would have closed the port', async () => {
  const { swarm, publishMode, close } = await withOpenDatabase(CRASHING_TAG);
  expect((await swarm.run(close)).code).toBe(1);
  await swarm.cluster.step(60_000);
  expect(publishMode()).toBe(INGRESS);
});
