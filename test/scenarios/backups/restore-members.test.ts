import { expect, it } from 'vitest';

import { trustFindings } from '../../../src/features/backups/manager/trust-findings.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { MEMBER_OF_LABEL } from '../../../src/specs/labels.js';
import { filesOf, RestoreSwarm } from './restore-swarm.js';

const SLOTS = [1, 2, 3];
const DATABASES = SLOTS.map((slot) => `ha_db${slot}`);
const STORES = SLOTS.map((slot) => `ha_etcd${slot}`);

/** The stack `ha` has a member of Patroni and one of etcd on each worker. Only the first two of Patroni have backups. */
async function withGroups(databaseImage = 'patroni:4'): Promise<RestoreSwarm> {
  const swarm = await RestoreSwarm.start(1, { db: { volumes: ['pg', 'uploads'] } });
  for (const slot of SLOTS) {
    await swarm.succeed(`node update ${swarm.cluster.workers[slot - 1]?.name} --label-add db=${slot}`);
    const member = (group: string, image: string, target: string) => ({
      [`${group}${slot}`]: {
        volumes: [`${group}${slot}`],
        labels: { [MEMBER_OF_LABEL]: group },
        constraint: `node.labels.db==${slot}`,
        image,
        target,
      },
    });
    await swarm.deploy(member('db', databaseImage, '/var/lib/postgresql/data'), 'ha');
    await swarm.deploy(member('etcd', 'etcd', '/var/lib/etcd'), 'ha');
  }
  for (const volume of ['ha_db1', 'ha_db2'])
    await swarm.succeed(`data backup ${volume} --secret keys --schedule @yearly`);
  swarm.snapshots = [
    { id: 'a1', stack: 'ha', key: 'db1' },
    { id: 'b1', stack: 'ha', key: 'db2', tags: ['run:1'] },
    { id: 'd1', stack: 'ha', key: 'db2', tags: ['run:1', 'dump:postgres'] },
  ];
  return swarm;
}

async function addWorker({ cluster }: RestoreSwarm): Promise<SimMachine> {
  const machine = cluster.addWorker();
  await cluster.step(5_000);
  return machine;
}

it('gives all members of Patroni the newest files, on different nodes, after all nodes were lost', async () => {
  const swarm = await withGroups();
  for (const machine of swarm.cluster.workers.slice()) await swarm.lose(machine);
  // The manager is the second node.
  await addWorker(swarm);
  const restore = 'data restore --stack ha --yes --allow-empty';
  expect((await swarm.run(restore)).err).toContain('needs a node without another member of its replicated group');
  await addWorker(swarm);

  const { err } = await swarm.succeed(`${restore} --detach`);
  const commands = new Set(err.match(/(?<=swarmctl )node update .*/g));
  expect(commands.size).toBe(3);
  for (const command of commands) await swarm.succeed(command);
  expect((await swarm.succeed(restore)).err).toContain('patronictl');
  expect(DATABASES.map((volume) => swarm.found(volume))).toEqual(SLOTS.map(() => filesOf('b1')));
  expect(STORES.map((volume) => swarm.found(volume))).toEqual([[], [], []]);
  expect(new Set(DATABASES.map((volume) => swarm.machineOf(volume))).size).toBe(3);
});

it('lets a majority of the members refill a lost one', async () => {
  const swarm = await withGroups();
  await swarm.lose(swarm.home);
  const added = await addWorker(swarm);
  await swarm.succeed(`node update ${added.name} --label-add db=1`);
  expect((await swarm.succeed('data restore --stack ha --yes')).err).toContain(`ha_db1 starts empty on ${added.name}`);
  expect([swarm.found('ha_db1'), swarm.found('ha_etcd1')]).toEqual([[], []]);
});

it('sets aside the outdated files that a lost member has left on its next node', async () => {
  const swarm = await withGroups();
  const { home } = swarm;
  const added = await addWorker(swarm);
  await swarm.succeed(`node update ${added.name} --label-add db=1`);
  home.executor.localVolumes.volumes.get('ha_etcd1')?.files.push('outdated');
  await swarm.succeed(`data move ha_etcd1 --to ${added.name} --yes`);
  await swarm.lose(added);

  const { err } = await swarm.succeed('data restore --stack ha --yes');
  expect(swarm.found('ha_etcd1')).toEqual([]);
  expect(err).toContain(`ha_etcd1 starts empty on ${home.name}`);
  const [, aside = ''] = /will be set aside as (\S+)/.exec(err) ?? [];
  expect(swarm.files(aside, home)).toContain('outdated');

  swarm.cluster.start(added);
  await swarm.cluster.step(30_000);
  await swarm.succeed('data restore ha_etcd1 --undo --yes');
  expect(swarm.machineOf('ha_etcd1')).toBe(added);
});

it('does not count on members of another program to refill a lost one', async () => {
  const swarm = await withGroups('postgres:17');
  await swarm.lose(swarm.home);
  const added = await addWorker(swarm);
  await swarm.succeed(`node update ${added.name} --label-add db=1`);
  const { snapshots } = swarm;
  swarm.snapshots = [];
  expect((await swarm.run('data restore --stack ha --yes')).err).toContain('--allow-empty');
  swarm.snapshots = snapshots;
  await swarm.succeed('data restore --stack ha --yes');
  expect(swarm.found('ha_db1')).toEqual(filesOf('a1'));
});

it('says that a removed node must join again before an undo', async () => {
  const swarm = await withGroups();
  const { home } = swarm;
  await swarm.lose(home);
  const added = await addWorker(swarm);
  await swarm.succeed(`node update ${added.name} --label-add db=1`);
  await swarm.succeed(`node rm --force ${home.name}`);
  expect((await swarm.succeed('data restore --stack ha --yes')).err).toContain(`when ${home.name} has joined again`);
});

it('sets a running group back only as a whole, and only with files', async () => {
  const swarm = await withGroups();
  const all = `data restore ${DATABASES.join(' ')}`;
  expect((await swarm.succeed('data restore ha_db3 --yes')).err).toContain(`whole group back, run swarmctl ${all}`);
  expect((await swarm.run(`${all} --yes --method dump`)).err).toContain('which Patroni rejects');
  expect((await swarm.succeed(`${all} --yes --snapshot a1`)).err).not.toContain('whole group back');
  expect(DATABASES.map((volume) => swarm.found(volume))).toEqual(SLOTS.map(() => filesOf('a1')));
});

it('takes no majority from a running group, and no member to the node of another', async () => {
  const swarm = await withGroups();
  const refusalOf = async (words: string) => (await swarm.run(`data restore ${words} --yes`)).err;
  expect(await refusalOf('ha_db1 ha_db2')).toContain('would stop ha_db1 and ha_db2 at once');
  const added = await addWorker(swarm);
  await swarm.succeed('stack stop ha');
  expect(await refusalOf(`ha_db1 ha_db2 --node ${added.name}`)).toContain(
    `would leave ha_db1 and ha_db2 on ${added.name}`,
  );
  await swarm.succeed('stack start ha');

  // The other member stops after the plan, so the switch waits for it.
  await swarm.succeed('data restore ha_db1 --yes --detach');
  await swarm.succeed('service scale ha_db2=0 --detach');
  await swarm.cluster.step(60_000);
  expect(swarm.found('ha_db1')).not.toEqual(filesOf('b1'));
  await swarm.succeed('service scale ha_db2=1 --detach');
  await swarm.cluster.step(60_000);
  expect(swarm.found('ha_db1')).toEqual(filesOf('b1'));
});

it('asks for a backup only of a group that has none, and is not etcd', async () => {
  const swarm = await withGroups();
  const unprotected = () =>
    swarm.cluster
      .view((tx) => trustFindings(tx, swarm.cluster.clock.nowMs()))
      .flatMap(({ code, subject }) => (code === 'database-without-backup' ? subject : []));
  expect(unprotected()).toEqual([]);
  await swarm.succeed('service rm ha_db1-backup ha_db2-backup');
  expect(unprotected()).toEqual(DATABASES);
});
