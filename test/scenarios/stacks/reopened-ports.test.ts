import { expect, it } from 'vitest';

import { PortConfig_PublishMode } from '../../../src/api/index.js';
import { PUBLISH_LABEL } from '../../../src/features/ports/model/index.js';
import { by } from '../../../src/store/index.js';
import { CRASHING_TAG } from '../takeovers/project.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

const { HOST, INGRESS } = PortConfig_PublishMode;

const PORT = { target: 6379, published: '6379' };
const REDIS = { image: 'redis:7' };
const OWN_IMAGE = { image: 'shop/db:1', volumes: [{ type: 'volume', source: 'files', target: '/files' }] };

/** The command that deploys a database and a web service. */
function deployment(swarm: ComposeSwarm, tag: string, database: typeof REDIS & Record<string, unknown>): string {
  const services = { db: { restart: 'always', ...database }, web: { image: `web:${tag}`, restart: 'always' } };
  return `stack deploy shop --yes --file ${swarm.checkOut({ file: { services, volumes: { files: {} } }, tracked: [] })}`;
}

/** A swarm whose database is open on every node, and the command that leaves it open only on its own. */
async function withOpenDatabase(nextTag: string, program = REDIS) {
  const swarm = await new ComposeSwarm().start();
  const database = { ...program, ports: [PORT] };
  await swarm.succeed(deployment(swarm, '1', { ...database, deploy: { endpoint_mode: 'vip' } }));
  await swarm.cluster.step(60_000);
  const publishMode = () =>
    swarm.cluster.view((tx) => tx.find('service', by.name('shop_db')))[0]?.spec?.endpoint?.ports[0]?.publishMode;
  return { swarm, publishMode, close: `${deployment(swarm, nextTag, database)} --new-defaults` };
}

it.each([REDIS, OWN_IMAGE])(
  "refuses a user's rollback that reopens the port of $image, until it names that",
  async (program) => {
    const { swarm, publishMode, close } = await withOpenDatabase('2', program);
    await swarm.succeed(close);
    const { text } = await swarm.run('stack rollback shop --yes --lose none');
    expect(text).toContain('this rollback opens port 6379 of the database shop_db on every node');
    expect(publishMode()).toBe(HOST);
    await swarm.succeed(`stack rollback shop --yes ${/--lose \S+@\w+/.exec(text)?.[0]}`);
    expect(publishMode()).toBe(INGRESS);
  },
);

it.each([
  ['10.0.0.0/8', '127.0.0.1', 1],
  ['127.0.0.1', '10.0.0.0/8', 0],
  ['10.0.0.0/8', '10.0.0.0/8', 0],
])('ends a rollback to a port on %s from one on %s with %i', async (earlier, present, code) => {
  const swarm = new ComposeSwarm();
  swarm.keepsStandbys = true;
  await swarm.start();
  for (const [at, address] of [earlier, present].entries()) {
    const labels = { [PUBLISH_LABEL]: `${address}:6379:6379` };
    await swarm.succeed(deployment(swarm, String(at), { ...REDIS, labels }));
    await swarm.cluster.step(60_000);
  }
  const rollback = await swarm.run('stack rollback shop --yes --lose none');
  expect(rollback.code, rollback.text).toBe(code);
  expect(rollback.text.includes(`opens port 6379 of the database shop_db on ${earlier}`)).toBe(code === 1);
});

it('undoes a failed deployment that would have closed the port', async () => {
  const { swarm, publishMode, close } = await withOpenDatabase(CRASHING_TAG);
  expect((await swarm.run(close)).code).toBe(1);
  await swarm.cluster.step(60_000);
  expect(publishMode()).toBe(INGRESS);
});
