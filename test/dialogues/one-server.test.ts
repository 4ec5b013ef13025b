import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { nameOf, taskState, TaskState, type ServiceSpec, type Task } from '../../src/api/index.js';
import { lastBackups } from '../../src/features/backups/model/index.js';
import { dataFindings } from '../../src/features/data/manager/index.js';
import { dataRecord } from '../../src/features/data/model/index.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const USUAL = '/var/lib/postgresql/data';

const creation = (name: string, { image = 'postgres:17', at = USUAL, more = '', labels = '' } = {}): string =>
  `service create --name ${name} --image ${image} --volume pg:${at} ${more} --label ` +
  `com.swarmkit.data=stay,com.docker.stack.namespace=${name.split('_')[0]}${labels}`;

let dialogue: ServiceDialogue;
/** The most containers that have run on the volume at one time. */
let mostWriters: number;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1');
  const engine = volumes();
  const start = engine.startUser.bind(engine);
  mostWriters = 0;
  engine.startUser = (name) => {
    start(name);
    const others = [...engine.users].filter(([other, { isRunning }]) => other !== name && isRunning());
    mostWriters = Math.max(mostWriters, others.length + 1);
  };
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toMatch(/swarmctl: (?!warning)/);
}

const volumes = () => dialogue.world.host('w1').executor.localVolumes;
const tasks = (): readonly Task[] => dialogue.world.store.view((tx) => tx.find('task', by.all()));
const running = () => tasks().filter((task) => taskState(task) === TaskState.RUNNING);
const runningNames = () => running().map((task) => task.serviceAnnotations?.name);
const findings = () =>
  dialogue.world.store.view((tx) => dataFindings(tx, dialogue.world.clock.nowMs(), lastBackups(tx)));

/** Changes a service as the docker command does, which foresees nothing. */
async function change(name: string, changed: (spec: ServiceSpec) => ServiceSpec): Promise<void> {
  await dialogue.world.store.update((tx) => {
    for (const service of tx.find('service', by.name(name))) {
      tx.update('service', { ...service, spec: changed(service.spec as ServiceSpec) });
    }
  });
  await run('advance 20s');
}

const scale = (name: string, replicas: bigint) =>
  change(name, (spec) => {
    if (spec.mode.case !== 'replicated') throw new Error(`${name} has no replicas`);
    return { ...spec, mode: { case: 'replicated', value: { ...spec.mode.value, replicas } } };
  });

async function createUnforeseen(name: string, options: Parameters<typeof creation>[1] = {}): Promise<void> {
  await run(`${creation(name, options)} --replicas 0`);
  await scale(name, 1n);
}

async function followAdvice(): Promise<void> {
  await run(
    findings()[0]
      ?.steps.find(({ command }) => command)
      ?.command?.slice(1)
      .join(' ') ?? '',
    'advance 20s',
  );
}

function withDatabaseFiles(): void {
  volumes().volumes.get('pg')?.files.push('PG_VERSION', 'base', 'global');
}

describe('a second replica of a database', () => {
  it('is refused by swarmctl, which names no label that would destroy the files', async () => {
    await run(creation('shop_db'), 'advance 5s');
    const answer = await dialogue.answer('service scale shop_db=2');
    expect(answer).toContain('2 replicas of shop_db would serve the PostgreSQL files in volume pg');
    expect(answer).not.toContain('shared');
    expect(await dialogue.answer(creation('other_pg', { more: '--replicas 2' }))).toContain('nothing was changed');
  });

  it('waits, and the first one runs on when the advice is followed', async () => {
    await run(creation('shop_db'), 'advance 5s');
    const before = running();
    await scale('shop_db', 2n);
    expect(findings()).toMatchObject([{ code: 'data-second-server', subject: 'shop_db' }]);
    await followAdvice();
    expect([mostWriters, running(), findings()]).toEqual([1, before, []]);
  });

  it('waits if both start at the same moment on an empty volume', async () => {
    await run(`${creation('shop_db', { image: 'mine:1' })} --replicas 0`);
    await scale('shop_db', 3n);
    expect([mostWriters, running().length]).toEqual([1, 1]);
  });

  it('waits if only the files show the database', async () => {
    await run(creation('shop_db', { image: 'mine:1', at: '/srv' }), 'advance 5s');
    withDatabaseFiles();
    await run('service scale shop_db=2', 'advance 20s');
    expect([mostWriters, findings()]).toMatchObject([1, [{ code: 'data-second-server' }]]);
    expect(dialogue.world.store.view((tx) => dataRecord(tx, 'pg')?.database)).toBe('PostgreSQL');
  });

  it('waits on a volume that has no record', async () => {
    await run(`service create --name db --image postgres:17 --volume pg:${USUAL} --replicas 2`, 'advance 20s');
    expect([mostWriters, findings()]).toMatchObject([1, [{ code: 'data-second-server' }]]);
  });

  it('starts when the service gets the label for sharing, without a further command', async () => {
    await run(creation('shop_db', { image: 'mine:1' }), 'advance 5s');
    await scale('shop_db', 2n);
    expect(findings()[0]?.action).toContain('only if shop_db is not a database server');
    await run('stock shop_db com.swarmkit.data.shared=true', 'advance 20s');
    expect([running().length, findings()]).toEqual([2, []]);
  });
});

describe('an update with start-first', () => {
  it.each([
    ['its spec', { image: 'postgres:17' }],
    ['only the files', { image: 'mine:1', at: '/srv' }],
  ])('stops first if %s show the database', async (_, options) => {
    await run(creation('shop_db', { ...options, more: '--update-order start-first' }), 'advance 5s');
    withDatabaseFiles();
    const [old] = running();
    await run('service update shop_db --env A=1', 'advance 1m');
    expect([mostWriters, running().length, running()[0]?.id === old?.id]).toEqual([1, 1, false]);
    const [service] = dialogue.world.store.view((tx) => tx.find('service', by.all()));
    expect(service?.updateStatus?.message).toBe('update completed');
    expect(findings()).toEqual([]);
  });
});

describe('a second service on the files', () => {
  it.each([
    ['the same program under a new name', { image: 'mine:1' }, { image: 'mine:2', more: '--env A=1' }],
    ['the server from another image', {}, { image: 'pgvector/pgvector:pg17' }],
    ['the server with other flags', {}, { more: '--args postgres,-c,work_mem=1GB' }],
  ])('waits if it is %s, and starts when the old one is removed', async (_, old, renamed) => {
    await run(creation('shop_db', old), 'advance 5s');
    await createUnforeseen('shop_postgres', renamed);
    expect([runningNames(), findings()]).toMatchObject([
      ['shop_db'],
      [{ code: 'data-second-server', severity: 'critical' }],
    ]);
    await followAdvice();
    expect([mostWriters, runningNames(), findings()]).toEqual([1, ['shop_postgres'], []]);
  });

  it('does not take the files while the first one is restarted, updated or without power', async () => {
    await run(creation('shop_db', { more: '--restart-delay 30s' }), 'advance 5s');
    await createUnforeseen('store_pg');
    await run('fail shop_db.1', 'advance 1m', 'service update shop_db --env A=1', 'advance 1m');
    await run('lose w1', 'advance 1m', 'change-leader', 'return w1', 'advance 2m');
    expect([mostWriters, runningNames()]).toEqual([1, ['shop_db']]);
    expect(
      tasks().filter((task) => task.serviceAnnotations?.name === 'store_pg' && task.status?.runtimeStatus.value?.pid),
    ).toEqual([]);
    expect(findings().find(({ code }) => code === 'data-second-server')?.action).not.toContain('service rm');
  });

  it('waits if only the processes of the first one show its server, also while that is restarted', async () => {
    await run(creation('shop_db', { image: 'mine:1', more: '--restart-delay 30s' }), 'advance 5s');
    for (const user of volumes().users.values()) user.processes = ['sh /start', 'postgres -D /files'];
    await run(creation('shop_postgres'), 'advance 20s', 'fail shop_db.1', 'advance 20s');
    expect([mostWriters, runningNames()]).toEqual([1, []]);
  });

  it('waits if it is a job that starts the server', async () => {
    await run(
      creation('shop_db'),
      'advance 5s',
      creation('shop_run', { more: '--mode replicated-job' }),
      'advance 20s',
    );
    expect([mostWriters, runningNames()]).toEqual([1, ['shop_db']]);
  });

  it.each([
    ['a sidecar with another command', { more: '--args pg_receivewal,-U,postgres' }],
    ['a sidecar from another image', { image: 'pgbackrest:2' }],
    ['two replicas of a sidecar', { image: 'pgbackrest:2', more: '--replicas 2' }],
    ['a job', { more: '--mode replicated-job --args pg_dump,-h,postgres' }],
    ['a server that says that it shares', { labels: ',com.swarmkit.data.shared=true' }],
    ['a server with another directory', { more: `--env PGDATA=${USUAL}/second` }],
  ])('starts if it is %s', async (_, options) => {
    await run(creation('shop_db', { more: `--env PGDATA=${USUAL}/first` }), 'advance 5s');
    await run(creation('shop_other', options), 'advance 20s');
    expect([new Set(runningNames()), findings()]).toEqual([new Set(['shop_db', 'shop_other']), []]);
  });
});

it('lets replicas share uploads at a path that Redis uses too', async () => {
  await run(creation('shop_web', { image: 'web:1', at: '/data' }), 'advance 5s');
  volumes().volumes.get('pg')?.files.push('dump.rdb', 'PG_VERSION');
  await run('service scale shop_web=3', 'advance 20s');
  expect([running().length, findings()]).toEqual([3, []]);
});

describe('two servers that run already, as after an upgrade', () => {
  it('are a critical finding, which no update of either service ends', async () => {
    await run(
      creation('shop_db'),
      creation('shop_postgres', { labels: ',com.swarmkit.data.shared=true' }),
      'advance 5s',
    );
    await run('stock shop_postgres com.swarmkit.data.shared=false', 'stock shop_db note=1', 'advance 1m');
    expect(findings()).toMatchObject([{ code: 'data-two-writers', severity: 'critical' }]);
    await followAdvice();
    expect([runningNames(), findings()]).toEqual([['shop_db'], []]);
  });
});

describe('a deployment', () => {
  const STAY = 'volume=pg com.swarmkit.data=stay';
  const services = () => dialogue.world.store.view((tx) => tx.find('service', by.all()).map(nameOf));

  it('is refused if it gives a database replicas or a second server, and changes nothing', async () => {
    await run(`declare db redis:7 ${STAY}`, 'deploy', `declare db redis:7 ${STAY} replicas=2`);
    expect(await dialogue.answer('deploy')).toContain('2 replicas of shop_db would serve the Redis or Valkey files');
    await run(`declare db redis:7 ${STAY}`, `declare queue valkey:8 ${STAY}`);
    expect(await dialogue.answer('deploy')).toContain('give shop_queue a volume of its own');
    expect(services()).toEqual(['shop_db']);
  });

  it('renames a database only with --prune', async () => {
    await run(`declare db redis:7 ${STAY}`, 'deploy', 'declare db', `declare cache redis:7 ${STAY}`);
    expect(await dialogue.answer('deploy')).toContain('only the new name of shop_db: add --prune');
    await run('deploy --prune');
    expect([mostWriters, runningNames()]).toEqual([1, ['shop_cache']]);
  });

  it('that fails gets a way back which removes no database', async () => {
    await run(
      'declare web web:1',
      'deploy',
      'image web:2 missing',
      'declare web web:2 pauses',
      `declare db redis:7 ${STAY}`,
    );
    expect(await dialogue.answer('deploy')).toMatch(/to go back: swarmctl stack rollback shop --to 1$/m);
  });

  it('gets no way back that removes a database which the mistake has disguised', async () => {
    await run(
      'declare web web:1',
      'deploy',
      'image web:2 missing',
      'declare web web:2 pauses',
      `declare db redis:7 ${STAY}`,
    );
    await dialogue.answer('deploy');
    await run('declare db redis:7');
    expect(await dialogue.answer('deploy --lose PRINTED')).toMatch(/to go back: swarmctl stack rollback shop --to 1$/m);
  });

  it('of the first server is not refused because a second one waits', async () => {
    await run(`declare db redis:7 ${STAY}`, 'deploy');
    await createUnforeseen('store_cache', { image: 'redis:7', at: '/data' });
    await run(`declare db redis:8 ${STAY}`, 'deploy');
    expect([mostWriters, runningNames()]).toEqual([1, ['shop_db']]);
  });

  it('runs a sidecar that it declares with the database, even if both have the same command', async () => {
    await run(`declare db mine:1 ${STAY}`, 'deploy');
    withDatabaseFiles();
    await run(`declare archiver mine:1 ${STAY}`, 'deploy');
    expect([running().length, findings()]).toEqual([2, []]);
  });
});
