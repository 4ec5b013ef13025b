import { text } from 'node:stream/consumers';

import { describe, expect, it } from 'vitest';

import type { ImageStore } from '../../../src/agent/exec/index.js';
import {
  CopyRole,
  create,
  Deployment_Origin,
  Deployment_State,
  isRunnable,
  Mount_VolumeOptionsSchema,
  NAMESPACE_LABEL,
} from '../../../src/api/index.js';
import {
  dataRecord,
  dataRecords,
  dataResourceName,
  putDataRecord,
  STANDBY_LABEL,
  standbyName,
} from '../../../src/features/data/model/index.js';
import { NEVER, refusal } from '../../../src/base/index.js';
import { startWriting } from '../../../src/features/deployments/manager/history/whole-deployments.js';
import { putDeployment } from '../../../src/features/stacks/model/index.js';
import { FILE_BYTES } from '../../../src/sim/local-volumes.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { SeededRandom } from '../../../src/sim/random.js';
import { by, removeResource } from '../../../src/store/index.js';
import { SHOP } from './restore-swarm.js';
import { FAILOVER, StandbySwarm, VOLUMES } from './standby-swarm.js';

const DOCTOR = 'cluster doctor';

/** After the first copy, which has one row. */
async function copied(options?: Parameters<typeof StandbySwarm.begin>[0]): Promise<StandbySwarm> {
  const swarm = await StandbySwarm.begin(options);
  swarm.write();
  await swarm.pass(1.5);
  return swarm;
}

function label(swarm: StandbySwarm, value: string): Promise<void> {
  return swarm.change('shop_db', ({ mounts }) => {
    for (const mount of mounts)
      mount.volumeOptions = create(Mount_VolumeOptionsSchema, { labels: { [STANDBY_LABEL]: value } });
  });
}

const filesOn = (swarm: StandbySwarm, volume: string, machine = swarm.home) =>
  machine.executor.localVolumes.ensure(volume).files;

const asides = (swarm: StandbySwarm) =>
  [...swarm.cluster.machines.values()].flatMap(({ executor }) =>
    [...executor.localVolumes.volumes].flatMap(([name, { files }]) =>
      name.startsWith('shop_pg.swarmkit-old') ? [files] : [],
    ),
  );

describe('after the loss of a node', () => {
  it('one command continues on the standby, and an undo goes back to the newer files', async () => {
    const swarm = await copied();
    const standby = swarm.standbyMachine();
    swarm.write();
    await swarm.lose(swarm.home);
    await swarm.pass(0.3);
    expect(await swarm.said(DOCTOR)).toMatch(
      new RegExp(`${standby?.name} has the data of shop as of 2020.* UTC; .* swarmctl data restore --stack shop`),
    );
    const { out, err } = await swarm.succeed(FAILOVER);
    expect(out + err).toMatch(
      /gets its standby copy, which lacks what was written after 2020[^]*after the standby copy of/,
    );
    for (const volume of VOLUMES) expect([swarm.machineOf(volume), swarm.rows(volume)]).toEqual([standby, ['row-0']]);
    swarm.cluster.start(swarm.home);
    await swarm.pass(2);
    expect(swarm.rows('shop_pg', swarm.home)).toEqual(['row-0', 'row-1']);
    expect((await swarm.listed()).at).toBeDefined();
    await swarm.succeed('data restore --stack shop --undo --yes');
    for (const volume of VOLUMES) expect(swarm.rows(volume)).toEqual(['row-0', 'row-1']);
    await swarm.pass(2);
    expect(swarm.rows(standbyName('shop_pg'), swarm.standbyMachine())).toEqual(['row-0', 'row-1']);
    expect([swarm.holders().length, asides(swarm)]).toEqual([1, []]);
  });

  it('the standby is taken although there is a backup, unless that is named or much newer', async () => {
    const swarm = await copied();
    await swarm.succeed('secret create keys --file /restic.env');
    await swarm.succeed('data backup shop_pg --secret keys --schedule @yearly');
    await label(swarm, '24h');
    await swarm.pass(20);
    await swarm.succeed('data backup shop_pg');
    await swarm.lose(swarm.home);
    expect(await swarm.said('data restore --stack shop')).toMatch(
      /shop_uploads on \w+ gets its standby.*shop_pg on \w+ gets snapshot/,
    );
    expect(await swarm.said('data restore shop_uploads --snapshot ba')).not.toContain('standby copy');
  });

  it.each([
    ['its standby copy', 1.2],
    ['snapshot', 0],
  ])('the only volume gets %s if the node is lost %d minutes after a backup', async (source, minutes) => {
    const swarm = await copied({ services: { db: { volumes: ['pg'] } } });
    await swarm.succeed('secret create keys --file /restic.env');
    await swarm.succeed('data backup shop_pg --secret keys --schedule @yearly');
    await swarm.succeed('data backup shop_pg');
    await swarm.pass(minutes);
    await swarm.lose(swarm.home);
    expect(await swarm.said('data restore --stack shop')).toContain(`gets ${source}`);
  });

  it('the files of another major version of PostgreSQL are refused, until the service has that version again', async () => {
    const swarm = await copied({
      services: { db: { image: 'postgres:15', volumes: ['pg'] } },
    });
    await swarm.lose(swarm.home);
    await swarm.succeed('service update shop_db --image postgres:17 --detach --lose PRINTED');
    expect(await swarm.said(FAILOVER)).toContain(
      'has the files of PostgreSQL 15, which version 17 cannot open: first deploy postgres:15',
    );
    await swarm.succeed('service update shop_db --image postgres:15 --detach');
    await swarm.succeed(FAILOVER);
    expect(swarm.rows('shop_pg')).toEqual(['row-0']);
  });

  it('the node that returns gets the next standby, beside the files that it has kept', async () => {
    const swarm = await copied();
    const other = swarm.cluster.workers.find((one) => one !== swarm.home && one !== swarm.standbyMachine());
    await swarm.succeed(`node drain ${other?.name}`);
    swarm.write();
    await swarm.lose(swarm.home);
    await swarm.succeed(FAILOVER);
    await swarm.pass(1.5);
    swarm.cluster.start(swarm.home);
    await swarm.pass(1.5);
    await swarm.lose(swarm.machineOf('shop_pg'));
    await swarm.succeed(FAILOVER);
    expect([swarm.machineOf('shop_pg'), swarm.rows('shop_pg')]).toEqual([swarm.home, ['row-0']]);
    expect(asides(swarm)).toEqual([expect.arrayContaining(['row-1'])]);
  });

  it.each(['down', 'removed'])('nothing is lost if a node that is %s has joined again with the files', async (how) => {
    const swarm = await copied();
    swarm.write();
    await swarm.lose(swarm.home);
    if (how === 'removed') await swarm.succeed(`node rm --force ${swarm.home.name}`);
    swarm.home.wipe();
    swarm.cluster.start(swarm.home);
    await swarm.pass(0.2);
    const assign = `data assign ${VOLUMES.join(' ')} --node ${swarm.home.name}`;
    expect(await swarm.said(FAILOVER)).toMatch(new RegExp(`has joined again with .* swarmctl ${assign}`));
    await swarm.succeed(`${assign} --yes`);
    for (const volume of VOLUMES) expect(swarm.rows(volume)).toEqual(['row-0', 'row-1']);
  });

  it('the standby outlasts the removal of the node, and of the stack', async () => {
    const swarm = await copied();
    await swarm.lose(swarm.home);
    await swarm.succeed(`node rm --force ${swarm.home.name}`);
    await swarm.succeed('stack rm shop');
    await swarm.pass(2);
    const nodeId = swarm.standbyMachine()?.life?.node.view().nodeId ?? '';
    const removal = swarm.cluster.control().removeNode({ nodeId, force: true }, { signal: NEVER });
    await expect(swarm.cluster.wait(removal)).rejects.toThrow(/standby copy of shop_pg[^]*--lose/);
    await swarm.deploy(SHOP);
    await swarm.succeed(FAILOVER);
    expect(swarm.rows('shop_pg')).toEqual(['row-0']);
  });

  it('the standby becomes an old copy if the tasks start empty instead', async () => {
    const swarm = await copied();
    const other = swarm.cluster.workers.find((one) => one !== swarm.home && one !== swarm.standbyMachine());
    await swarm.lose(swarm.home);
    expect(await swarm.said(`${FAILOVER} --to ${other?.name} --allow-empty`)).toContain('which is not used');
    await swarm.pass(2);
    expect([swarm.rows('shop_pg'), asides(swarm)]).toEqual([[], [expect.arrayContaining(['row-0'])]]);
  });

  it('a standby whose node is down too is named, and one that was changed is not used', async () => {
    const swarm = await copied();
    const standby = swarm.standbyMachine() ?? swarm.spare;
    await swarm.lose(swarm.home);
    await swarm.lose(standby);
    expect(await swarm.said(FAILOVER)).toMatch(/but is down: to use that, bring it back.*nothing was changed/);
    filesOn(swarm, standbyName('shop_pg'), standby).pop();
    swarm.cluster.start(standby);
    await swarm.pass(0.5);
    expect(await swarm.said(FAILOVER)).toContain('without the files of shop_pg, add --allow-empty');
  });
});

it.each(['removed', 'made anew'])('a volume that was %s does not empty its standby', async (how) => {
  const swarm = await copied();
  swarm.home.executor.localVolumes.volumes.delete('shop_pg');
  if (how === 'made anew') filesOn(swarm, 'shop_pg');
  await swarm.pass(5);
  expect(await swarm.said(DOCTOR)).toMatch(/was removed from .* has the data of shop.* data restore --stack shop/);
  const assign = `data assign shop_pg --node ${swarm.home.name} --yes --lose none@0`;
  expect(await swarm.said(assign)).toMatch(/has a standby copy of shop_pg.*data restore --stack shop.*--lose /);
  await swarm.succeed(FAILOVER);
  expect(swarm.rows('shop_pg')).toEqual(['row-0']);
});

describe('a removed volume that is mounted together with an intact one', () => {
  const BOTH = 'data restore shop_cache shop_uploads';

  /** The intact volume has a row that its standby lacks. The leader notices the removal before the next round. */
  async function halfRemoved(): Promise<StandbySwarm> {
    const swarm = await copied();
    swarm.write();
    swarm.home.executor.localVolumes.volumes.delete('shop_uploads');
    filesOn(swarm, 'shop_uploads');
    return swarm;
  }

  it('gets its standby once both are named, and the intact one can go back', async () => {
    const swarm = await halfRemoved();
    expect(await swarm.said(`${FAILOVER} --allow-empty`)).toMatch(
      new RegExp(`has a standby copy of shop_uploads.* swarmctl ${BOTH}.* add --to ${swarm.home.name}`),
    );
    expect(await swarm.said(DOCTOR)).toContain(`without later writes: swarmctl ${BOTH}`);
    await swarm.succeed(`${BOTH} --yes`);
    expect(VOLUMES.map((volume) => swarm.rows(volume))).toEqual([['row-0'], ['row-0', 'row-1'], ['row-0']]);
    await swarm.succeed(`${BOTH} --undo --yes`);
    expect(swarm.rows('shop_cache')).toEqual(['row-0', 'row-1']);
  });

  it('keeps its standby as an old copy if it starts empty instead', async () => {
    const swarm = await halfRemoved();
    const standby = swarm.standbyMachine();
    await swarm.succeed(`${FAILOVER} --to ${swarm.home.name} --allow-empty`);
    await swarm.pass(3);
    const names = [...(standby?.executor.localVolumes.volumes.keys() ?? [])];
    const kept = names.filter((name) => name.startsWith('shop_uploads.swarmkit-old'));
    expect(kept.map((name) => swarm.rows(name, standby))).toEqual([['row-0']]);
    expect(swarm.rows('shop_cache')).toEqual(['row-0', 'row-1']);
  });

  it('gets a newer backup in its place, and the intact one stays', async () => {
    const swarm = await copied();
    await swarm.succeed('secret create keys --file /restic.env');
    await swarm.succeed('data backup shop_uploads --secret keys --schedule @yearly');
    await label(swarm, '24h');
    await swarm.pass(20);
    await swarm.succeed('data backup shop_uploads');
    swarm.home.executor.localVolumes.volumes.delete('shop_uploads');
    expect((await swarm.succeed(FAILOVER)).err).toContain('gets snapshot');
    expect(VOLUMES.map((volume) => swarm.machineOf(volume))).toEqual(VOLUMES.map(() => swarm.home));
  });
});

describe('without a registry', () => {
  /** The machine has all images, or only those that it is sent. */
  function setImages({ executor }: SimMachine, hasAll: boolean): ReadonlySet<string> {
    const loaded = new Set<string>();
    const images: Omit<ImageStore, 'present'> = {
      has: async (name) => hasAll || loaded.has(name),
      pull: () => Promise.reject(refusal('no registry')),
      save: (name) => ReadableStream.from([Buffer.from(name)]),
      load: async (archive) => void loaded.add(await text(archive)),
    };
    Object.assign(executor, { images });
    return loaded;
  }

  it('a failover takes the images that the standby has lost from a manager', async () => {
    const swarm = await copied();
    await swarm.lose(swarm.home);
    setImages(swarm.cluster.manager, true);
    const loaded = setImages(swarm.standbyMachine() ?? swarm.spare, false);
    await swarm.succeed(FAILOVER);
    expect(loaded).toContain('postgres:latest');
  });

  it('an undo stops no task for a node that cannot get its images', async () => {
    const swarm = await copied();
    await swarm.lose(swarm.home);
    await swarm.succeed(FAILOVER);
    const standby = swarm.machineOf('shop_pg');
    swarm.cluster.start(swarm.home);
    await swarm.pass(0.5);
    for (const machine of swarm.cluster.machines.values()) setImages(machine, false);
    const before = swarm.cluster.view((tx) => tx.find('task', by.all()).filter(isRunnable));
    expect(await swarm.said('data restore --stack shop --undo --yes')).toMatch(/lacks image .* no volume was changed/);
    expect(swarm.machineOf('shop_pg')).toBe(standby);
    expect(swarm.cluster.view((tx) => tx.find('task', by.all()).filter(isRunnable))).toEqual(before);
  });
});

it('rounds write nothing to the log, send nothing at rest, and continue under a new leader', async () => {
  const swarm = await copied({ managers: 3 });
  const { counts } = swarm.home.executor.localVolumes.standbys;
  const versions = () => swarm.cluster.view((tx) => tx.find('resource', by.all()).map(({ meta }) => meta?.version));
  const before = { versions: versions(), counts: { ...counts } };
  await swarm.pass(3);
  expect(counts).toEqual(before.counts);
  swarm.write();
  await swarm.pass(1.2);
  expect([versions(), counts.sent]).toEqual([before.versions, before.counts.sent + 1]);
  const leader = swarm.cluster.leader ?? swarm.home;
  await swarm.lose(leader);
  swarm.cluster.start(leader);
  swarm.write();
  await swarm.pass(2);
  expect(counts).toEqual({ ...before.counts, begun: before.counts.begun + 2, sent: before.counts.sent + 2 });
  expect(swarm.cluster.clock.nowMs() - Date.parse((await swarm.listed()).at ?? '')).toBeLessThan(65_000);
});

describe('the default', () => {
  it('leaves out a large volume, with a warning, unless its label asks', async () => {
    const swarm = await StandbySwarm.begin();
    filesOn(swarm, 'shop_pg').push(...Array.from({ length: 600 }, (_, at) => `table-${at}`));
    await swarm.pass(1.5);
    expect([swarm.holders(), swarm.holders('shop_uploads').length]).toEqual([[], 1]);
    expect(await swarm.said(DOCTOR)).toMatch(/take over shop_pg .*more than 50 GiB/);
    await label(swarm, 'on');
    await swarm.pass(1.5);
    expect(swarm.holders()).toHaveLength(1);
    expect(await swarm.said(DOCTOR)).not.toContain('take over');
  });

  it('leaves out a volume that needs a pause of over a second, unless its label asks', async () => {
    const swarm = await StandbySwarm.begin();
    swarm.home.executor.localVolumes.standbys.pauseMs.set('shop_pg', 2_000);
    await swarm.pass(10);
    expect([swarm.holders(), (await swarm.listed('shop_uploads')).at]).toEqual([[], expect.any(String)]);
    expect(await swarm.said(DOCTOR)).toContain('shop_pg needs a pause of over 1 s');
    await label(swarm, 'on');
    await swarm.pass(1.5);
    swarm.write();
    await swarm.pass(5);
    expect(swarm.rows(standbyName('shop_pg'), swarm.standbyMachine())).toEqual([]);
    expect(await swarm.said('data ls')).toContain('rounds wait for the budget for pauses');
  });

  it('soon tries such a volume again, because its node may only have been overloaded', async () => {
    const swarm = await StandbySwarm.begin();
    const { pauseMs } = swarm.home.executor.localVolumes.standbys;
    pauseMs.set('shop_pg', 2_000);
    await swarm.pass(8);
    expect(swarm.holders()).toEqual([]);
    pauseMs.clear();
    await swarm.pass(15);
    expect((await swarm.listed()).at).toBeDefined();
  });

  it('keeps the last instant, and warns, if the pauses of a volume become too long', async () => {
    const swarm = await copied();
    swarm.home.executor.localVolumes.standbys.pauseMs.set('shop_pg', 2_000);
    swarm.write();
    await swarm.pass(10);
    for (const volume of VOLUMES) expect(swarm.rows(standbyName(volume), swarm.standbyMachine())).toEqual(['row-0']);
    expect(await swarm.said(DOCTOR)).toContain('shop_pg needs a pause of over 1 s');
  });

  it('leaves out caches, members of replicated groups, and volumes whose label is off', async () => {
    const swarm = await StandbySwarm.begin({
      services: {
        ...SHOP,
        member: { volumes: ['log'], labels: { 'com.swarmkit.member-of': 'logs' } },
      },
    });
    const cache = `--label ${NAMESPACE_LABEL}=shop,com.swarmkit.data.keep=false --volume shop_tmp:/tmp`;
    await swarm.succeed(`service create --name shop_cache --image cache ${cache}`);
    await label(swarm, 'off');
    await swarm.pass(1.5);
    expect(['tmp', 'log', 'pg', 'uploads'].map((key) => swarm.holders(`shop_${key}`).length)).toEqual([0, 0, 0, 1]);
    await expect(label(swarm, '5s')).rejects.toThrow('must be on, off, or an interval');
  });

  it('keeps files only on nodes where their services may run, and deletes them from one that stops fitting', async () => {
    const swarm = await copied({ services: { ...SHOP, db: { volumes: ['pg'], constraint: 'node.labels.zone!=far' } } });
    const first = swarm.standbyMachine()?.name;
    expect(first).toMatch(/^w/);
    await swarm.succeed(`node update ${first} --label-add ${STANDBY_LABEL}=off`);
    await swarm.pass(1.5);
    const second = swarm.standbyMachine()?.name;
    expect([swarm.holders(), swarm.holders('shop_uploads')]).toEqual([[second], [second]]);
    expect(await swarm.said(`node rm --force ${second}`)).toContain('standby copy of shop_pg, which is not encrypted');
  });

  it('deletes the copy from a node that its constraint excludes', async () => {
    const swarm = await copied({ services: { ...SHOP, db: { volumes: ['pg'], constraint: 'node.labels.zone!=far' } } });
    await swarm.succeed(`node update ${swarm.standbyMachine()?.name} --label-add zone=far`);
    await swarm.pass(1.5);
    expect([swarm.holders(), swarm.holders('shop_uploads').length]).toEqual([[], 1]);
    expect((await swarm.listed()).note).toContain('may not run');
  });

  it('begins only where a quarter of the disk stays free, and gives way below a tenth', async () => {
    const swarm = await StandbySwarm.begin();
    const [, ...others] = swarm.cluster.workers.map(({ executor }) => executor.localVolumes);
    for (const disk of others) disk.capacityBytes = 3.9 * FILE_BYTES;
    await swarm.pass(6);
    expect(swarm.holders()).toEqual([]);
    expect(await swarm.said(DOCTOR)).toContain('less than 25 % of its disk free');
    for (const disk of others) disk.capacityBytes = 20 * FILE_BYTES;
    await swarm.pass(6);
    const full = swarm.standbyMachine();
    filesOn(swarm, 'other', full).push(...Array.from({ length: 16 }, (_, at) => `${at}`));
    await swarm.pass(1.2);
    expect(swarm.holders()).not.toContain(full?.name);
    expect(await swarm.said(DOCTOR)).toContain('less than 10 % of its disk free');
  });

  it('uses no node without direct access to its files, and another node after a long absence', async () => {
    const swarm = await StandbySwarm.begin();
    swarm.spare.executor.localVolumes.canCopyLive = false;
    await swarm.pass(1.5);
    const first = swarm.standbyMachine() ?? swarm.spare;
    expect(first).not.toBe(swarm.spare);
    swarm.spare.executor.localVolumes.canCopyLive = true;
    await swarm.lose(first);
    await swarm.pass(10);
    expect(swarm.standbyMachine()).toBe(first);
    await swarm.pass(25);
    swarm.cluster.start(first);
    await swarm.pass(1);
    expect(swarm.holders()).toEqual([swarm.spare.name]);
  });

  it('does not wait for a node that was lost before its first copy', async () => {
    const swarm = await StandbySwarm.begin();
    await swarm.cluster.until(() => swarm.standbyMachine() !== undefined, 120_000, 'the choice of a node');
    const first = swarm.standbyMachine() ?? swarm.spare;
    await swarm.lose(first);
    await swarm.pass(3);
    expect(await swarm.listed()).toMatchObject({ at: expect.any(String) });
    expect(swarm.standbyMachine()).not.toBe(first);
  });

  it('begins for a stack of the previous release with its next deployment', async () => {
    const swarm = await StandbySwarm.begin();
    await swarm.pass(0.5);
    await swarm.cluster.wait(
      swarm.cluster.store.update((tx) => {
        for (const one of dataRecords(tx)) putDataRecord(tx, new SeededRandom(1), { ...one, keepsStandby: false });
      }),
    );
    await swarm.pass(2);
    expect([swarm.holders(), (await swarm.listed()).note]).toEqual([[], expect.stringContaining('next deployment')]);
    const moment = { random: new SeededRandom(2), nowMs: swarm.cluster.clock.nowMs() };
    await swarm.cluster.wait(
      swarm.cluster.store.update((tx) => {
        const begun = startWriting(tx, { stack: 'shop', origin: Deployment_Origin.DEPLOY, user: '' }, moment);
        putDeployment(tx, moment.random, { ...begun, state: Deployment_State.SUCCEEDED });
      }),
    );
    await swarm.pass(1.5);
    expect(swarm.holders()).toHaveLength(1);
  });

  it.each(['cluster update --standby-traffic 0', 'stack rm shop', 'stack rm shop --volumes --yes'])(
    'leaves no copy after %s',
    async (command) => {
      const swarm = await copied();
      await swarm.succeed(command);
      await swarm.pass(0.5);
      expect([VOLUMES.flatMap((volume) => swarm.holders(volume)), asides(swarm)]).toEqual([[], []]);
    },
  );

  it('leaves no old copy of a volume whose record is removed together with its service', async () => {
    const swarm = await copied();
    await swarm.cluster.wait(
      swarm.cluster.store.update((tx) => {
        for (const { id } of tx.find('service', by.name('shop_db'))) tx.remove('service', id);
        removeResource(tx, dataResourceName('shop_pg'));
      }),
    );
    await swarm.pass(0.5);
    expect([swarm.holders(), asides(swarm)]).toEqual([[], []]);
  });

  it('follows a move, also onto the node of the standby', async () => {
    const swarm = await copied();
    await swarm.succeed(`data move shop_pg shop_uploads --to ${swarm.standbyMachine()?.name}`);
    swarm.write();
    await swarm.pass(1.5);
    expect([swarm.holders().length, asides(swarm)]).toEqual([1, []]);
    await swarm.lose(swarm.machineOf('shop_pg'));
    await swarm.succeed(FAILOVER);
    expect(swarm.rows('shop_pg')).toEqual(['row-0', 'row-1']);
  });
});

describe('a move', () => {
  const movedFiles = (swarm: StandbySwarm) =>
    [...swarm.cluster.machines.values()].reduce(
      (sum, { executor }) => sum + executor.localVolumes.standbys.counts.movedFiles,
      0,
    );

  it('leaves the old side as the standby, from which the stack can fail over at once', async () => {
    const swarm = await copied();
    const target = swarm.cluster.workers.find((one) => one !== swarm.home && one !== swarm.standbyMachine());
    await swarm.succeed(`data move ${VOLUMES.join(' ')} --to ${target?.name}`);
    await swarm.pass(0.3);
    expect(swarm.holders()).toEqual([swarm.home.name]);
    await swarm.lose(swarm.machineOf('shop_pg'));
    await swarm.succeed(FAILOVER);
    expect(VOLUMES.map((volume) => swarm.rows(volume, swarm.home))).toEqual(VOLUMES.map(() => ['row-0']));
  });

  it('keeps the old side as a copy of the move if a leftover standby is in its way', async () => {
    const swarm = await copied();
    filesOn(swarm, standbyName('shop_pg')).push('leftover');
    await swarm.succeed(`data move shop_pg --to ${swarm.standbyMachine()?.name}`);
    const copies = swarm.cluster.view((tx) => dataRecord(tx, 'shop_pg')?.copies);
    expect(copies).toContainEqual(expect.objectContaining({ name: 'shop_pg', role: CopyRole.LEFT }));
  });

  it('keeps the old side as it is if the volume should have no standby', async () => {
    const swarm = await copied();
    await label(swarm, 'off');
    await swarm.succeed(`data move shop_pg --to ${swarm.standbyMachine('shop_uploads')?.name}`);
    expect(swarm.rows('shop_pg', swarm.home)).toEqual(['row-0']);
  });

  it('patches three servers in turn with one outage each, and without a full copy or a leftover', async () => {
    const swarm = await copied();
    for (const { name } of [...swarm.cluster.workers, swarm.home]) {
      swarm.write();
      await swarm.pass(1.5);
      const before = { files: movedFiles(swarm), home: swarm.machineOf('shop_pg') };
      const standby = swarm.standbyMachine();
      const said = await swarm.said(`node drain ${name} --move-data --yes`);
      expect(said).toContain(`swarmctl node activate ${name}`);
      if (before.home.name === name) {
        expect(VOLUMES.map((volume) => swarm.machineOf(volume))).toEqual(VOLUMES.map(() => standby));
        expect(said.match(/moved to/g), said).toHaveLength(1);
        expect(swarm.standbyMachine()).toBe(before.home);
      }
      expect(movedFiles(swarm)).toBe(before.files);
      await swarm.succeed(`node activate ${name}`);
    }
    expect(swarm.rows('shop_pg')).toHaveLength(swarm.writtenMs.length);
    const names = [...swarm.cluster.machines.values()].flatMap(({ executor }) => [
      ...executor.localVolumes.volumes.keys(),
    ]);
    expect(names.sort()).toEqual(VOLUMES.flatMap((volume) => [volume, standbyName(volume)]));
  });
});
