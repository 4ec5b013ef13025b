import { expect, it } from 'vitest';

import { NEVER } from '../../base/index.js';
import { ApiVersion } from '../http/index.js';
import type { MachineCall } from '../routes/index.js';
import { removeImages, removeVolumes, type Prune } from './one-by-one.js';

const VOLUME = {
  Name: 'it',
  Driver: 'local',
  Labels: { 'com.docker.volume.anonymous': '' },
  UsageData: { RefCount: 0 },
};
const IMAGE = { Id: 'it', RepoTags: ['web:1'], Created: 100, Containers: 0 };
const ALL_IMAGES = { dangling: ['false'] };

/** Whether the prune deletes anything from an engine with this disk usage. */
async function deletes(remove: (prune: Prune) => Promise<unknown>, usage: object, filters: object): Promise<boolean> {
  const methods: string[] = [];
  const json = async ({ method }: MachineCall) => {
    methods.push(method);
    return method === 'GET' ? usage : [];
  };
  const query = new URLSearchParams({ filters: JSON.stringify(filters) });
  await remove({
    machine: { json, apiVersion: async () => '1.50' },
    request: { query, version: ApiVersion.parse('1.50'), signal: NEVER },
    spared: { volumes: ['spared'], images: ['spared:1'] },
    nowMs: 0,
  } as unknown as Prune);
  return methods.includes('DELETE');
}

it.each([
  ['is anonymous and unused', {}, {}, true],
  ['has a name, if all are asked for', { Labels: null }, { all: ['true'] }, true],
  ['has a name', { Labels: null }, {}, false],
  ['the swarm needs', { Name: 'spared' }, {}, false],
  ['a container uses', { UsageData: { RefCount: 1 } }, {}, false],
  ['has another driver', { Driver: 'nfs' }, {}, false],
  ['has options', { Options: { device: '/srv' } }, {}, false],
  ['lacks the label of the filter', {}, { label: ['temporary'] }, false],
])('judges a volume that %s', async (_, more, filters, isDeleted) => {
  expect(await deletes(removeVolumes, { Volumes: [{ ...VOLUME, ...more }] }, filters)).toBe(isDeleted);
});

it.each([
  ['has no tag', { RepoTags: ['<none>:<none>'] }, {}, true],
  ['has a tag, if all are asked for', {}, ALL_IMAGES, true],
  ['has a tag', {}, {}, false],
  ['the swarm needs under one of its tags', { RepoTags: ['web:1', 'spared:1'] }, ALL_IMAGES, false],
  ['a container uses', { Containers: 1 }, ALL_IMAGES, false],
  ['is newer than the filter allows', {}, { ...ALL_IMAGES, until: ['99'] }, false],
  ['lacks the label of the filter', {}, { ...ALL_IMAGES, label: ['temporary'] }, false],
])('judges an image that %s', async (_, more, filters, isDeleted) => {
  expect(await deletes(removeImages, { Images: [{ ...IMAGE, ...more }] }, filters)).toBe(isDeleted);
});

it('refuses a filter that it does not know', async () => {
  await expect(deletes(removeVolumes, { Volumes: [VOLUME] }, { name: ['other'] })).rejects.toThrow('invalid filter');
  await expect(deletes(removeImages, { Images: [IMAGE] }, { name: ['other'] })).rejects.toThrow('invalid filter');
});
