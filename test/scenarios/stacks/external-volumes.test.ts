// A task runs only on the nodes that have the volume which its user has created.
import { expect, it } from 'vitest';

import { isOnNode, isRunnable } from '../../../src/api/index.js';
import { dataRecords, externalRecords } from '../../../src/features/data/model/index.js';
import { by } from '../../../src/store/index.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

const CREATE = 'service create --name web --image web:1 --volume media:/media';

async function start() {
  const swarm = await new ComposeSwarm().start();
  swarm.hasRegistry = true;
  const volumesOn = (node: string) => swarm.machine(node).executor.localVolumes.volumes;
  const files = ['row'];
  return {
    swarm,
    volumesOn,
    share: (node: string) => volumesOn(node).set('media', { labels: {}, files, mounts: [], isShared: true }),
    places: () =>
      swarm.cluster
        .view((tx) => tx.find('task', by.all()))
        .filter((task) => isOnNode(task) && isRunnable(task))
        .map((task) => swarm.nodeOf(task))
        .sort(),
  };
}

it('lets a replica on a share fail over, but only to a node that has the share', async () => {
  const { swarm, share, places, volumesOn } = await start();
  share('w2');
  await swarm.succeed(CREATE);
  expect([places(), swarm.cluster.view(dataRecords)]).toEqual([['w2'], []]);
  swarm.cluster.crash(swarm.machine('w2'), 'machine');
  await swarm.cluster.step(60_000);
  expect((await swarm.run('task why web.1')).text).toContain('external volume media');
  share('w3');
  await swarm.cluster.step(70_000);
  expect([places(), volumesOn('m1').size]).toEqual([['w3'], 0]);
  await swarm.succeed('service rm web');
  await swarm.cluster.step(130_000);
  expect(swarm.cluster.view(externalRecords.all)).toEqual([]);
});

it('releases a stored service whose volume turns out to be a share', async () => {
  const { swarm, share } = await start();
  await swarm.succeed(`${CREATE} --constraint node.hostname==w2`);
  expect(swarm.cluster.view(dataRecords)).toHaveLength(1);
  swarm.cluster.crash(swarm.machine('w2'), 'machine');
  await swarm.cluster.step(60_000);
  share('w2');
  swarm.cluster.start(swarm.machine('w2'));
  await swarm.cluster.step(30_000);
  expect(swarm.cluster.view(dataRecords)).toEqual([]);
});

it('starts no replica of a Compose project on a node that lacks its external volume', async () => {
  const { swarm, places, volumesOn } = await start();
  volumesOn('m1').set('media', { labels: {}, files: ['row'], mounts: [] });
  const deploy = { replicas: 2, placement: { max_replicas_per_node: 1 } };
  const web = { image: 'web:1', deploy, volumes: [{ type: 'volume' as const, source: 'media', target: '/media' }] };
  const file = { services: { web }, volumes: { media: { name: 'media', external: true } } };
  const path = swarm.checkOut({ file, tracked: [] }, '/srv/shop');
  const { text } = await swarm.run(`stack deploy shop --yes --timeout 30s --file ${path}`);
  expect(text).toContain('media: the volume media on m1, so tasks run only there');
  expect([places(), volumesOn('w2').size, volumesOn('w3').size]).toEqual([['m1'], 0, 0]);
});
