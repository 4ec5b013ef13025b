import { expect, it } from 'vitest';

import { create, ServiceSchema, TaskSchema, TaskState, timestampFromMs, type Task } from '../../../api/index.js';
import { replicasOf } from '../../../specs/replicas.js';
import { DirtyCheck } from '../../../specs/task-dirty.js';
import type { ReadTransaction } from '../../../store/index.js';
import { findingOfService } from './service-rules.js';

const { FAILED, RUNNING, SHUTDOWN } = TaskState;

const specOf = (image: string) => ({ runtime: { case: 'container' as const, value: { image } } });

function taskOf(image: string, state: TaskState, createdMs: number): Task {
  return create(TaskSchema, {
    slot: 1n,
    spec: specOf(image),
    meta: { createdAt: timestampFromMs(createdMs) },
    desiredState: state === RUNNING ? RUNNING : SHUTDOWN,
    status: { state, timestamp: timestampFromMs(createdMs + 1_000) },
  });
}

// A rollback may create its first task in the same instant in which the failed version gets its last one.
it.each([
  ['before', 9_000, 'service-failing'],
  ['in the same instant as', 10_000, 'service-failing'],
  ['after', 11_000, undefined],
])('judges three failures if another version got a task %s the first of them', (_, otherMs, code) => {
  const service = create(ServiceSchema, {
    spec: {
      annotations: { name: 'web' },
      task: specOf('web:1'),
      mode: { case: 'replicated', value: { replicas: 1n } },
    },
  });
  const failed = [10_000, 20_000, 30_000].map((createdMs) => taskOf('web:1', FAILED, createdMs));
  const tasks = [taskOf('web:2', SHUTDOWN, otherMs), ...failed, taskOf('web:1', RUNNING, 40_000)];
  const replicas = new Map(replicasOf(service, tasks).map((replica) => [replica.key, replica]));
  const tx = { get: () => undefined, find: () => [] } as unknown as ReadTransaction;
  const facts = { tx, service, tasks, replicas, check: new DirtyCheck(), nowMs: 60_000 };
  expect(findingOfService(facts, undefined).finding?.code).toBe(code);
});
