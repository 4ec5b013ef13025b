import { expect, it } from 'vitest';

import { UpdateConfig_UpdateOrder } from '../../../src/api/index.js';
import { by } from '../../../src/store/index.js';
import type { ComposeFile } from '../takeovers/project.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

type Web = Partial<ComposeFile['services'][string]> & { readonly deploy?: object };

const labels = { 'com.swarmkit.host': 'shop.test:80' };
const UPLOADS = [{ type: 'volume', source: 'uploads', target: '/uploads' } as const];

async function start() {
  const swarm = new ComposeSwarm();
  swarm.reportsFiles = true;
  await swarm.start();
  await swarm.succeed('proxy enable --detach');
  const stored = () => swarm.cluster.view((tx) => tx.find('service', by.name('shop_web'))[0]?.spec);
  /** Deploys `web` with a host name, and returns whether it starts first. */
  const deploy = async ({ deploy: section, ...web }: Web, flags = ''): Promise<boolean> => {
    const services = { web: { image: 'web:1', ...web, deploy: { labels, ...section } } };
    const file = swarm.checkOut({ file: { services, volumes: { uploads: {} } }, tracked: [] });
    await swarm.succeed(`stack deploy shop --yes --detach --file ${file} ${flags}`.trim());
    await swarm.cluster.step(30_000);
    return stored()?.update?.order === UpdateConfig_UpdateOrder.START_FIRST;
  };
  return { swarm, deploy };
}

it.for<[string, boolean, Web]>([
  ['a host name', true, {}],
  ['a volume that its replicas share', true, { volumes: UPLOADS, deploy: { replicas: 2 } }],
  ['no host name', false, { deploy: { labels: { 'com.swarmkit.host': '' } } }],
  ['a volume that it alone writes', false, { volumes: UPLOADS }],
  ['another order in its file', false, { deploy: { update_config: { order: 'stop-first' } } }],
  ['a port of its node', false, { ports: [{ target: 81, published: '81', mode: 'host' }] }],
  ['no room for a second task', false, { deploy: { placement: { max_replicas_per_node: 1 } } }],
])('a service with %s starts first: %s', async ([, startsFirst, web]) => {
  const { deploy } = await start();
  expect([await deploy(web), await deploy(web)]).toEqual([startsFirst, startsFirst]);
});

it('keeps the order of a deployed service, until the user asks for the new defaults', async () => {
  const { deploy } = await start();
  await deploy({ deploy: { update_config: { order: 'stop-first' } } });
  expect([await deploy({}), await deploy({}, '--new-defaults'), await deploy({})]).toEqual([false, true, true]);
});

it('stops first once its image is known to have a volume, without replacing the task for that', async () => {
  const { swarm, deploy } = await start();
  swarm.script = () => ({ imageVolumes: ['/content'] });
  await deploy({});
  const taskIds = () => swarm.cluster.view((tx) => tx.find('task', by.all()).map(({ id }) => id));
  const before = taskIds();
  expect([await deploy({}), await deploy({})]).toEqual([false, false]);
  expect(taskIds()).toEqual(before);
});
