import { describe, expect, it } from 'vitest';

import {
  create,
  Mount_Type,
  NAMESPACE_LABEL,
  PortConfig_PublishMode,
  ServiceSchema,
  type Service,
} from '../../../../api/index.js';
import { SimClock } from '../../../../sim/index.js';
import { lossIds } from '../../../../specs/losses.js';
import { MemoryStore } from '../../../../store/index.js';
import { changeTo, type ChangeKind } from './change.js';
import { lossesOfChange } from './checks.js';
import { majorVersionOf } from '../../../data/model/index.js';

const HOST = { 'com.swarmkit.host': 'shop.example.org' };
const BACKUP = { 'com.swarmkit.backup.of': 'shop_pg', 'com.swarmkit.cron': '0 3 * * *' };

interface Settings {
  readonly name?: string;
  readonly labels?: Record<string, string>;
  readonly env?: string[];
  readonly image?: string;
  readonly args?: string[];
  readonly volume?: string;
  readonly hasSecret?: boolean;
  readonly port?: PortConfig_PublishMode;
}

function service({ name = 'web', labels, volume, hasSecret, port, ...container }: Settings): Service {
  const [source, target = '/files'] = volume?.split(':') ?? [];
  const mounts = source === undefined ? [] : [{ type: Mount_Type.VOLUME, source, target }];
  const secrets = hasSecret === true ? [{ secretName: 'key' }] : [];
  return create(ServiceSchema, {
    id: name,
    spec: {
      annotations: { name, labels: { ...labels, [NAMESPACE_LABEL]: 'shop' } },
      mode: { case: 'replicated', value: { replicas: 1n } },
      endpoint: { ports: port === undefined ? [] : [{ targetPort: 6379, publishedPort: 6379, publishMode: port }] },
      task: { runtime: { case: 'container', value: { image: 'web:1', ...container, mounts, secrets } } },
    },
  });
}

/** The names of the losses that the change must name. */
function lost(before: Settings[], after: Settings[], kind: ChangeKind = 'deployment'): string[] {
  const losses = new MemoryStore({}, { clock: new SimClock() }).view((tx) =>
    lossesOfChange({ ...changeTo(tx, kind, 'shop', after.map(service)), before: before.map(service) }),
  );
  return lossIds(losses).map((id) => id.replace(/@.*/, ''));
}

const redis = (...args: string[]): Settings => ({ image: 'redis:7', args: ['redis-server', ...args] });
const LOCKED = redis('--requirepass', 'sesame', '--appendonly', 'yes');

describe('a deployment must name', () => {
  it.each<[string, string, Settings, Settings]>([
    [
      'basic auth',
      'shop.example.org.password',
      { labels: { ...HOST, 'com.swarmkit.host.auth': 'users' } },
      { labels: { ...HOST, 'com.swarmkit.host.auth': '' } },
    ],
    ['a domain', 'shop.example.org', { labels: HOST }, { labels: { 'com.swarmkit.host': '' } }],
    ['a key that is empty', 'web.SECRET_KEY', { env: ['SECRET_KEY=a', 'MODE=b'] }, { env: ['SECRET_KEY='] }],
    ['a key that is not passed on', 'web.API_TOKEN', { env: ['API_TOKEN=a'] }, { env: ['API_TOKEN'] }],
    ['a password that is removed', 'web.ADMIN_PASSWORD', { env: ['ADMIN_PASSWORD=a'] }, {}],
    ['a gap in a URL', 'web.URL', { env: ['URL=db://ann:a@db'] }, { env: ['URL=db://ann:@db'] }],
    ['an empty argument of Redis', 'web.command', LOCKED, redis('--requirepass', '', '--appendonly', 'yes')],
    ['a missing argument of Redis', 'web.command', LOCKED, redis('--requirepass', '--appendonly', 'yes')],
    ['a removed flag of Redis', 'web.command', LOCKED, redis()],
  ])('%s', (_, name, before, after) => {
    expect(lost([before], [after])).toEqual([name]);
  });

  it.each([
    [['--dir', '/tmp'], ['shop_kv']],
    [['--appendonly', 'yes'], ['shop_kv']],
    [['--dir', '/data'], []],
    [['--appendonly', 'no'], []],
  ])('the files of a Redis that would not read them with %j', (flags, names) => {
    const volume = 'shop_kv:/data';
    const next = { ...redis(...flags), volume };
    expect(lost([{ ...redis(), volume }], [next])).toEqual(names);
    expect(lost([next], [{ ...next, image: 'redis:8' }])).toEqual([]);
  });

  it('the backup schedule of a volume, unless no service uses that any more', () => {
    const [db, job] = [{ volume: 'shop_pg' }, { name: 'job', labels: BACKUP }];
    expect(lost([db, job], [db])).toEqual(['shop_pg.backups']);
    expect(lost([db, job], [])).toEqual([]);
  });

  it("the backup schedule of a replica's volume, unless scaling has removed that replica", () => {
    const db = { volume: 'shop_pg{{.Task.Slot}}' };
    const jobOf = (volume: string) => ({ name: 'job', labels: { ...BACKUP, 'com.swarmkit.backup.of': volume } });
    expect(lost([db, jobOf('shop_pg1')], [db])).toEqual(['shop_pg1.backups']);
    expect(lost([db, jobOf('shop_pg2')], [db])).toEqual([]);
  });
});

describe('nothing is lost with', () => {
  it.each<[string, Settings, Settings]>([
    ['a password that moves into a file', { env: ['PASSWORD=a'] }, { env: ['PASSWORD=', 'PASSWORD_FILE=/a'] }],
    ['a password that gets another name', { env: ['DB_PASS=a'] }, { env: ['DB_PASSWORD=a'] }],
    [
      'another domain while the proxy is off',
      { labels: HOST },
      { labels: { 'com.swarmkit.host': 'store.example.org' } },
    ],
    ['a password that changes', { env: ['DB_PASS=a'] }, { env: ['DB_PASS=b'] }],
    ['the key of a system that is no longer used', { env: ['MAPS_KEY=a'] }, {}],
    ['a URL that leads elsewhere', { env: ['URL=db://ann:a@db'] }, { env: ['URL=sqlite:///a'] }],
    ['a password of Redis that moves into a secret', LOCKED, { ...redis('/run/secrets/key'), hasSecret: true }],
  ])('%s', (_, before, after) => {
    expect(lost([before], [after])).toEqual([]);
  });

  it('a domain that moves to another service', () => {
    expect(lost([{ labels: HOST }], [{}, { name: 'front', labels: HOST }])).toEqual([]);
  });

  it('the rollback of a release that has added a domain and a password, unless that protects a database', () => {
    expect(lost([{ labels: HOST, env: ['SMTP_PASSWORD=a'] }], [{}], 'stack rollback')).toEqual([]);
    expect(lost([LOCKED], [redis()], 'stack rollback')).toEqual(['web.command']);
  });
});

describe("a database's port", () => {
  const { HOST: ON_NODE, INGRESS: IN_MESH } = PortConfig_PublishMode;
  const [closed, onNode, inMesh] = [redis(), { ...redis(), port: ON_NODE }, { ...redis(), port: IN_MESH }];

  it.each<ChangeKind>(['stack rollback', 'rollback'])('opens more widely in a %s only with a name for that', (kind) => {
    expect(lost([onNode], [inMesh], kind)).toEqual(['web.ports']);
    expect(lost([closed], [inMesh], kind)).toEqual(['web.ports']);
    expect(lost([closed], [onNode], kind)).toEqual(['web.ports']);
    expect(lost([inMesh], [inMesh], kind)).toEqual([]);
    expect(lost([inMesh], [onNode], kind)).toEqual([]);
    expect(lost([{}], [{ port: IN_MESH }], kind)).toEqual([]);
  });

  it('opens if a deployment says so', () => {
    expect(lost([closed], [inMesh])).toEqual([]);
  });
});

describe('the passwords of a database', () => {
  const mariadb = (...env: string[]): Settings => ({
    name: 'db',
    image: 'mariadb:11',
    env,
    volume: 'db:/var/lib/mysql',
  });
  const postgres = (...env: string[]): Settings => ({
    ...mariadb(...env),
    image: 'postgres',
    volume: 'db:/var/lib/postgresql',
  });
  const web = (...env: string[]): Settings => ({ env });

  it.each<[string, Settings[], Settings[], string[]]>([
    ['another user', [postgres('POSTGRES_USER=a')], [postgres('POSTGRES_USER=b')], ['db.POSTGRES_USER']],
    ['a first password', [postgres()], [postgres('POSTGRES_PASSWORD=a')], ['db.POSTGRES_PASSWORD']],
    ['the defaults, written out', [postgres()], [postgres('POSTGRES_USER=postgres', 'POSTGRES_DB=postgres')], []],
    ['a setting that no client has', [postgres()], [postgres('POSTGRES_INITDB_ARGS=-k')], []],
    ["MariaDB's name for a variable", [mariadb('MYSQL_PASSWORD=a')], [mariadb('MARIADB_PASSWORD=a')], []],
    [
      'a server whose client stays behind',
      [mariadb('MYSQL_PASSWORD=a'), web('DB_PASS=a')],
      [mariadb('MYSQL_PASSWORD=b'), web('DB_PASS=a')],
      ['db.MYSQL_PASSWORD', 'web.DB_PASS'],
    ],
    [
      'a client alone',
      [mariadb('MYSQL_PASSWORD=a'), web('DB_PASS=a', 'ADMIN_PASSWORD=a')],
      [mariadb('MYSQL_PASSWORD=a'), web('DB_PASS=b', 'ADMIN_PASSWORD=b')],
      ['web.DB_PASS'],
    ],
    [
      'a client of another server',
      [mariadb('MYSQL_PASSWORD=a'), web('DB_PASS=a', 'DB_HOST=db')],
      [mariadb('MYSQL_PASSWORD=a'), web('DB_PASS=b', 'DB_HOST=cloud')],
      [],
    ],
  ])('%s', (_, before, after, names) => {
    expect(lost(before, after)).toEqual(names);
  });

  it('change with those of its clients if it is Redis, which an update of one service cannot show', () => {
    const stack = (server: string, client: string) => [
      { ...redis('--requirepass', server), name: 'kv' },
      web(`REDIS_URL=redis://:${client}@kv`),
    ];
    expect(lost(stack('a', 'a'), stack('b', 'a'))).toEqual(['web.REDIS_URL']);
    expect(lost(stack('a', 'a'), stack('b', 'b'))).toEqual([]);
    expect(lost(stack('a', 'a'), stack('b', 'a'), 'update')).toEqual([]);
  });
});

it.each([
  ['postgres:15', '15'],
  ['docker.io/library/postgres:17.2-alpine3.21@sha256:0123', '17'],
  ['postgres:9.6', '9.6'],
  ['postgis/postgis:16-3.4', '16'],
  ['pgvector/pgvector:pg16', '16'],
  ['timescale/timescaledb:2.17.2-pg14', '14'],
  ['postgres:alpine', undefined],
  ['postgres:2024-01', undefined],
  ['pgautoupgrade/pgautoupgrade:17', undefined],
  ['mysql:84', undefined],
])('the major version of PostgreSQL in %s is %s', (image, version) => {
  expect(majorVersionOf(image)).toBe(version);
});
