import { expect, it } from 'vitest';

import {
  containerOfSpec,
  create,
  Mount_Type,
  MountSchema,
  NAMESPACE_LABEL,
  SecretSchema,
  ServiceSchema,
  StoreSnapshotSchema,
  TaskSchema,
  TaskState,
  type Service,
  type TaskSpec,
} from '../../../api/index.js';
import { SeededRandom } from '../../../sim/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { PullLogins } from '../../logins/model/pull-logins.js';
import { labelProblem } from '../../users/manager/label-rules.js';
import { declaredPart, taskOfRun } from './backup-run.js';
import { serverOf } from './database-server.js';
import { ownScript } from './dump-programs.js';
import { jobEnvironment, PROGRAM_NAME } from './job-settings.js';
import { BACKUP_PIPE_LABEL } from './labels.js';
import { pipeIn, scratchIn } from './pipe.js';
import { resticTask } from './restic-task.js';
import { ENTRYPOINT } from './script.js';
import { lineageIn, seriesOf, withNewLineage } from './series.js';
import type { Snapshot } from './snapshots.js';

const volume = (source: string, target: string, readonly = false) => ({
  type: Mount_Type.VOLUME,
  source,
  target,
  readonly,
});
const secret = (name: string) => ({ secretId: name, target: { case: 'file', value: { name } } as const });

function database(stack = 'shop', image = 'postgres:17'): Service {
  const mounts = [
    volume('shop_pg', '/var/lib/postgresql/data'),
    volume('sockets', '/var/run/postgresql', true),
    volume('logs', '/var/log'),
    volume('seeds', '/docker-entrypoint-initdb.d', true),
    { type: Mount_Type.BIND, source: '/srv/pg.conf', target: '/etc/pg.conf' },
  ];
  const value = { image, mounts, env: ['POSTGRES_PASSWORD=hunter2'], secrets: [secret('word')] };
  const task = { runtime: { case: 'container', value } as const, networks: [{ target: 'net' }] };
  return create(ServiceSchema, {
    id: 'db',
    spec: { annotations: { name: `${stack}_db`, labels: { [NAMESPACE_LABEL]: stack } }, task },
  });
}

/** As a release with another program has stored it. */
function job(more = {}, command = ['sh', '-c', 'an old script', PROGRAM_NAME]): Service {
  const settings = {
    ...seriesOf('shop', 'pg'),
    volume: 'shop_pg',
    keep: '--keep-last=2',
    allowsChanges: false,
    turn: 1,
    ...more,
  };
  const env = ['REGION=here', ...Object.entries(jobEnvironment(settings)).map((entry) => entry.join('='))];
  const labels = { [NAMESPACE_LABEL]: 'shop', 'com.swarmkit.cron': '@daily', 'com.swarmkit.backup.of': 'shop_pg' };
  const value = {
    command,
    args: ['backup'],
    env,
    mounts: [volume('shop_pg', '/data/pg', true)],
    secrets: [secret('restic.env')],
  };
  return create(ServiceSchema, {
    spec: { annotations: { name: 'job', labels }, task: { runtime: { case: 'container', value } } },
  });
}

function swarmWith(...service: Service[]): ReadTransaction {
  const tables: Readonly<Record<string, readonly unknown[]>> = { service, cluster: [{ id: 'prod' }] };
  return { find: (table: string) => tables[table] ?? [] } as unknown as ReadTransaction;
}

function fill(kind: Snapshot['kind'], ...services: Service[]): TaskSpec {
  const snapshot = { id: 'abc', path: '/data/pg', kind, roomBytes: 2048 } as Snapshot;
  const [mount, server] = [create(MountSchema, volume('new', '')), serverOf(swarmWith(...services), 'shop_pg')];
  const task = create(ServiceSchema, {
    spec: { task: { runtime: { case: 'container', value: { secrets: [secret('restic.env')] } } } },
  }).spec!.task!;
  return resticTask({ task }, { kind: 'fill', snapshot, mount, server });
}

it("gives the run of a job with another script the current program, the swarm's id and the dump", () => {
  const task = taskOfRun(swarmWith(database()), job());
  expect(containerOfSpec(task)).toMatchObject({
    command: ENTRYPOINT,
    env: expect.arrayContaining(['REGION=here', 'BACKUP_SWARM=prod', 'BACKUP_KIND=postgres', 'BACKUP_TURN=20']),
  });
  expect(pipeIn(task)).toMatchObject({ server: { value: 'db' }, script: expect.stringContaining('pg_dumpall') });
  const run = { ...job(), spec: { ...job().spec!, task } };
  expect(declaredPart(run)).toEqual(declaredPart(job()));
  expect(declaredPart(run)).not.toEqual(declaredPart(job({ keep: '--keep-last=3' })));
});

it("leaves a job of the user's own as it is", () => {
  const own = job({}, ['my-backup']);
  expect(taskOfRun(swarmWith(database()), own)).toBe(own.spec?.task);
});

it('lets the role deploy run no command in the container of another stack', () => {
  const commands = { dump: 'echo "{{a}} 100%"', load: 'cat' };
  expect(pipeIn(taskOfRun(swarmWith(database()), job(commands)))).toMatchObject({
    server: { value: 'db' },
    script: ownScript(commands.dump),
  });
  expect(pipeIn(taskOfRun(swarmWith(database('bank')), job(commands)))?.server.value).toBe('');
  expect(labelProblem({ [BACKUP_PIPE_LABEL]: 'dump' })).toContain('admin');
});

it('loads into a server that has no network, no keys of the repository, and nothing of the one in use', () => {
  const task = fill('postgres', database());
  const scratch = pipeIn(task)?.server.value as TaskSpec;
  const { mounts = [], secrets, labels } = containerOfSpec(scratch) ?? {};
  expect([scratch.networks, labels, secrets]).toMatchObject([
    [],
    { 'com.swarmkit.network-mode': 'none' },
    [secret('word')],
  ]);
  expect(mounts.map(({ source, target, readonly }) => `${source}:${target}${readonly ? ':ro' : ''}`)).toEqual([
    'new:/var/lib/postgresql/data',
    ':/var/run/postgresql',
    ':/var/log',
    '/srv/pg.conf:/etc/pg.conf:ro',
    ':/docker-entrypoint-initdb.d',
  ]);
  expect(containerOfSpec(task)).toMatchObject({ args: ['load', 'abc', '/data/pg', '2'], mounts: [{ source: 'new' }] });
});

it("lends the load's server the login for its image, and restic none", () => {
  const spec = fill('postgres', database('shop', 'registry.example/postgres'));
  const task = create(TaskSchema, { spec, desiredState: TaskState.COMPLETE, status: { state: TaskState.ASSIGNED } });
  const login = create(SecretSchema, { spec: { annotations: { name: 'com.swarmkit.registry/registry.example' } } });
  const find = (_table: string, wanted: unknown) =>
    JSON.stringify(wanted).includes('registry.example') ? [login] : [];
  const logins = new PullLogins({ credentialsOf: () => ({ username: 'u', password: 'p' }) }, () => undefined);
  const sent = logins.toSend({ find, get: () => undefined } as unknown as ReadTransaction, task, false)?.spec;
  expect(containerOfSpec(scratchIn(sent))?.pullOptions?.registryAuth).toMatch(/^ey/);
  expect(containerOfSpec(sent)?.pullOptions).toBeUndefined();
});

it('refuses a dump that the service cannot load', () => {
  expect(() => fill('mysql', database())).toThrow('is a dump of MySQL or MariaDB, but service shop_db runs PostgreSQL');
  expect(() => fill('postgres')).toThrow('deploy the stack first');
  expect(() => fill('custom', database())).toThrow('com.swarmkit.backup.load');
});

it('gives each restored swarm an id of its own, after those of its predecessors', () => {
  const [store, random] = [create(StoreSnapshotSchema, { clusters: [{ id: 'prod' }] }), new SeededRandom(1)];
  const first = withNewLineage(store, random);
  const [one = [], rehearsal, next] = [first, withNewLineage(store, random), withNewLineage(first, random)].map(
    ({ clusters, resources }) => lineageIn(clusters, resources),
  );
  expect([one, next]).toEqual([
    ['prod', expect.any(String)],
    [...one, expect.any(String)],
  ]);
  expect(rehearsal).not.toEqual(one);
});
