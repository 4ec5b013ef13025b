import { expect, it } from 'vitest';

import {
  create,
  Deployment_State,
  DeploymentSchema,
  TaskStatusSchema,
  ServiceSchema,
  TaskSchema,
  TaskState,
} from '../../../api/index.js';
import { NEVER, Pace } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { arraySteps } from '../../../../test/dialogues/array-steps.test-helper.js';
import { digestOf } from './history/stack-deployments.js';
import { judgeIn, readAhead, type TasksRead } from './judge.js';

const REPLICAS = 2_500;

async function begin(stateOf: (slot: bigint) => TaskState) {
  const clock = new SimClock();
  const store = new MemoryStore({}, { clock });
  const specVersion = { index: 1n };
  const mode = { case: 'replicated', value: { replicas: BigInt(REPLICAS) } } as const;
  const service = create(ServiceSchema, { id: 'web', specVersion, spec: { annotations: { name: 'web' }, mode } });
  await store.batch((batch) => {
    batch.update((tx) => tx.create('service', service));
    for (let slot = 1n; slot <= REPLICAS; slot++) {
      const status = { state: stateOf(slot) };
      const fields = { serviceId: 'web', slot, specVersion, desiredState: TaskState.RUNNING, status };
      batch.update((tx) => tx.create('task', create(TaskSchema, { id: `t${slot}`, ...fields })));
    }
  });
  const deployment = create(DeploymentSchema, { services: [{ serviceId: 'web', digest: digestOf(service) }] });
  const judge = (read?: TasksRead) => store.view((tx) => judgeIn(tx, deployment, clock.nowMs(), read));
  return { store, judge, read: await readAhead(store, deployment, new Pace(clock, NEVER)) };
}

it('judges a large service alike, and groups none of its tasks, if they were read ahead', async () => {
  const { judge, read } = await begin((slot) => (slot % 5n === 0n ? TaskState.PENDING : TaskState.RUNNING));
  const groupingSteps = async (read?: TasksRead): Promise<number> => {
    const steps = await arraySteps(async () => judge(read));
    return [...steps].find(([place]) => /replicas\.\w+ grouped$/.test(place))?.[1] ?? 0;
  };
  expect([await groupingSteps(), await groupingSteps(read)]).toEqual([REPLICAS, 0]);
  expect(judge(read).services[0]?.summary).toBe('2000/2500 running: 500 pending');
  expect(judge(read)).toEqual(judge());
});

it('lets no deployment succeed by a task that has failed since it was read', async () => {
  const { store, judge, read } = await begin(() => TaskState.RUNNING);
  expect(judge(read).state).toBe(Deployment_State.SUCCEEDED);
  await store.update((tx) => {
    const status = create(TaskStatusSchema, { state: TaskState.FAILED });
    tx.update('task', { ...create(TaskSchema, tx.get('task', 't7')), status });
  });
  expect(judge(read).state).not.toBe(Deployment_State.SUCCEEDED);
});
