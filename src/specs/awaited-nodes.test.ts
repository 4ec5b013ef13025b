import { expect, it } from 'vitest';

import {
  create,
  NodeSchema,
  NodeSpec_Availability,
  NodeStatus_State,
  ServiceSchema,
  TaskSchema,
  TaskState,
} from '../api/index.js';
import { replicasWithoutNode } from './awaited-nodes.js';

const { ACTIVE, DRAIN } = NodeSpec_Availability;

it.each([
  ['has stopped', TaskState.SHUTDOWN, ['node b, which is drained']],
  ['is still stopping', TaskState.RUNNING, []],
  ['was prepared, and is still being removed', TaskState.READY, []],
])('tells whether a pending task waits for a node, if the last one %s', (_what, state, awaited) => {
  const nodes = Object.entries({ a: ACTIVE, b: DRAIN }).map(([id, availability]) =>
    create(NodeSchema, {
      id,
      description: { hostname: id },
      spec: { availability },
      status: { state: NodeStatus_State.READY },
    }),
  );
  const service = create(ServiceSchema, {
    spec: { mode: { case: 'replicated', value: { replicas: 2n } }, task: { placement: { maxReplicas: 1n } } },
  });
  const tasks = [
    create(TaskSchema, { id: 'last', slot: 1n, nodeId: 'a', desiredState: TaskState.SHUTDOWN, status: { state } }),
    create(TaskSchema, {
      id: 'next',
      slot: 1n,
      desiredState: TaskState.READY,
      status: { state: TaskState.PENDING, err: 'no suitable node' },
    }),
  ];
  expect([...replicasWithoutNode(service, tasks, () => nodes).values()].map((replica) => replica.awaited)).toEqual(
    awaited,
  );
});
