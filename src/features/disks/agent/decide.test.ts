import { expect, it } from 'vitest';

import type { StoredImage } from '../../../agent/exec/index.js';
import { create, TaskSchema, TaskState } from '../../../api/index.js';
import { planCleanup, previewRemovals, type Survey } from './decide.js';

const HOUR_MS = 3_600_000;
const NOW_MS = 1_000 * HOUR_MS;

function image(id: string, more: Partial<StoredImage> = {}): StoredImage {
  return { id, names: [id], sizeBytes: 1, layers: ['os', id], createdMs: 5, taggedMs: 0, ...more };
}

/** What may go, if swarmd fetched `app` long ago. */
function removable(given: Partial<Survey>, takesForeign = false): readonly string[] {
  const records = new Map([['app', { id: 'app', names: ['app'], wantedMs: 0 }]]);
  const empty = { containers: [], tasks: [], kept: new Set<string>(), recordsSinceMs: 0 };
  const survey = {
    ...empty,
    images: [image('app')],
    records,
    keepMs: 168 * HOUR_MS,
    nowMs: NOW_MS,
    steadyMs: NOW_MS,
    ...given,
  };
  return planCleanup(survey, takesForeign).removals.flatMap((each) =>
    [...each.containers, each.image ?? []].flat().map(({ id }) => id),
  );
}

it.each([
  ['is tagged by a person', [image('app', { names: ['app', 'mine'] })], []],
  ['is below other layers', [image('app'), image('x', { layers: ['os', 'app', 'x'] })], []],
  ['is below other settings', [image('app'), image('x', { layers: ['os', 'app'] })], []],
  ['came within the hour', [image('app', { taggedMs: NOW_MS - HOUR_MS + 1 })], []],
  ['adds settings to a foreign one', [image('app'), image('x', { layers: ['os', 'app'], createdMs: 4 })], ['app']],
  ['shares its base', [image('app'), image('x')], ['app']],
])('judges an image that %s', (_what, images, expected) => {
  expect(removable({ images })).toEqual(expected);
});

it('spares the newest container of a slot, plain ones, and those of an earlier release', () => {
  const names = ['3', '1', '2'];
  const tasks = names.map((name) => create(TaskSchema, { annotations: { name }, status: { state: TaskState.FAILED } }));
  const containers = [...names, '4'].map((id) => ({
    id,
    name: id,
    imageId: 'app',
    createdMs: Number(id),
    isStopped: true,
  }));
  expect(removable({ tasks, containers, recordsSinceMs: 2 })).toEqual(['2']);
  expect(removable({ tasks, containers, recordsSinceMs: 2 }, true)).toEqual(['1', '2']);
});

const container = (id: string, isStopped = true) => ({
  id,
  name: id,
  imageId: 'app',
  createdMs: Number(id),
  isStopped,
});

it.each<[string, Partial<Survey>]>([
  ['the leader wants kept', { kept: new Set(['app']) }],
  ['swarmd did not fetch', { records: new Map() }],
  ['has no name and no record', { images: [image('app', { names: [] })], records: new Map() }],
  ["a person's stopped container uses", { containers: [container('1')] }],
  ['was just asked for', { records: new Map([['app', { id: 'app', names: ['app'], wantedMs: NOW_MS }]]) }],
])('keeps an image that %s', (_what, given) => {
  expect(removable(given)).toEqual([]);
});

it.each([
  ['still runs', { isStopped: false }, {}],
  ['belongs to a task that has not ended', {}, { status: { state: TaskState.READY } }],
  ['is the newest of another slot', {}, { slot: 2n }],
  ['is the newest of another service', {}, { serviceId: 'other' }],
])('keeps an older container that %s', (_what, ofContainer, ofTask) => {
  const task = (name: string, more: object = {}) =>
    create(TaskSchema, { annotations: { name }, status: { state: TaskState.FAILED }, ...more });
  const containers = [{ ...container('1'), ...ofContainer }, container('2')];
  expect(removable({ containers, tasks: [task('1', ofTask), task('2')] })).toEqual([]);
});

const BUILT = 'swarmkit.invalid/web:0123456789ab';

it.each([
  ['was built for it', [`${BUILT}-pr`, 'pr-web:latest'], [], 1],
  ['the leader wants kept', [`${BUILT}-pr`], ['app'], 0],
  ['another stack shares', [`${BUILT}-pr`, `${BUILT}-prod`], [], 0],
  ['a person has tagged', [`${BUILT}-pr`, 'private:1'], [], 0],
  ['only has a name like its own', ['pr-web:latest'], [], 0],
  ['has no name', [], [], 0],
])('judges, at the end of a preview, an image that %s', (_what, names, kept, count) => {
  const survey = { images: [image('app', { names })], kept: new Set(kept) } as unknown as Survey;
  expect(previewRemovals(survey, 'pr')).toHaveLength(count);
});
