import { expect, it } from 'vitest';

import { AdoptedProjectSchema, create, DataRecordSchema, NodeVolumeSchema } from '../../../api/index.js';
import { projectHome, wayOf, type HeldVolume } from './handback-places.js';

const ADOPTED = create(AdoptedProjectSchema, { stack: 'prod', project: 'erp', nodeId: 'm1', directory: '/srv/erp' });

/** A volume on `nodeId`, of which m1 has this copy. */
function held(volume: string, copy = {}, nodeId = 'm1'): HeldVolume {
  const copies = new Map([['m1', create(NodeVolumeSchema, copy)]]);
  return { record: create(DataRecordSchema, { volume, nodeId }), copies, sharer: undefined };
}

function way(first: HeldVolume, ...others: HeldVolume[]) {
  const data = { stack: 'prod', adopted: ADOPTED, services: [], volumes: [first, ...others] };
  return wayOf(first, data, projectHome(data));
}

const bound = (directory: string) => ({ directory, hasDriver: true });

it.each([
  ['is bound', held('prod_folder.a', bound('/mnt/a')), '/mnt/a', true],
  ['was moved or restored to another node', held('prod_folder.a', bound('/mnt/a'), 'w1'), '/mnt/a', false],
  ['has moved back', held('prod_folder.a', { directory: '/mnt/a' }), '/mnt/a', false],
  ['was added from a laptop', held('prod_folder.a--b'), '/srv/erp/a/b', false],
])('finds the directory of a folder that %s', (_what, volume, value, isInPlace) => {
  expect(way(volume)).toMatchObject({ to: { case: 'directory', value }, isInPlace });
});

it.each([
  ['a path outside the project', [held('prod_folder...--shared')]],
  ['the whole project', [held('prod_folder..')]],
  ['a single file', [held('prod_file.app.ini')]],
  ['a path in a folder of a service', [held('prod_folder.a--b'), held('prod_folder.a')]],
  ['a folder around current files', [held('prod_folder.a'), held('prod_folder.a--b', bound('/srv/erp/a/b'))]],
  ['a folder that another service uses', [{ ...held('prod_folder.a'), sharer: 'other' }]],
] as const)('leaves %s to the user', (_what, [first, ...others]) => {
  expect(way(first, ...others)).toMatch(/^Compose will not see .* cp -a/);
});

it("gives the project's name only to a volume that the stack has named", () => {
  expect(way(held('prod_cache'))).toMatchObject({ to: { case: 'otherVolume', value: 'erp_cache' } });
  expect(way(held('prod_cache', { labels: { 'com.docker.compose.project': 'erp' } }))).toBeUndefined();
  expect(way(held('cache'))).toBeUndefined();
});

it('finds the place of a stack without a takeover by its folders, and guesses none between two nodes', () => {
  const homeOf = (...volumes: HeldVolume[]) =>
    projectHome({ stack: 'prod', adopted: undefined, services: [], volumes });
  expect(homeOf(held('prod_folder.a--b', bound('/srv/a/b'), 'w1'))).toMatchObject({ nodeId: 'm1', directory: '/srv' });
  expect(homeOf(held('prod_folder.a', bound('/mnt/other')))).toMatchObject({ nodeId: 'm1', directory: '' });
  expect(homeOf(held('prod_a'), held('prod_b', {}, 'w1')).nodeId).toBe('');
});

it('overwrites no folder around a file that the stack has mounted from the node', () => {
  const { binds } = create(AdoptedProjectSchema, { binds: [{ source: '/srv/erp/a/app.ini' }] });
  const adopted = { ...ADOPTED, binds };
  const volume = held('prod_folder.a');
  const data = { stack: 'prod', adopted, services: [], volumes: [volume] };
  expect(wayOf(volume, data, projectHome(data))).toContain('/srv/erp/a/app.ini has current files');
});

it('does not remove the volume of a bound folder that another service uses', () => {
  expect(way({ ...held('prod_folder.a', bound('/mnt/a')), sharer: 'other' })).toBeUndefined();
});

it("replaces no volume of Compose by one that is external, or has a driver's options", () => {
  const cache = held('prod_cache');
  expect(way({ ...cache, record: { ...cache.record, externalIn: ['prod'] } })).toBeUndefined();
  expect(way(held('prod_cache', { hasDriver: true }))).toBeUndefined();
});
