import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { NodeSchema, ServiceSchema, TaskState, TaskStatusSchema } from '../../api/index.js';
import { keptIn } from '../../base/kept-in.test-helper.js';
import { SimClock } from '../../sim/index.js';
import { DirtyCheck } from '../../specs/task-dirty.js';
import { GLOBAL_MODE, restartPolicy, serviceSpec, TestCluster } from './cluster.test-helper.js';
import { RestartSupervisor } from './restart-supervisor.js';
import { TaskFactory } from './task.js';

it('deletes the restart history of a removed node', async () => {
  const { store, deps } = new TestCluster(new SimClock());
  const restarts = new RestartSupervisor(deps.random, new DirtyCheck());
  const spec = serviceSpec('agent:1', { mode: GLOBAL_MODE });
  const restart = restartPolicy({ maxAttempts: 5n });
  const service = {
    ...create(ServiceSchema, { id: 's', specVersion: {} }),
    spec: { ...spec, task: spec.task && { ...spec.task, restart } },
  };
  const failOn = async (nodeId: string): Promise<void> => {
    const made = new TaskFactory(service, undefined, 0, deps.random).makeStarted({ slot: 0n, nodeId });
    const task = { ...made, status: create(TaskStatusSchema, { state: TaskState.FAILED }) };
    await store.update((tx) => {
      tx.create('task', task);
      restarts.restart(tx, service, task, { cluster: undefined, nowMs: 0, monotonicMs: 0 });
    });
    restarts.delays.takeDue(Infinity);
  };
  await failOn('first');
  const before = keptIn(restarts);
  await failOn('second');
  expect(keptIn(restarts)).toBeGreaterThan(before);
  restarts.observe({ kind: 'remove', table: 'node', object: create(NodeSchema, { id: 'second' }) });
  expect(keptIn(restarts)).toBe(before);
});
