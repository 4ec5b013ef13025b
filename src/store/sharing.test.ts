import { expect, it } from 'vitest';

import type { Task } from '../api/index.js';
import { keptIn } from '../base/kept-in.test-helper.js';
import { Sharing } from './sharing.js';
import { sampleObject } from './objects.test-helper.js';

it('the sharing cache soon releases tasks that are no longer stored', () => {
  const stored = new Map<string, Task>();
  const sharing = new Sharing(new Map([['task', stored]]));
  const share = (id: string, service: string): Task => {
    const task = sharing.share('task', { ...sampleObject.task(id, 'a'), serviceId: service }) as Task;
    stored.set(id, task);
    return task;
  };
  const first = share('lasting', 'lasting');
  for (let i = 0; i < 200; i++) {
    share(`task-${i}`, `service-${i}`);
    stored.delete(`task-${i}`);
  }
  expect(share('another', 'lasting').spec).toBe(first.spec);
  expect(keptIn(sharing)).toBeLessThan(40);
});
