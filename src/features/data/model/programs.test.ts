import { describe, expect, it } from 'vitest';

import { ContainerSpecSchema, create, Mount_Type } from '../../../api/index.js';
import { writtenMounts } from './database-mounts.js';
import { databaseWith } from './databases.js';
import { isSameProgram, programOf, serverIn } from './programs.js';

const container = (image: string, args: string[] = [], env: string[] = [], target = '/data') =>
  create(ContainerSpecSchema, { image, args, env, mounts: [{ type: Mount_Type.VOLUME, source: 'v', target }] });

describe('a command line', () => {
  it.each([
    ['docker-entrypoint.sh postgres -c fsync=off', 'PostgreSQL'],
    ['/usr/lib/postgresql/17/bin/postgres -D /x', 'PostgreSQL'],
    ['sh -c chown -R postgres /x && exec gosu postgres postgres', 'PostgreSQL'],
    ["sh -c 'redis-server --requirepass $PW'", 'Redis or Valkey'],
    ['tini -- docker-entrypoint.sh valkey-server', 'Redis or Valkey'],
    ['/entrypoint.sh mariadbd', 'MySQL or MariaDB'],
    ['env A=/x/y mongod --replSet rs0', 'MongoDB'],
    ['/usr/local/bin/etcd', 'etcd'],
    ['pg_dump -h postgres -U postgres', undefined],
    ['gosu postgres wal-g backup-push', undefined],
    ['su - postgres -c pgbackrest', undefined],
    ['sh -c while sleep 1; do psql postgres; done', undefined],
    ['postgres --version', undefined],
  ])('%s starts the server of %s', (line, name) => expect(serverIn(line)?.name).toBe(name));
});

it.each([
  ['postgres:17@sha256:1', [], true],
  ['registry.example:5000/library/mariadb', ['--max-connections=9'], true],
  ['redis:7', ['/etc/redis.conf'], true],
  ['postgres:17', ['psql'], false],
  ['postgres-backup-local', [], false],
  ['redis_exporter', [], false],
])('knows whether %s with %j is a server', (image, args, isServer) => {
  expect(programOf(container(image, args)).serves !== undefined).toBe(isServer);
});

it('takes a program with more flags for the same one, and one with another verb for another', () => {
  const [plain, flagged, other] = [[], ['--fast'], ['archive']].map((args) => programOf(container('mine:1', args)));
  expect([flagged, other].map((one) => isSameProgram(plain!, one!))).toEqual([true, false]);
});

it.each([
  [container('mine', [], [], '/var/lib/postgresql/'), 'PostgreSQL', '/'],
  [container('mine', [], ['PGDATA=/data/pg']), 'PostgreSQL', '/pg/'],
  [container('mongo', ['--dbpath=/data/m']), 'MongoDB', '/m/'],
  [container('valkey/valkey:8'), 'Redis or Valkey', '/'],
  [container('web', ['--dir', '/data']), undefined, '/'],
  [container('postgres', [], [], '/var/lib/postgresql/archive'), undefined, '/'],
])('finds the database of an empty volume by its path (%#)', (spec, name, directory) => {
  const [mount] = writtenMounts(spec);
  expect([mount?.database?.name, mount?.directory]).toEqual([name, directory]);
});

it.each([
  [[['18'], ['docker'], ['PG_VERSION', 'base', 'global']], 'PostgreSQL'],
  [[['ibdata1', 'mysql', 'shop']], 'MySQL or MariaDB'],
  [[['WiredTiger', 'mongod.lock']], 'MongoDB'],
  [[['dump.rdb', 'appendonlydir']], 'Redis or Valkey'],
  [[['member'], ['snap', 'wal']], 'etcd'],
  [[['dump.rdb', 'PG_VERSION', 'cat.png']], undefined],
  [[['monday'], ['dump.rdb']], undefined],
])('finds the database among the files %j', (directories, name) => expect(databaseWith(directories)?.name).toBe(name));
