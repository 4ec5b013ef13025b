import { expect, it, vi } from 'vitest';

import { create, Mount_Type, ServiceSchema, StoreSnapshotSchema } from '../../../api/index.js';
import { MemoryStore } from '../../../store/index.js';
import { fakeClock } from '../../../store/log.test-helper.js';
import { isOnEachNode, servicesOf, tasksOfVolume } from './data-records.js';

/** A store with one service for each source. */
function storeWith(sources: readonly string[]): MemoryStore {
  const services = sources.map((source, at) => {
    const mounts = [{ type: Mount_Type.VOLUME, source, target: '/data' }];
    const task = { runtime: { case: 'container' as const, value: { mounts } } };
    return create(ServiceSchema, { id: `s${at}`, spec: { annotations: { name: `s${at}` }, task } });
  });
  const store = new MemoryStore({}, { clock: fakeClock() });
  store.restore(create(StoreSnapshotSchema, { services }), 0n);
  return store;
}

it('finds the services of a volume, also through templates', () => {
  const store = storeWith(['rows-1', 'rows-{{.Task.Slot}}', 'other', '{{.Service.Name}}', 'rows-1']);
  const idsOf = (...volumes: string[]) => store.view((tx) => servicesOf(tx, volumes)).map(({ id }) => id);
  expect([idsOf('rows-1'), idsOf('rows-2', 's3'), idsOf('none')]).toEqual([['s0', 's1', 's4'], ['s1', 's3'], []]);
});

it('reads no more services for a volume if the swarm has more volumes', () => {
  const readFor = (count: number): number =>
    storeWith(Array.from({ length: count }, (_, at) => `v${at}`)).view((tx) => {
      const find = vi.spyOn(tx, 'find');
      expect([isOnEachNode(tx, 'v1'), tasksOfVolume(tx, 'v1')]).toEqual([false, []]);
      return find.mock.results.flatMap(({ value }) => value as unknown[]).length;
    });
  expect(readFor(200)).toBe(readFor(20));
});
