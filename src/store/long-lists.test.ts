import { expect, it } from 'vitest';

import { create, TaskSchema, type Task } from '../api/index.js';
import { randomInt } from '../base/index.js';
import { SeededRandom } from '../sim/index.js';
import { by } from './by.js';
import { HeadTable } from './head-table.js';
import { INDEXES } from './indexes.js';
import { Table } from './table.js';

const slotOf = ({ slot }: Task): number => Number(slot);

it('answers long searches and sums rightly after few and many changes, staged or committed', () => {
  const random = new SeededRandom(1);
  const head = new HeadTable(new Table('task', INDEXES.task), INDEXES.task);
  const [staged, committed] = [new Map<string, Task | undefined>(), new Map<string, Task | undefined>()];
  const expectIn = (table: Pick<Table<Task>, 'find' | 'sum'>, objects: typeof staged): void => {
    const all = [...objects.values()].filter((task) => task !== undefined).sort((a, b) => (a.id < b.id ? -1 : 1));
    const text = (tasks: readonly Task[]): string => tasks.map(({ id, slot }) => `${id} ${slot}`).join();
    expect(text(table.find(by.all()))).toBe(text(all));
    for (const id of ['a', 'b'])
      expect(text(table.find(by.service(id)))).toBe(text(all.filter(({ serviceId }) => serviceId === id)));
    expect(table.sum(slotOf)).toBe(all.reduce((sum, task) => sum + slotOf(task), 0));
  };
  for (const count of [3_000, 0, 1, 1, 5, 40, 40, 40, 40, 40, 40, 40, 40, 900, 2, 100]) {
    const changes = Array.from({ length: count }, () => {
      const [id, slot, serviceId] = [
        `t${randomInt(random, 1_500)}`,
        BigInt(randomInt(random, 1e6)),
        'ab'[randomInt(random, 3)],
      ];
      return [id, serviceId === undefined ? undefined : create(TaskSchema, { id, slot, serviceId })] as const;
    });
    for (const [id, task] of changes) {
      head.stage(id, task);
      staged.set(id, task);
    }
    expectIn(head, staged);
    expectIn(head.committed, committed);
    for (const [id, task] of changes) {
      head.commit(id, task);
      committed.set(id, task);
    }
  }
});

it('builds a long result only once while other objects change', () => {
  const table = new Table('task', INDEXES.task);
  for (let at = 0; at < 300; at++) table.put(create(TaskSchema, { id: `t${at}`, serviceId: 'a' }));
  const first = table.find(by.service('a'));
  table.put(create(TaskSchema, { id: 'other', serviceId: 'b' }));
  expect(table.find(by.service('a'))).toBe(first);
});
