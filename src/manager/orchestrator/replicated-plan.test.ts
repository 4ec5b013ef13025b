import { expect, it } from 'vitest';

import { create, ServiceSchema, TaskSchema, TaskState } from '../../api/index.js';
import { planReplicated } from './replicated-plan.js';
import { RestartHistory } from './restart-history.js';

it('gives stopped replicas their own numbers back, which may name their volumes', () => {
  const service = create(ServiceSchema, { spec: { mode: { case: 'replicated', value: { replicas: 2n } } } });
  const tasks = [3n, 1n].map((slot) => create(TaskSchema, { slot, desiredState: TaskState.SHUTDOWN, wasHalted: true }));
  const scaled = { service, tasks, nodeOf: () => undefined, nowMs: 0 };
  expect(planReplicated(scaled, new RestartHistory(), 10)).toMatchObject({ create: [1n, 3n], discard: [] });
});
