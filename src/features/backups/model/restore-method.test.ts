import { expect, it } from 'vitest';

import { create, TaskSpecSchema } from '../../../api/index.js';
import type { DatabaseServer } from './database-server.js';
import { pauseMsIn } from './job-settings.js';
import { chooseForRestore, fingerprintOf, type RestoreTarget } from './restore-method.js';
import { parseSnapshots, type SnapshotSelector } from './snapshots.js';

const OLD = 'a0 volume:shop_pg complete dump:postgres';
const FILES = 'f1 volume:shop_pg run:1 beside-dump split fingerprint:same';
const CHANGES = 'c1 run:1 changes';
const DUMP = 'd1 volume:shop_pg run:1 complete dump:postgres';
const LATER_FILES = 'f2 volume:shop_pg run:2 complete fingerprint:same';
const BOTH = [OLD, FILES, CHANGES, DUMP];

function choose(lines: readonly string[], more: Partial<SnapshotSelector & RestoreTarget> = {}) {
  const printed = lines.map((line, at) => {
    const [id, ...tags] = line.split(' ');
    return { id, tags, time: `2026-01-0${at + 1}T00:00:00Z`, hostname: 'shop', paths: ['/data/pg'] };
  });
  const given = {
    volume: 'shop_pg',
    series: undefined,
    lineage: [],
    isDatabase: true,
    hasServer: true,
    fingerprint: 'same',
    ...more,
  };
  return chooseForRestore(parseSnapshots(JSON.stringify(printed)), given, given, true);
}

it.each<[string, readonly string[], Partial<SnapshotSelector & RestoreTarget>, string]>([
  ['files that fit', BOTH, {}, 'f1'],
  ['the dump for another version', BOTH, { fingerprint: 'other' }, 'd1'],
  ['the dump for staging', BOTH, { volume: 'staging_pg', from: 'shop' }, 'd1'],
  ['the dump if a part of the files is gone', [FILES, DUMP], {}, 'd1'],
  ['the files if the stack is gone', BOTH, { hasServer: false, fingerprint: '' }, 'f1'],
  [
    'the files beside a dump command',
    [FILES, CHANGES, DUMP.replace('postgres', 'custom')],
    { isDatabase: false, fingerprint: '' },
    'f1',
  ],
  ['the snapshot that is named', BOTH, { id: 'd1' }, 'd1'],
  ['the dump of the backup that is named', BOTH, { id: 'f1', method: 'dump' }, 'd1'],
  ['the last dump on request', [...BOTH, LATER_FILES], { method: 'dump' }, 'd1'],
  ['newer files before an older dump', [...BOTH, LATER_FILES], { fingerprint: 'other' }, 'f2'],
  ['a dump without the tag of a run', [OLD], {}, 'a0'],
])('takes %s', (_what, lines, more, id) => {
  expect(choose(lines, more).snapshot.id).toBe(id);
});

it('names the rest of the files, the other way back, and passwords that may not work', () => {
  expect(choose(BOTH)).toMatchObject({ snapshot: { changesId: 'c1' }, alternative: { id: 'd1' }, notices: [] });
  expect(choose(BOTH, { fingerprint: 'other', method: 'files' }).notices[0]?.text).toContain('--method dump');
  expect(() => choose([OLD], { method: 'files' })).toThrow('holds a dump, and no files');
});

it('takes files to fit only the same version, user and passwords', () => {
  const of = (more: object, kind = 'postgres') => {
    const value = { image: 'postgres:17', env: ['POSTGRES_PASSWORD=a'], ...more };
    return fingerprintOf(
      { program: { kind } } as DatabaseServer,
      create(TaskSpecSchema, { runtime: { case: 'container', value } }),
      undefined,
    );
  };
  expect(of({ image: 'postgres:17@sha256:1', env: ['TZ=UTC', 'POSTGRES_PASSWORD=a'] })).toBe(of({}));
  const others = [
    {},
    { image: 'postgres:18' },
    { user: '1000' },
    { env: ['POSTGRES_PASSWORD=b'] },
    { image: 'postgres@sha256:1' },
    { image: 'postgres@sha256:2' },
  ];
  expect(new Set(others.map((more) => of(more))).size).toBe(others.length);
  expect([of({ image: 'registry:5000/postgres' }), of({ image: 'postgres:alpine3.22' }), of({}, 'redis')]).toEqual([
    '',
    '',
    '',
  ]);
});

it('reads the limit of a pause', () => {
  expect(['off', 'False', '0s', ' 1.5s', '5m', '6m', '5', ''].map(pauseMsIn)).toEqual([
    0,
    0,
    0,
    1_500,
    300_000,
    undefined,
    undefined,
    undefined,
  ]);
});
