import { describe, expect, it } from 'vitest';

import { NodeRole } from '../api/index.js';
import { by } from './by.js';
import { MemoryStore } from './memory-store.js';
import type { StoreEvent } from './store.js';
import { FakeLog, fakeClock } from './log.test-helper.js';
import { sampleObject } from './objects.test-helper.js';

const NODES = 400;

function newStore(): MemoryStore {
  return new MemoryStore({}, { clock: fakeClock() });
}

async function storeOf(count: number, name: string): Promise<MemoryStore> {
  const store = newStore();
  await store.update((tx) => {
    for (let at = 0; at < count; at += 1) tx.create('node', sampleObject.node(`n${at}`, name));
  });
  return store;
}

function run(steps: Generator<void, () => void, undefined>): { readonly count: number; readonly put: () => void } {
  let count = 0;
  for (;;) {
    const step = steps.next();
    if (step.done === true) return { count, put: step.value };
    count += 1;
  }
}

function kinds(events: readonly StoreEvent[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { kind } of events) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  return counts;
}

describe('a snapshot restored in steps', () => {
  it('is invisible until the end, then appears with events for the differences', async () => {
    const snapshot = (await storeOf(NODES, 'new')).save();
    const store = await storeOf(NODES + 50, 'old');
    const before = store.save();
    const watch = store.watch();
    const { count, put } = run(store.restoring(snapshot, 70n));
    expect(count).toBeGreaterThanOrEqual((2 * NODES) / 16);
    expect(watch.take()).toEqual([]);
    expect(store.save()).toEqual(before);
    put();
    expect(kinds(watch.take())).toEqual(
      new Map([
        ['update', NODES],
        ['remove', 50],
        ['commit', 1],
      ]),
    );
    expect(store.version).toBe(70n);
    expect(store.save()).toEqual(snapshot);
    expect(store.view((tx) => [tx.count('node'), tx.find('node', by.name('old')).length])).toEqual([NODES, 0]);
    expect(store.view((tx) => tx.find('node', by.idPrefix('n39')).map(({ id }) => id))).toEqual([
      'n39',
      ...Array.from({ length: 10 }, (_, at) => `n39${at}`),
    ]);
  });

  it('leaves a store that can be written to, read and watched', async () => {
    const snapshot = (await storeOf(3, 'a')).save();
    const store = await storeOf(1, 'b');
    const log = new FakeLog();
    store.restore(snapshot, 70n);
    store.setProposer(log);
    const written = store.update((tx) => {
      const node = tx.get('node', 'n1');
      if (node === undefined) throw new Error('it is not there');
      tx.update('node', { ...node, role: NodeRole.MANAGER });
      tx.remove('node', 'n2');
      return tx.find('node', by.all()).map(({ id }) => id);
    });
    log.commit();
    expect(await written).toEqual(['n0', 'n1']);
    expect(store.view((tx) => [tx.count('node'), tx.get('node', 'n1')?.role])).toEqual([2, NodeRole.MANAGER]);
  });

  it('is refused when the store changed in between', async () => {
    const snapshot = (await storeOf(3, 'a')).save();
    const store = await storeOf(1, 'b');
    const { put } = run(store.restoring(snapshot, 70n));
    await store.update((tx) => tx.remove('node', 'n0'));
    expect(put).toThrow('the store changed while a snapshot was taken over');
    expect(store.view((tx) => tx.count('node'))).toBe(0);
  });

  it('sends no events when nothing differs', async () => {
    const store = await storeOf(3, 'a');
    const nodes = store.view((tx) => tx.find('node', by.all()));
    const watch = store.watch();
    store.restore(store.save(), 70n);
    expect(watch.take()).toEqual([]);
    expect(store.view((tx) => tx.find('node', by.all()))).toEqual(nodes);
    expect(store.version).toBe(70n);
  });
});
