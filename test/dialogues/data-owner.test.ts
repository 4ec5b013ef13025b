import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { containerOfSpec, nameOf, type Service } from '../../src/api/index.js';
import { wantedBackups } from '../../src/features/backups/manager/default-rules.js';
import { lastBackups } from '../../src/features/backups/model/index.js';
import { dataFindings } from '../../src/features/data/manager/index.js';
import { dataRecord, dataRecords, putDataRecord, VolumeUsers } from '../../src/features/data/model/index.js';
import { SeededRandom } from '../../src/sim/index.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const PATH = '/var/lib/postgresql/data';
const STAY = 'com.swarmkit.data=stay';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toContain('swarmctl:');
}

const declareDb = (volume: string, more = ''): string =>
  `declare db postgres:17 volume=${volume}:${PATH} ${STAY}${more}`;
const findings = () =>
  dialogue.world.store.view((tx) => dataFindings(tx, dialogue.world.clock.nowMs(), lastBackups(tx)));
const leftVolumes = () =>
  dialogue.world.store.view(dataRecords).flatMap(({ volume, isLeft }) => (isLeft ? volume : []));
const service = (name: string) => dialogue.world.store.view((tx) => tx.find('service', by.name(name))[0]) as Service;
const ownerOf = (volume: string) => dialogue.world.store.view((tx) => dataRecord(tx, volume)?.stack);

/** Changes the swarm as an earlier release does, which checks no owner and notes none. */
async function underEarlierLeader(change: (service: Service) => Service | undefined): Promise<void> {
  const { world } = dialogue;
  await world.stepDown();
  await world.store.update((tx) => {
    for (const next of tx.find('service', by.all()).flatMap((one) => change(one) ?? [])) tx.update('service', next);
    for (const record of dataRecords(tx)) {
      putDataRecord(tx, new SeededRandom(1), { ...record, stack: '', uses: [], database: '', writerServiceIds: [] });
    }
  });
  world.lead();
  await run('advance 1m');
}

function withSource(one: Service, source: string): Service {
  const spec = structuredClone(one.spec);
  for (const mount of containerOfSpec(spec?.task)?.mounts ?? []) mount.source = source;
  return { ...one, spec };
}

describe('a copy that got the volume before the upgrade', () => {
  const declareWeb = (volume: string, image = 'web:1') => `declare web ${image} volume=${volume}:/uploads ${STAY}`;

  beforeEach(async () => {
    await run('file staging', declareWeb('mine'), 'deploy', 'file shop', declareWeb('shop_up'), 'deploy');
    await underEarlierLeader((one) => (nameOf(one) === 'staging_web' ? withSource(one, 'shop_up') : undefined));
    await run('file staging');
  });

  it('is not taken for the owner although it is older, and can be deployed again, with a finding', async () => {
    await run(declareWeb('shop_up', 'web:2'), 'deploy', 'file shop', declareWeb('shop_up', 'web:2'), 'deploy');
    expect(ownerOf('shop_up')).toBe('shop');
    expect(findings()).toMatchObject([
      { code: 'data-two-stacks', what: expect.stringContaining('stack staging uses') },
    ]);
  });

  it('loses the finding with the printed remedy, and cannot roll back onto the volume', async () => {
    await run(declareWeb('shop_up', 'web:2'), 'deploy', 'advance 1m');
    const [, name = ''] = /"name: (\w+)"/.exec(findings()[0]?.action ?? '') ?? [];
    await run(declareWeb(name, 'web:2'), 'deploy', 'advance 1m');
    expect(findings()).toEqual([]);
    for (const command of ['stack rollback staging --yes', 'service rollback staging_web']) {
      expect(await dialogue.answer(command)).toContain('volume shop_up belongs to stack shop');
    }
  });
});

it('gives the database of a copy its own volume without calling that of production left', async () => {
  await run(declareDb('shop_pg'), 'deploy', 'file staging', declareDb('mine'), 'deploy');
  await underEarlierLeader((one) => (nameOf(one) === 'staging_db' ? withSource(one, 'shop_pg') : undefined));
  const finding = findings().find(({ code }) => code === 'data-two-stacks');
  expect(finding).toMatchObject({ severity: 'critical', action: expect.stringContaining('"name: staging_pg"') });
  expect(finding?.action).not.toMatch(/shared|external| rm /);
  await run(declareDb('staging_pg'), 'deploy', 'data forget mine', 'advance 1m');
  expect(findings()).toEqual([]);
});

it('refuses a copy the volumes of slots, also before they have a record', async () => {
  await run(declareDb('pg{{.Task.Slot}}', ' on=nowhere'), 'deploy --detach');
  await run('file staging', declareDb('pg{{.Task.Slot}}'));
  expect(await dialogue.answer('deploy')).toContain('volume pg1 belongs to stack shop');
});

it('leaves caches alone, because each node has its own', async () => {
  const web = 'declare web web:1 volume=cache com.swarmkit.data.keep=false';
  await run(web, 'deploy', 'file staging', web, 'deploy');
  expect(findings()).toEqual([]);
});

it('knows a database that has not restarted since the upgrade', async () => {
  await run(declareDb('pg'), 'deploy');
  await underEarlierLeader(() => undefined);
  await run(declareDb('pgdata'));
  expect(await dialogue.answer('deploy')).toContain('--lose pg@');
  await run('deploy --lose PRINTED');
  expect(leftVolumes()).toEqual(['pg']);
});

it('needs no consent for a volume that never had a task, and lists none as left that has no database', async () => {
  await run('data assign pg --node w1 --yes', declareDb('pg', ' replicas=0'), `declare web web:1 volume=up ${STAY}`);
  await run('deploy', declareDb('pgdata'), `declare web web:1 volume=up2 ${STAY}`);
  expect((await dialogue.answer('deploy')).match(/\w+(?=@)/g)).toEqual(['up']);
  await run('deploy --lose PRINTED');
  expect(leftVolumes()).toEqual([]);
});

it('does not take a service that was beside the server for its successor', async () => {
  await run(declareDb('pg'), `declare archiver walg:1 volume=pg:${PATH}`, 'deploy', declareDb('pgdata'));
  expect(await dialogue.answer('deploy')).toContain('--lose pg@');
  await run('deploy --lose PRINTED');
  expect(leftVolumes()).toEqual(['pg']);
});

it('takes a service with the same program for the new name of the server, once the old one is removed', async () => {
  const create = (name: string) => `service create --name ${name} --image own:1 --volume pg:${PATH} --label ${STAY}`;
  await run(create('db'), 'advance 10s', `${create('pg')} --replicas 0`);
  expect(await dialogue.answer('service rm db')).not.toContain('volume pg');
  expect(leftVolumes()).toEqual([]);
});

it('follows a server that is told its new path, and not one that looks into another directory', async () => {
  await run(`service create --name db --image postgres:17 --volume pg:${PATH} --label ${STAY}`, 'advance 10s');
  await run('service rm db', `service create --name db --image postgres:17 --volume pg:/pg --env PGDATA=/pg`);
  await run('advance 10s');
  expect(leftVolumes()).toEqual([]);
  expect(await dialogue.answer('service update db --env PGDATA=/pg/new')).toContain('--lose pg@');
  await run('service update db --env PGDATA=/pg/new --lose PRINTED');
  expect(leftVolumes()).toEqual(['pg']);
});

describe('a server that is told to use another directory of its volume', () => {
  const useDirectory = (name: string): string => `service update db --env PGDATA=/pg/${name}`;

  beforeEach(() =>
    run('service create --name db --image postgres:17 --volume pg:/pg --env PGDATA=/pg/old', 'advance 10s'),
  );

  it('is refused, with a remedy that speaks of the directory', async () => {
    expect(await dialogue.answer(useDirectory('new'))).toMatch(/leave its directory as it is.*--lose pg@/s);
  });

  it.each(['newer', 'old'])('leaves what it has written there only with consent: %s', async (name) => {
    await run(`${useDirectory('new')} --lose PRINTED`, 'advance 10s');
    expect(await dialogue.answer(useDirectory(name))).toContain('--lose pg@');
  });

  it('goes back without consent if it has never run there', async () => {
    await run('image postgres:17.1 unhealthy');
    await dialogue.answer(`${useDirectory('new')} --image postgres:17.1 --detach --lose PRINTED`);
    await run('advance 1m', `${useDirectory('old')} --image postgres:17`);
  });

  it('keeps its default backup', async () => {
    await run(`${useDirectory('new')} --lose PRINTED`, 'advance 10s');
    expect(dialogue.world.store.view(wantedBackups).map(({ record }) => record.volume)).toEqual(['pg']);
  });
});

it('forgets only the left database of a volume that its service still needs', async () => {
  await run(
    declareDb('pg'),
    'deploy',
    `declare db postgres:18 volume=pg:/var/lib/postgresql ${STAY}`,
    'deploy --lose PRINTED',
  );
  expect(leftVolumes()).toEqual(['pg']);
  await run('data forget pg', 'advance 1m');
  expect([leftVolumes(), ownerOf('pg')]).toEqual([[], 'shop']);
  expect(await dialogue.answer('data forget pg')).toContain('service shop_db stays with volume pg');
});

it('finds the users of a volume by its name, and by a pattern with a slot', async () => {
  await run(declareDb('app1_pg{{.Task.Slot}}x'), 'declare web web:1 volume=app1_pg12x', 'deploy --detach');
  const users = new VolumeUsers([service('shop_db'), service('shop_web')]);
  const names = ['app1_pg12x', 'app1_pg3x', 'app1_pg3', 'app2_pg3x'].map((volume) => users.of(volume).map(nameOf));
  expect(names).toEqual([['shop_web', 'shop_db'], ['shop_db'], [], []]);
});
