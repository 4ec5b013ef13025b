import { expect, it } from 'vitest';

import { Control, Mount_Type, NAMESPACE_LABEL } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { oldCopyLabels, RESTORE_ASIDE_CONTENT } from '../../../src/features/data/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';

const REMOVE = 'stack rm --volumes --yes staging';
const of = (stack: string) => ({ [NAMESPACE_LABEL]: stack });

/** A manager, and a worker that runs the tasks. */
async function begin() {
  const cluster = new SimCluster({ seed: 1 });
  await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
  const worker = cluster.addWorker();
  const dial = () => cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
  const run = (command: string) =>
    cluster.wait(Object.assign(new TestWorld(), { clock: cluster.clock, channel: dial() }).run(command), 120_000);
  const deploy = async (stack: string, source: string, isExternal = false) => {
    const mounts = [
      { type: Mount_Type.VOLUME, source, target: `/${stack}`, volumeOptions: { labels: isExternal ? {} : of(stack) } },
    ];
    const spec = {
      annotations: { name: `${stack}_db`, labels: { ...of(stack), 'com.swarmkit.data': 'stay' } },
      task: {
        runtime: { case: 'container' as const, value: { image: 'a', mounts } },
        placement: { constraints: ['node.role==worker'] },
      },
      mode: { case: 'replicated' as const, value: { replicas: 1n } },
    };
    await cluster.wait(createClient(Control, dial()).createService({ spec }, { signal: NEVER }));
    await cluster.step(10_000);
  };
  const create = (name: string, labels = {}) => cluster.wait(worker.executor.localVolumes.create(name, labels, NEVER));
  const volumes = () => [...worker.executor.localVolumes.volumes.keys()].sort();
  return { cluster, worker, run, deploy, create, volumes };
}

it('deletes a volume with its record and the files that a restore has put aside, also after stack rm', async () => {
  const { run, deploy, create, volumes } = await begin();
  await deploy('staging', 'staging_pg');
  await create('staging_pg.swarmkit-old-20270101-030000', oldCopyLabels(RESTORE_ASIDE_CONTENT, 'staging'));
  await create('staging_notes');
  await create('staging_eu_pg', of('staging_eu'));
  await run('stack rm staging');
  expect(await run(REMOVE)).toMatchObject({ code: 0, err: expect.stringContaining('with staging_pg.swarmkit-old-') });
  expect([volumes(), (await run('data ls -q')).out]).toEqual([['staging_eu_pg', 'staging_notes'], '']);
});

it.each<[string, (swarm: Awaited<ReturnType<typeof begin>>) => Promise<unknown>]>([
  ['it is external', ({ create, deploy }) => create('pg', of('staging')).then(() => deploy('staging', 'pg', true))],
  ['the stack did not create it', ({ create, deploy }) => create('pg').then(() => deploy('staging', 'pg'))],
  ['it belongs to stack shop', ({ create, deploy }) => create('pg', of('shop')).then(() => deploy('staging', 'pg'))],
  ['service shop_db uses it', ({ deploy }) => deploy('staging', 'pg').then(() => deploy('shop', 'pg', true))],
  ['no service of the stack mounts it', ({ create }) => create('pg', of('staging'))],
  [
    'stack shop has used it',
    async ({ deploy, run }) => {
      await deploy('staging', 'pg');
      await deploy('shop', 'pg', true);
      await run('stack rm shop');
    },
  ],
])('keeps a volume because %s, also when the command is repeated', async (reason, prepare) => {
  const swarm = await begin();
  await prepare(swarm);
  await swarm.cluster.step(5_000);
  for (let round = 0; round < 2; round++) {
    expect(await swarm.run(REMOVE)).toMatchObject({ code: 0, err: expect.stringContaining(reason) });
    expect(swarm.volumes()).toEqual(['pg']);
  }
});

it.each([
  ['has only the name of an old copy', {}],
  ['was set aside because somebody had written to it', oldCopyLabels('files that a move has replaced', 'staging')],
  ['a restore has put aside for another stack', oldCopyLabels(RESTORE_ASIDE_CONTENT, 'shop')],
])('keeps and names a volume that %s', async (_, labels) => {
  const { run, deploy, create, volumes } = await begin();
  const name = 'staging_pg.swarmkit-old-20270101-030000';
  await deploy('staging', 'staging_pg');
  await create(name, labels);
  expect(await run(REMOVE)).toMatchObject({ code: 0, err: expect.stringContaining(`keep volume ${name} on`) });
  expect(volumes()).toEqual([name]);
});

it('fails for a node that is down, and finishes when that is back', async () => {
  const { cluster, worker, run, deploy, volumes } = await begin();
  await deploy('staging', 'staging_pg');
  cluster.crash(worker, 'machine');
  await cluster.step(60_000);
  expect(await run(REMOVE)).toMatchObject({
    code: 1,
    err: expect.stringMatching(/cannot remove volume staging_pg .* is down/),
  });
  cluster.start(worker);
  await cluster.step(30_000);
  expect([(await run(REMOVE)).code, volumes()]).toEqual([0, []]);
});

it('hands no stack back to Compose while the node of its data is down', async () => {
  const { cluster, worker, run, deploy, volumes } = await begin();
  await deploy('staging', 'staging_pg');
  cluster.crash(worker, 'machine');
  await cluster.step(60_000);
  const back = () => run('stack rm --to-compose --yes --verbose staging');
  expect(await back()).toMatchObject({ code: 1, err: expect.stringMatching(/nothing was removed: .* is down/) });
  cluster.start(worker);
  await cluster.step(30_000);
  expect((await back()).out).toMatch(/removed service staging_db\n.*docker compose -p staging up -d/s);
  expect([volumes(), (await run('data ls -q')).out]).toEqual([['staging_pg'], '']);
});

it('keeps the record of a volume that another stack uses, when it hands a stack back to Compose', async () => {
  const { run, deploy } = await begin();
  await deploy('staging', 'pg');
  await deploy('shop', 'pg', true);
  const err = expect.stringContaining('service shop_db continues to use volume pg');
  expect(await run('stack rm --to-compose --yes staging')).toMatchObject({ code: 0, err });
  expect((await run('data ls -q')).out).toBe('pg\n');
});

it.each<[string, (swarm: Awaited<ReturnType<typeof begin>>) => Promise<unknown>]>([
  ['is kept', ({ create, deploy }) => create('pg').then(() => deploy('staging', 'pg'))],
  [
    'cannot be removed',
    async ({ deploy, worker }) => {
      await deploy('staging', 'pg');
      worker.executor.localVolumes.addUser('mine', { volumes: ['pg'], isTask: false, isRunning: () => false });
    },
  ],
])('keeps the stored password of a volume that %s', async (_, prepare) => {
  const swarm = await begin();
  await prepare(swarm);
  await swarm.run('stack env set staging PASSWORD=sesame');
  await swarm.run(REMOVE);
  expect(swarm.volumes()).toEqual(['pg']);
  expect((await swarm.run('stack env ls staging --print')).out).toContain('sesame');
});

it('says that a stack has no volumes, and asks only about its logs', async () => {
  const { run } = await begin();
  await run('service create --name staging_web --image a --label com.docker.stack.namespace=staging');
  const { code, err } = await run('stack rm --volumes staging');
  expect(code).not.toBe(0);
  expect(err).toContain('stack staging has no volumes');
  expect(err).not.toContain('0 volumes');
});
