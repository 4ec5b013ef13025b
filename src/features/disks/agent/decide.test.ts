import { expect, it } from 'vitest';

import type { StoredImage } from '../../../agent/exec/index.js';
import { create, TaskSchema, TaskState } from '../../../api/index.js';
import { planCleanup, type Survey } from './decide.js';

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
