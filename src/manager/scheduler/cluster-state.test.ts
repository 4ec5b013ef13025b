import { expect, it } from 'vitest';

import { keptIn } from '../../base/kept-in.test-helper.js';
import { ClusterState } from './cluster-state.js';
import { node, runningTask } from './objects.test-helper.js';

it('keeps no data about removed nodes and tasks, whichever is removed first', () => {
  const state = new ClusterState();
  const before = keptIn(state);
  for (const id of ['a', 'b']) {
    const [present, task] = [node(id), runningTask(`task-${id}`, id)];
    state.apply({ kind: 'create', table: 'node', object: present }, 0);
    state.apply({ kind: 'create', table: 'task', object: task }, 0);
    expect(keptIn(state)).toBeGreaterThan(before);
    if (id === 'a') state.apply({ kind: 'remove', table: 'task', object: task }, 0);
    state.apply({ kind: 'remove', table: 'node', object: present }, 0);
    if (id === 'b') state.apply({ kind: 'remove', table: 'task', object: task }, 0);
  }
  expect(keptIn(state)).toBe(before);
});
