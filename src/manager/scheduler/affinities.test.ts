import { expect, it, vi } from 'vitest';

import { create, Mount_Type, ResourceSchema } from '../../api/index.js';
import { SILENT_LOGGER, Supervisor } from '../../base/index.js';
import { SimClock } from '../../sim/index.js';
import { ClusterState } from './cluster-state.js';
import { node, task } from './test-objects.js';
import { fitOf } from './trial.js';

const mounts = [{ type: Mount_Type.VOLUME, source: 'files', target: '/data' }];
const TASKS = [task('db', { spec: { runtime: { case: 'container', value: { mounts } } } }), task('web')];
const RECORD = { kind: 'create', table: 'resource', object: create(ResourceSchema, { id: 'r' }) } as const;

it.each(['update', 'of'] as const)('places only tasks without volumes after an error in DataPlaces.%s', (method) => {
  const supervisor = new Supervisor({ clock: new SimClock(), log: SILENT_LOGGER });
  const state = new ClusterState(supervisor);
  state.apply({ kind: 'create', table: 'node', object: node('a') }, 0);
  vi.spyOn(state.affinities.data, method).mockImplementationOnce(() => {
    throw new TypeError('a bug');
  });
  state.apply(RECORD, 0);
  expect(TASKS.map((one) => fitOf(state, one)('a'))).toEqual([false, true]);
  expect([...supervisor.failures.keys()]).toEqual(['placement']);
  state.apply(RECORD, 0);
  expect(TASKS.map((one) => fitOf(state, one)('a'))).toEqual([true, true]);
});
