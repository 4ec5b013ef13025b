import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import {
  durationFromMs,
  ServiceSchema,
  TaskState,
  TaskStatusSchema,
  timestampFromMs,
  UpdateConfigSchema,
  UpdateStatus_UpdateState,
  UpdateStatusSchema,
  type Task,
} from '../../api/index.js';
import { instantOf, Pace } from '../../base/index.js';
import { SimClock } from '../../sim/index.js';
import { DirtyCheck } from '../../specs/task-dirty.js';
import { replicatedMode, serviceSpec, TestCluster } from './cluster.test-helper.js';
import { RestartSupervisor } from './restart-supervisor.js';
import { TaskFactory } from './task.js';
import { UpdateSupervisor } from './update-supervisor.js';

it('notices a task that starts to run while its update begins', async () => {
  const clock = new SimClock();
  const { store, deps } = new TestCluster(clock);
  const update = create(UpdateConfigSchema, { parallelism: 1n, monitor: durationFromMs(1_000) });
  const service = {
    ...create(ServiceSchema, { id: 's', specVersion: {} }),
    spec: serviceSpec('web:2', { mode: replicatedMode(1), update }),
    updateStatus: create(UpdateStatusSchema, {
      state: UpdateStatus_UpdateState.UPDATING,
      startedAt: timestampFromMs(clock.nowMs()),
    }),
  };
  const task = new TaskFactory(service, undefined, clock.nowMs(), deps.random).makeStarted({ slot: 1n, nodeId: '' });
  await store.update((tx) => {
    tx.create('service', service);
    tx.create('task', task);
  });
  const check = new DirtyCheck();
  const updates = new UpdateSupervisor(deps.random, check, new RestartSupervisor(deps.random, check));

  /** The task begins to run during `rest`. No event reports it, as the update is not registered yet. */
  class EventfulPace extends Pace {
    override isDue(): boolean {
      return true;
    }
    override async rest(): Promise<void> {
      await store.update((tx) => {
        const present = tx.get('task', task.id) as Task;
        tx.update('task', { ...present, status: create(TaskStatusSchema, { state: TaskState.RUNNING }) });
      });
    }
  }
  const signal = new AbortController().signal;
  await store.batch(async (batch) => {
    const found = batch.update((tx) => tx.get('task', task.id)) as Task;
    await updates.start(batch, service, [[found]], instantOf(clock), new EventfulPace(clock, signal));
  });
  for (const monotonicMs of [clock.monotonicMs(), clock.monotonicMs() + 1_000]) {
    await store.batch(async (batch) => {
      await updates.act(batch, { cluster: undefined, nowMs: clock.nowMs(), monotonicMs }, new Pace(clock, signal));
    });
  }
  expect(store.view((tx) => tx.get('service', 's'))?.updateStatus?.state).toBe(UpdateStatus_UpdateState.COMPLETED);
});
