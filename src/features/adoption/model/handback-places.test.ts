import { expect, it } from 'vitest';

import { AdoptedProjectSchema, create, DataRecordSchema, NodeVolumeSchema } from '../../../api/index.js';
import { locateProject, deliveryOf, type StackVolume } from './handback-places.js';

const ADOPTED = create(AdoptedProjectSchema, { stack: 'prod', project: 'erp', nodeId: 'm1', directory: '/srv/erp' });

/** A volume on `nodeId`, of which m1 has this copy. */
function stackVolume(volume: string, copy = {}, nodeId = 'm1'): StackVolume {
  const copies = new Map([['m1', create(NodeVolumeSchema, copy)]]);
  return { record: create(DataRecordSchema, { volume, nodeId }), copies, sharedWith: undefined };
}

function way(first: StackVolume, ...others: StackVolume[]) {
  const data = { stack: 'prod', adopted: ADOPTED, services: [], volumes: [first, ...others] };
  return deliveryOf(first, data, locateProject(data));
}

const bound = (directory: string) => ({ directory, hasDriver: true });

it.each([
  ['is bound', stackVolume('prod_folder.a', bound('/mnt/a')), '/mnt/a', true],
  ['was moved or restored to another node', stackVolume('prod_folder.a', bound('/mnt/a'), 'w1'), '/mnt/a', false],
  ['has moved back', stackVolume('prod_folder.a', { directory: '/mnt/a' }), '/mnt/a', false],
  ['was added from a laptop', stackVolume('prod_folder.a--b'), '/srv/erp/a/b', false],
])('finds the directory of a folder that %s', (_what, volume, value, isInPlace) => {
  expect(way(volume)).toMatchObject({ to: { case: 'directory', value }, isInPlace });
});

it.each([
  ['a path outside the project', [stackVolume('prod_folder...--shared')]],
  ['the whole project', [stackVolume('prod_folder..')]],
  ['a single file', [stackVolume('prod_file.app.ini')]],
  ['a path in a folder of a service', [stackVolume('prod_folder.a--b'), stackVolume('prod_folder.a')]],
  [
    'a folder around current files',
    [stackVolume('prod_folder.a'), stackVolume('prod_folder.a--b', bound('/srv/erp/a/b'))],
  ],
  ['a folder that another service uses', [{ ...stackVolume('prod_folder.a'), sharedWith: 'other' }]],
] as const)('leaves %s to the user', (_what, [first, ...others]) => {
  expect(way(first, ...others)).toMatch(/^Compose will not see .* cp -a/);
});

it("gives the project's name only to a volume that the stack has named", () => {
  expect(way(stackVolume('prod_cache'))).toMatchObject({ to: { case: 'otherVolume', value: 'erp_cache' } });
  expect(way(stackVolume('prod_cache', { labels: { 'com.docker.compose.project': 'erp' } }))).toBeUndefined();
  expect(way(stackVolume('cache'))).toBeUndefined();
});

it('finds the place of a stack without a takeover by its folders, and guesses none between two nodes', () => {
  const homeOf = (...volumes: StackVolume[]) =>
    locateProject({ stack: 'prod', adopted: undefined, services: [], volumes });
  expect(homeOf(stackVolume('prod_folder.a--b', bound('/srv/a/b'), 'w1'))).toMatchObject({
    nodeId: 'm1',
    directory: '/srv',
  });
  expect(homeOf(stackVolume('prod_folder.a', bound('/mnt/other')))).toMatchObject({ nodeId: 'm1', directory: '' });
  expect(homeOf(stackVolume('prod_a'), stackVolume('prod_b', {}, 'w1')).nodeId).toBe('');
});

it('overwrites no folder around a file that the stack has mounted from the node', () => {
  const { binds } = create(AdoptedProjectSchema, { binds: [{ source: '/srv/erp/a/app.ini' }] });
  const adopted = { ...ADOPTED, binds };
  const volume = stackVolume('prod_folder.a');
  const data = { stack: 'prod', adopted, services: [], volumes: [volume] };
  expect(deliveryOf(volume, data, locateProject(data))).toContain('/srv/erp/a/app.ini has current files');
});

it('does not remove the volume of a bound folder that another service uses', () => {
  expect(way({ ...stackVolume('prod_folder.a', bound('/mnt/a')), sharedWith: 'other' })).toBeUndefined();
});

it("replaces no volume of Compose by one that is external, or has a driver's options", () => {
  const cache = stackVolume('prod_cache');
  expect(way({ ...cache, record: { ...cache.record, externalIn: ['prod'] } })).toBeUndefined();
  expect(way(stackVolume('prod_cache', { hasDriver: true }))).toBeUndefined();
});
