import { create } from '@bufbuild/protobuf';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import {
  durationFromMs,
  RestartPolicy_RestartCondition,
  TaskSchema,
  TaskSpecSchema,
  ServiceSchema,
  TaskState,
  TaskStatusSchema,
  timestampFromMs,
  type RestartPolicy,
  type Task,
  type TaskSpec,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  UpdateConfigSchema,
} from '../../api/index.js';
import { SimClock } from '../../sim/index.js';
import {
  GLOBAL_JOB_MODE,
  GLOBAL_MODE,
  jobMode,
  replicatedMode,
  restartPolicy,
  serviceSpec,
  TestCluster,
} from './cluster.test-helper.js';
import { globalOrchestrator } from './global-orchestrator.js';
import { jobOrchestrator } from './job-orchestrator.js';
import { planReap } from './reap-plan.js';
import { replicatedOrchestrator } from './replicated-orchestrator.js';
import { taskReaper } from './task-reaper.js';

let cluster: TestCluster;

beforeEach(async () => {
  cluster = new TestCluster(new SimClock());
  await cluster.node('n1');
});

afterEach(async () => {
  await cluster.stop();
});

function start(): void {
  const { deps } = cluster;
  cluster.start(replicatedOrchestrator(deps), globalOrchestrator(deps), taskReaper(deps));
}

async function failTimes(serviceId: string, times: number): Promise<void> {
  for (let count = 0; count < times; count++) {
    // Long enough not to be a crash loop, which would be slowed down.
    await cluster.clock.advance(10_000);
    const [task] = cluster.running(serviceId);
    await cluster.setTask((task as Task).id, TaskState.FAILED);
    await cluster.settle();
  }
}

function failingTask(delayMs: number, change: Partial<RestartPolicy> = {}): TaskSpec {
  const restart = restartPolicy({ delay: durationFromMs(delayMs), ...change });
  return { ...create(TaskSpecSchema), ...serviceSpec('job').task, restart };
}

function states(): readonly TaskState[] {
  return cluster.tasks('s').map((each) => each.status?.state ?? TaskState.NEW);
}

function task(id: string, change: Partial<Task>, state: TaskState, atMs = 0): Task {
  const status = create(TaskStatusSchema, { state, timestamp: timestampFromMs(atMs) });
  return {
    ...create(TaskSchema, { id, serviceId: 's', slot: 1n, desiredState: TaskState.SHUTDOWN, status }),
    ...change,
  };
}

describe('history', () => {
  it.each([
    [5, 10, 5],
    [1, 10, 1],
    [0, 10, 1],
    [-1, 10, 11],
    [20, 10, 11],
  ])('with a limit of %i and %i restarts keeps %i tasks in a slot', async (limit, times, left) => {
    await cluster.cluster(limit);
    start();
    await cluster.service('s', serviceSpec('web'));
    await cluster.settle();
    await failTimes('s', times);
    expect(cluster.tasks('s')).toHaveLength(left);
    expect(cluster.running('s')).toHaveLength(1);
  });

  it('keeps 5 where there is no cluster object yet', async () => {
    start();
    await cluster.service('s', serviceSpec('web'));
    await cluster.settle();
    await failTimes('s', 8);
    expect(cluster.tasks('s')).toHaveLength(5);
  });

  it('keeps the newest', async () => {
    await cluster.cluster(3);
    start();
    await cluster.service('s', serviceSpec('web'));
    await cluster.settle();
    await failTimes('s', 2);
    const kept = cluster.tasks('s').map((each) => each.id);
    await failTimes('s', 1);
    expect(cluster.tasks('s').filter((each) => kept.includes(each.id))).toHaveLength(2);
  });

  it('counts tasks of a global service for each node', async () => {
    await cluster.cluster(2);
    await cluster.node('n2');
    start();
    await cluster.service('g', serviceSpec('agent', { mode: GLOBAL_MODE }));
    await cluster.settle();
    for (const nodeId of ['n1', 'n1', 'n1', 'n2']) {
      const victim = cluster.running('g').find((each) => each.nodeId === nodeId) as Task;
      await cluster.setTask(victim.id, TaskState.FAILED);
      await cluster.settle();
    }
    expect(cluster.tasks('g').filter((each) => each.nodeId === 'n1')).toHaveLength(2);
    expect(cluster.tasks('g').filter((each) => each.nodeId === 'n2')).toHaveLength(2);
  });

  it('keeps one more than the greatest number of attempts, whatever the limit', async () => {
    await cluster.cluster(1);
    start();
    const spec = serviceSpec('web');
    const restart = restartPolicy({ maxAttempts: 6n });
    await cluster.service('s', { ...spec, task: { ...create(TaskSpecSchema), ...spec.task, restart } });
    cluster.behaviour = () => 'fail';
    await cluster.pass(1_000);
    expect(cluster.tasks('s')).toHaveLength(7);
  });

  it('takes a new limit at once', async () => {
    await cluster.cluster(8);
    start();
    await cluster.service('s', serviceSpec('web'));
    await cluster.settle();
    await failTimes('s', 10);
    expect(cluster.tasks('s')).toHaveLength(8);
    await cluster.cluster(2);
    await cluster.settle();
    expect(cluster.tasks('s')).toHaveLength(2);
  });

  it('keeps a failed task until its orchestrator has seen it', async () => {
    await cluster.cluster(1);
    cluster.start(taskReaper(cluster.deps), replicatedOrchestrator(cluster.deps));
    await cluster.service('s', serviceSpec('web:1', { mode: replicatedMode(1) }));
    await cluster.settle();
    const [old] = cluster.running('s');
    const update = create(UpdateConfigSchema, {
      order: UpdateConfig_UpdateOrder.START_FIRST,
      failureAction: UpdateConfig_FailureAction.CONTINUE,
    });
    cluster.behaviour = (each) => (each.id === old?.id ? 'run' : 'reject');
    await cluster.updateService('s', (spec) => ({ ...spec, task: failingTask(1_000), update }));
    await cluster.pass(500);
    cluster.behaviour = () => 'run';
    await cluster.pass(10_000, 1_000);
    expect(cluster.running('s').map((each) => each.id)).not.toContain(old?.id);
    expect(cluster.tasks('s')).toHaveLength(1);
  });

  it('looks again at a slot with several running tasks when one of them stops', async () => {
    await cluster.cluster(1);
    start();
    await cluster.service('s', serviceSpec('web', { mode: replicatedMode(1) }));
    await cluster.settle();
    cluster.stops = false;
    await cluster.setImage('s', 'web:2', { parallelism: 1n, order: UpdateConfig_UpdateOrder.START_FIRST });
    await cluster.settle();
    expect(cluster.tasks('s')).toHaveLength(2);
    cluster.stops = true;
    await cluster.settle();
    expect(cluster.tasks('s')).toHaveLength(1);
  });

  it.each([
    ['a replicated job', jobMode(1)],
    ['a global job', GLOBAL_JOB_MODE],
  ])('of %s is limited in each slot as long as its task fails', async (_, mode) => {
    await cluster.cluster(3);
    cluster.start(jobOrchestrator(cluster.deps));
    start();
    await cluster.service('s', serviceSpec('job', { mode, task: failingTask(1_000) }));
    cluster.behaviour = () => 'fail';
    await cluster.pass(30_000, 500);
    const perNode = mode.case === 'globalJob' ? 2 : 1;
    expect(cluster.tasks('s').length).toBeLessThanOrEqual(3 * perNode);
    cluster.behaviour = () => 'complete';
    await cluster.pass(10_000, 500);
    expect(states()).toContain(TaskState.COMPLETE);
    expect(cluster.tasks('s').length).toBeLessThanOrEqual(3 * perNode);
  });

  it('of a replicated job is limited in each slot also over many runs', async () => {
    await cluster.cluster(3);
    cluster.start(jobOrchestrator(cluster.deps));
    start();
    cluster.behaviour = () => 'complete';
    await cluster.service('s', serviceSpec('job', { mode: jobMode(2) }));
    await cluster.settle();
    for (let run = 0; run < 6; run++) {
      await cluster.clock.advance(1_000);
      await cluster.updateService('s', (spec) => spec);
      await cluster.settle();
    }
    const iterations = cluster.tasks('s').map((each) => Number(each.jobIteration?.index));
    expect(iterations.sort((a, b) => a - b)).toEqual([4, 4, 5, 5, 6, 6]);
  });

  it.each([0, 1])('with a limit of %i keeps completed tasks and the last task in each slot of a job', async (limit) => {
    await cluster.cluster(limit);
    cluster.start(jobOrchestrator(cluster.deps));
    start();
    const restart = { condition: RestartPolicy_RestartCondition.ANY, maxAttempts: 1n };
    await cluster.service('s', serviceSpec('job', { mode: jobMode(4, 2), task: failingTask(100, restart) }));
    cluster.behaviour = ({ slot }) => (slot === 2n ? 'fail' : 'complete');
    await cluster.pass(10_000, 500);
    expect(states().filter((state) => state === TaskState.COMPLETE)).toHaveLength(3);
    expect(states().filter((state) => state === TaskState.FAILED).length).toBeGreaterThanOrEqual(1);
    expect(new Set(cluster.tasks('s').map((each) => each.slot)).size).toBe(4);
    expect(cluster.tasks('s').length).toBeLessThanOrEqual(5);
  });
});

describe('planReap', () => {
  it('takes ended tasks, oldest status first, and tasks that will never run', () => {
    const tasks = [
      task('young', {}, TaskState.FAILED, 3_000),
      task('old', {}, TaskState.COMPLETE, 1_000),
      task('never', {}, TaskState.PENDING, 2_000),
      task('alive', {}, TaskState.RUNNING, 500),
    ];
    expect(planReap(create(ServiceSchema), tasks, 2).remove.map((each) => each.id)).toEqual(['old', 'never']);
    expect(planReap(create(ServiceSchema), tasks, 0).remove.map((each) => each.id)).toEqual(['old', 'never', 'young']);
    expect(planReap(create(ServiceSchema), tasks, 4).remove).toEqual([]);
    expect(planReap(create(ServiceSchema), tasks, undefined).remove).toEqual([]);
  });
});

describe('tasks that are no longer wanted', () => {
  it.each([
    [TaskState.NEW, true],
    [TaskState.PENDING, true],
    [TaskState.ASSIGNED, false],
    [TaskState.RUNNING, false],
    [TaskState.COMPLETE, true],
    [TaskState.FAILED, true],
    [TaskState.ORPHANED, true],
  ])('with desired state REMOVE in state %i: deleted %s', async (state, deleted) => {
    await cluster.service('s', serviceSpec('web', { mode: replicatedMode(0) }));
    cluster.start(taskReaper(cluster.deps));
    await cluster.store.update((tx) => tx.create('task', task('t', { desiredState: TaskState.RUNNING }, state)));
    await cluster.setTask('t', state, { desiredState: TaskState.REMOVE });
    await cluster.clock.settle();
    expect(cluster.tasks('s')).toHaveLength(deleted ? 0 : 1);
  });

  it('are deleted at start as well', async () => {
    await cluster.service('s', serviceSpec('web', { mode: replicatedMode(0) }));
    const removed = { desiredState: TaskState.REMOVE };
    await cluster.store.update((tx) => tx.create('task', task('gone', removed, TaskState.SHUTDOWN)));
    await cluster.store.update((tx) => tx.create('task', task('stopping', removed, TaskState.RUNNING)));
    await cluster.store.update((tx) => tx.create('task', task('orphan', { serviceId: '' }, TaskState.ORPHANED)));
    cluster.start(taskReaper(cluster.deps));
    await cluster.clock.settle();
    expect(cluster.tasks().map((each) => each.id)).toEqual(['stopping']);
    await cluster.setTask('stopping', TaskState.SHUTDOWN);
    await cluster.clock.settle();
    expect(cluster.tasks()).toEqual([]);
  });

  it('include orphans without a service, but not those with one', async () => {
    await cluster.service('s', serviceSpec('web', { mode: replicatedMode(0) }));
    cluster.start(taskReaper(cluster.deps));
    await cluster.store.update((tx) => tx.create('task', task('free', { serviceId: '' }, TaskState.RUNNING)));
    await cluster.store.update((tx) => tx.create('task', task('owned', {}, TaskState.RUNNING)));
    await cluster.setTask('free', TaskState.ORPHANED);
    await cluster.setTask('owned', TaskState.ORPHANED);
    await cluster.clock.settle();
    expect(cluster.tasks().map((each) => each.id)).toEqual(['owned']);
  });

  it('are deleted after scaling down once they have stopped', async () => {
    start();
    await cluster.service('s', serviceSpec('web', { mode: replicatedMode(3) }));
    await cluster.settle();
    cluster.stops = false;
    await cluster.updateService('s', (spec) => ({ ...spec, mode: replicatedMode(1) }));
    await cluster.settle();
    expect(cluster.tasks('s')).toHaveLength(3);
    cluster.stops = true;
    await cluster.settle();
    expect(cluster.tasks('s')).toHaveLength(1);
  });
});
