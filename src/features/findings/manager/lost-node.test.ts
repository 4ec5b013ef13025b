import { expect, it } from 'vitest';

import { create, Mount_Type, NodeSchema, NodeStatus_State, TaskSchema } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { lostNodeRemedy } from './lost-node.js';

it.each([
  [NodeStatus_State.DOWN, 'it mounts /srv/a.ini of w1, which is down'],
  [undefined, 'it mounts /srv/a.ini of a node that was removed'],
  [NodeStatus_State.READY, undefined],
])('names the path that ties a waiting task to a node in the state %s', (state, sentence) => {
  const node = state && create(NodeSchema, { id: 'w1', status: { state } });
  const mounts = [{ type: Mount_Type.BIND, source: '/srv/a.ini' }];
  const task = create(TaskSchema, {
    spec: { runtime: { case: 'container', value: { mounts } }, placement: { constraints: ['node.id==w1'] } },
  });
  const tx = { get: () => node } as unknown as ReadTransaction;
  expect(lostNodeRemedy(tx, task)?.steps[0]?.sentence).toBe(sentence);
});
