import { expect, it } from 'vitest';
import { create, DataRecordSchema } from '../../../api/index.js';
import { IMAGE_VOLUME_LABEL } from '../../data/model/index.js';
import { formerVolumesOf, stepToKeep } from './former-names.js';
import { Remarks } from './remarks.js';

it('says each kind once, with its keys', () => {
  const remarks = new Remarks();
  remarks.note('home', 'services.web', 'runs on a, because it uses', { about: '/www', remedy: 'move it' });
  remarks.note('template', 'services.web.volumes.0', 'no labels');
  remarks.note('home', 'services.db', 'runs on a, because it uses', { about: '/pg', remedy: 'move it' });
  remarks.note('home', 'services.far', 'runs on b');
  expect(remarks.notes).toEqual([
    'services.db, services.web: runs on a, because it uses /pg, /www; services.far: runs on b: move it',
    'services.web.volumes.0: no labels',
  ]);
});

it.each<[string, object, readonly string[], string | undefined]>([
  ['the same service and image', {}, [], 'old_pg'],
  ['another service', { service: 'old_postgres' }, [], undefined],
  ['another image', { image: 'pgvector' }, [], undefined],
  ['an unknown image', { image: '' }, [], undefined],
  ['a volume that the project lacks', {}, ['/uploads'], undefined],
  ['a volume that it has replaced', {}, ['/pg'], 'old_pg'],
])('takes a removed stack with %s for the project or not', (_what, change, others, wanted) => {
  const db = { image: 'postgres:17', volumes: [{ type: 'volume', source: 'pg', target: '/pg' }] };
  const uses = [{ service: 'old_db', stack: 'old', image: 'postgres', target: '/pg', ...change }];
  const records = [
    create(DataRecordSchema, { volume: 'old_pg', stack: 'old', uses }),
    ...others.map((target) =>
      create(DataRecordSchema, { volume: 'old_v', stack: 'old', uses: [{ ...uses[0], target }] }),
    ),
  ];
  const former = formerVolumesOf({ name: 'shop', services: { db } }, { records, directory: '/srv/old' }, () => true);
  expect(former.map(({ record }) => record.volume)).toEqual(wanted === undefined ? [] : [wanted]);
});

it.each([
  [['postgres'], undefined],
  [['postgres', 'redis'], undefined],
  [['postgres', 'nextcloud'], 'old_postgres'],
])('does not recognize a project in another folder by its databases alone: %j', (images, wanted) => {
  const services = Object.fromEntries(
    images.map((image) => [image, { image, volumes: [{ type: 'volume', source: image, target: '/d' }] }]),
  );
  const records = images.map((image) => {
    const uses = [{ service: `old_${image}`, stack: 'old', image, target: '/d' }];
    return create(DataRecordSchema, { volume: `old_${image}`, stack: 'old', uses });
  });
  const former = formerVolumesOf({ name: 'shop', services }, { records, directory: '/srv/shop' }, () => true);
  expect(former.find(({ key }) => key === 'postgres')?.record.volume).toBe(wanted);
});

it.each([
  ['old_pg', 'old_pg'],
  ['pgdata', 'pgdata'],
  ['old_pg-{{.Task.Slot}}', 'old_pg-1'],
])('knows a renamed stack by the name %s, whatever else that stack once had', (name, volume) => {
  const mounting = (image: string, source: string) => ({ image, volumes: [{ type: 'volume', source, target: '/d' }] });
  const project = {
    name: 'shop',
    services: { db: mounting('postgres', 'pg'), kv: mounting('redis', 'kv-d') },
    volumes: { pg: { name }, 'kv-d': { name: 'shop_kv-d', labels: { [IMAGE_VOLUME_LABEL]: 'true' } } },
  };
  const record = (ofVolume: string, service: string, image: string) =>
    create(DataRecordSchema, {
      volume: ofVolume,
      stack: 'old',
      uses: [{ service, stack: 'old', image, target: '/d' }],
    });
  const records = [
    record(volume, 'old_db', 'postgres'),
    record('old_kv-d', 'old_kv', 'redis'),
    record('old_cache', 'old_removed', 'memcached'),
  ];
  const left = formerVolumesOf(project, { records, directory: '/srv/shop' }, () => true).filter(
    ({ key }) => key !== 'pg',
  );
  expect(left.map((former) => stepToKeep(project, former))).toEqual(['mount a volume with "name: old_kv-d" at /d']);
});
