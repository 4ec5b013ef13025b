import { create } from '@bufbuild/protobuf';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import {
  durationFromMs,
  NodeSpec_Availability,
  NodeStatus_State,
  PlacementSchema,
  RestartPolicy_RestartCondition,
  TaskSpecSchema,
  TaskState,
  type RestartPolicy,
  type ServiceSpec,
  type Task,
} from '../../api/index.js';
import { SimClock } from '../../sim/index.js';
import { GLOBAL_JOB_MODE, jobMode, restartPolicy, serviceSpec, TestCluster } from './cluster.test-helper.js';
import { jobOrchestrator } from './job-orchestrator.js';
import { taskReaper } from './task-reaper.js';

const { NONE, ON_FAILURE } = RestartPolicy_RestartCondition;

let cluster: TestCluster;

beforeEach(async () => {
  cluster = new TestCluster(new SimClock());
  for (const id of ['n1', 'n2', 'n3']) await cluster.node(id);
});

afterEach(async () => {
  await cluster.stop();
});

function start(): void {
  cluster.start(jobOrchestrator(cluster.deps));
}

function job(mode: ServiceSpec['mode'], restart: Partial<RestartPolicy> = {}, placement: readonly string[] = []) {
  const spec = serviceSpec('job:1', { mode });
  return {
    ...spec,
    task: {
      ...create(TaskSpecSchema),
      ...spec.task,
      restart: restartPolicy({ delay: durationFromMs(500), ...restart }),
      placement: create(PlacementSchema, { constraints: [...placement] }),
    },
  };
}

function slots(tasks: readonly Task[]): readonly number[] {
  return tasks.map((task) => Number(task.slot)).sort((a, b) => a - b);
}

function nodesOf(tasks: readonly Task[]): readonly string[] {
  return tasks.map((task) => task.nodeId).sort();
}

function inState(state: TaskState, serviceId = 's'): readonly Task[] {
  return cluster.tasks(serviceId).filter((task) => task.status?.state === state);
}

async function end(task: Task | undefined, state: TaskState): Promise<void> {
  await cluster.setTask(task?.id ?? '', state);
  await cluster.settle();
}

/** Completes the running tasks, one at a time. */
async function completeAll(): Promise<void> {
  for (let [task] = cluster.running('s'); task !== undefined; [task] = cluster.running('s')) {
    await end(task, TaskState.COMPLETE);
  }
}

describe('a replicated job', () => {
  it('starts as many tasks as may run at once, from slot 0, and wants them to complete', async () => {
    start();
    await cluster.service('s', job(jobMode(7, 3)));
    await cluster.settle();
    const tasks = cluster.tasks('s');
    expect(slots(tasks)).toEqual([0, 1, 2]);
    expect(tasks.every((task) => task.desiredState === TaskState.COMPLETE)).toBe(true);
    expect(tasks.every((task) => task.jobIteration?.index === 0n)).toBe(true);
  });

  it('starts the next slot when a task completes, until all slots have completed', async () => {
    start();
    await cluster.service('s', job(jobMode(7, 3)));
    await cluster.settle();
    let most = 0;
    cluster.watch = () => (most = Math.max(most, cluster.running('s').length));
    await completeAll();
    expect(most).toBe(3);
    expect(slots(inState(TaskState.COMPLETE))).toEqual([0, 1, 2, 3, 4, 5, 6]);
    await cluster.pass(60_000, 5_000);
    expect(cluster.tasks('s')).toHaveLength(7);
  });

  it('runs no more tasks at once than it needs completions', async () => {
    start();
    await cluster.service('s', job(jobMode(2, 10)));
    await cluster.settle();
    expect(slots(cluster.tasks('s'))).toEqual([0, 1]);
  });

  it.each([
    [0, 5],
    [5, 0],
    [0, 0],
  ])('with %i completions and %i at once starts nothing', async (total, concurrent) => {
    start();
    await cluster.service('s', job(jobMode(total, concurrent)));
    await cluster.pass(10_000, 1_000);
    expect(cluster.tasks('s')).toHaveLength(0);
  });

  it.each([
    ['any', RestartPolicy_RestartCondition.ANY],
    ['on failure', ON_FAILURE],
  ])(
    'replaces a failed task in its slot after the delay (condition %s), and no completed one',
    async (_, condition) => {
      start();
      await cluster.service('s', job(jobMode(2), { condition }));
      await cluster.settle();
      const [first, second] = cluster.running('s');
      await end(first, TaskState.FAILED);
      await end(second, TaskState.COMPLETE);
      await cluster.pass(400);
      expect(cluster.running('s')).toHaveLength(0);
      await cluster.pass(200);
      expect(slots(cluster.running('s'))).toEqual([Number(first?.slot)]);
      expect(cluster.running('s')[0]?.jobIteration?.index).toBe(0n);
      await completeAll();
      expect(slots(inState(TaskState.COMPLETE))).toEqual([0, 1]);
      await cluster.pass(10_000, 1_000);
      expect(cluster.tasks('s')).toHaveLength(3);
    },
  );

  it('restarts the task of slot 0 on any node', async () => {
    start();
    await cluster.service('s', job(jobMode(1)));
    await cluster.settle();
    await end(cluster.running('s')[0], TaskState.FAILED);
    const replacement = cluster.tasks('s').find((task) => task.desiredState === TaskState.READY);
    expect(replacement).toMatchObject({ slot: 0n });
    // The replacement may run on any node, not only on the one where the task failed.
    await cluster.availability('n1', NodeSpec_Availability.PAUSE);
    await cluster.pass(1_000);
    expect(cluster.running('s')).toHaveLength(1);
  });

  it('does not replace a failed task with restart condition none', async () => {
    start();
    await cluster.service('s', job(jobMode(4, 2), { condition: NONE }));
    await cluster.settle();
    await end(cluster.running('s')[0], TaskState.FAILED);
    await completeAll();
    await cluster.pass(10_000, 1_000);
    expect(inState(TaskState.FAILED)).toHaveLength(1);
    expect(inState(TaskState.COMPLETE)).toHaveLength(3);
    expect(new Set(slots(cluster.tasks('s'))).size).toBe(4);
  });

  it('gives a slot up after the attempts that its policy allows', async () => {
    start();
    cluster.behaviour = () => 'fail';
    await cluster.service('s', job(jobMode(3, 1), { maxAttempts: 2n }));
    await cluster.pass(30_000, 500);
    expect(slots(cluster.tasks('s'))).toEqual([0, 0, 0, 1, 1, 1, 2, 2, 2]);
    expect(cluster.wanted('s')).toHaveLength(0);
  });

  it('fills a slot again whose task somebody deleted', async () => {
    start();
    await cluster.service('s', job(jobMode(2)));
    await cluster.settle();
    const [task] = cluster.running('s');
    await cluster.store.update((tx) => tx.remove('task', task?.id ?? ''));
    await cluster.settle();
    expect(slots(cluster.running('s'))).toEqual([0, 1]);
  });

  it('is removed with all its tasks, completed ones too', async () => {
    cluster.start(jobOrchestrator(cluster.deps), taskReaper(cluster.deps));
    await cluster.service('s', job(jobMode(4, 2)));
    await cluster.settle();
    await end(cluster.running('s')[0], TaskState.COMPLETE);
    await cluster.store.update((tx) => tx.remove('service', 's'));
    await cluster.settle();
    expect(cluster.tasks('s')).toHaveLength(0);
  });

  it('completes each of 400 slots once, with 50 tasks at a time', async () => {
    start();
    await cluster.service('s', job(jobMode(400, 50)));
    await cluster.settle();
    expect(cluster.running('s')).toHaveLength(50);
    cluster.behaviour = () => 'complete';
    await cluster.pass(1_000);
    expect(slots(inState(TaskState.COMPLETE))).toEqual(Array.from({ length: 400 }, (_, slot) => slot));
    expect(cluster.tasks('s')).toHaveLength(400);
  });
});

describe('a new run of a job', () => {
  it('starts with every update, and removes unfinished tasks of the previous run', async () => {
    cluster.start(jobOrchestrator(cluster.deps), taskReaper(cluster.deps));
    await cluster.service('s', job(jobMode(4, 2)));
    await cluster.settle();
    await end(cluster.running('s')[0], TaskState.COMPLETE);
    await cluster.updateService('s', (spec) => spec);
    await cluster.settle();
    expect(slots(cluster.running('s'))).toEqual([0, 1]);
    await completeAll();
    const run = (index: bigint) => cluster.tasks('s').filter((task) => task.jobIteration?.index === index);
    expect(slots(run(0n))).toEqual([0]);
    expect(slots(run(1n))).toEqual([0, 1, 2, 3]);
    expect(inState(TaskState.COMPLETE)).toHaveLength(5);
  });

  it('is not disturbed by the ends of older tasks', async () => {
    start();
    cluster.stops = false;
    await cluster.service('s', job(jobMode(2)));
    await cluster.settle();
    const old = cluster.running('s');
    await cluster.updateService('s', (spec) => spec);
    await cluster.settle();
    for (const task of old) await end(task, TaskState.FAILED);
    await cluster.pass(5_000);
    expect(old.map(({ id }) => cluster.tasks('s').find((task) => task.id === id)?.desiredState)).toEqual([
      TaskState.REMOVE,
      TaskState.REMOVE,
    ]);
    expect(cluster.tasks('s').filter((task) => task.jobIteration?.index === 1n)).toHaveLength(2);
  });

  it('does not count the attempts of the previous run', async () => {
    start();
    cluster.behaviour = () => 'fail';
    await cluster.service('s', job(jobMode(1), { maxAttempts: 1n }));
    await cluster.pass(5_000, 500);
    await cluster.updateService('s', (spec) => spec);
    await cluster.pass(5_000, 500);
    expect(cluster.tasks('s').filter((task) => task.jobIteration?.index === 1n)).toHaveLength(2);
  });
});

describe('a replicated job and its nodes', () => {
  it.each([
    ['goes down', () => cluster.nodeState('n1', NodeStatus_State.DOWN)],
    ['is drained', () => cluster.availability('n1', NodeSpec_Availability.DRAIN)],
    ['is removed', () => cluster.store.update((tx) => tx.remove('node', 'n1'))],
  ])('begins a task again elsewhere when its node %s', async (_, lose) => {
    start();
    await cluster.service('s', job(jobMode(3)));
    await cluster.settle();
    expect(nodesOf(cluster.running('s'))).toEqual(['n1', 'n2', 'n3']);
    await lose();
    // A removed node cannot report that the old task has stopped, so the replacement waits for the timeout.
    await cluster.pass(61_000, 1_000);
    expect(slots(cluster.running('s'))).toEqual([0, 1, 2]);
    expect(nodesOf(cluster.running('s'))).not.toContain('n1');
  });

  it.each([NodeStatus_State.DISCONNECTED, NodeStatus_State.UNKNOWN])(
    'continues where a node is in state %i',
    async (state) => {
      start();
      await cluster.service('s', job(jobMode(3)));
      await cluster.settle();
      await cluster.nodeState('n1', state);
      await cluster.pass(10_000, 1_000);
      expect(cluster.tasks('s')).toHaveLength(3);
    },
  );

  it('lets a task that must not restart finish on a drained node, but not on a lost one', async () => {
    start();
    await cluster.service('s', job(jobMode(3), { condition: NONE }));
    await cluster.settle();
    await cluster.availability('n1', NodeSpec_Availability.DRAIN);
    await cluster.nodeState('n2', NodeStatus_State.DOWN);
    await cluster.pass(10_000, 1_000);
    expect(nodesOf(cluster.wanted('s'))).toEqual(['n1', 'n3']);
    expect(cluster.tasks('s')).toHaveLength(3);
  });

  it('stops the replacement of a task that a lost node later reports as complete', async () => {
    start();
    await cluster.service('s', job(jobMode(3)));
    await cluster.settle();
    const lost = cluster.running('s').find((task) => task.nodeId === 'n1');
    await cluster.nodeState('n1', NodeStatus_State.DOWN);
    await cluster.pass(1_000);
    expect(cluster.running('s')).toHaveLength(3);
    await end(lost, TaskState.COMPLETE);
    expect(cluster.running('s').filter((task) => task.slot === lost?.slot)).toHaveLength(0);
    expect(cluster.running('s')).toHaveLength(2);
  });
});

describe('a global job', () => {
  it('runs once on each node that is ready, active and fits', async () => {
    await cluster.node('drained', { spec: { availability: NodeSpec_Availability.DRAIN } as never });
    await cluster.node('paused', { spec: { availability: NodeSpec_Availability.PAUSE } as never });
    await cluster.node('down', { status: { state: NodeStatus_State.DOWN } as never });
    await cluster.node('unknown', { status: { state: NodeStatus_State.UNKNOWN } as never });
    start();
    await cluster.service('s', job(GLOBAL_JOB_MODE, {}, ['node.id != n3']));
    await cluster.settle();
    expect(nodesOf(cluster.running('s'))).toEqual(['n1', 'n2']);
    expect(cluster.tasks('s').every((task) => task.slot === 0n && task.desiredState === TaskState.COMPLETE)).toBe(true);
    await completeAll();
    await cluster.pass(20_000, 1_000);
    expect(nodesOf(inState(TaskState.COMPLETE))).toEqual(['n1', 'n2']);
    expect(cluster.tasks('s')).toHaveLength(2);
  });

  it('replaces a failed task on its node', async () => {
    start();
    await cluster.service('s', job(GLOBAL_JOB_MODE));
    await cluster.settle();
    await end(
      cluster.running('s').find((task) => task.nodeId === 'n2'),
      TaskState.FAILED,
    );
    await cluster.pass(1_000);
    expect(nodesOf(cluster.running('s'))).toEqual(['n1', 'n2', 'n3']);
    expect(cluster.tasks('s')).toHaveLength(4);
  });

  it('does not replace a failed task with restart condition none', async () => {
    start();
    await cluster.service('s', job(GLOBAL_JOB_MODE, { condition: NONE }));
    await cluster.settle();
    await end(cluster.running('s')[0], TaskState.FAILED);
    await completeAll();
    await cluster.pass(5_000, 1_000);
    expect(cluster.tasks('s')).toHaveLength(3);
    expect(cluster.wanted('s')).toHaveLength(2);
  });

  it('runs on a node that joins while it is in progress, and on none that joins when it is over', async () => {
    start();
    await cluster.service('s', job(GLOBAL_JOB_MODE));
    await cluster.settle();
    await cluster.node('n4');
    await cluster.settle();
    expect(nodesOf(cluster.running('s'))).toEqual(['n1', 'n2', 'n3', 'n4']);
    await completeAll();
    await cluster.node('n5');
    await cluster.settle();
    expect(cluster.tasks('s')).toHaveLength(4);
  });

  it('stops on a node that is drained, and runs there when it is back', async () => {
    start();
    await cluster.service('s', job(GLOBAL_JOB_MODE));
    await cluster.settle();
    await cluster.availability('n1', NodeSpec_Availability.DRAIN);
    await cluster.settle();
    expect(nodesOf(cluster.running('s'))).toEqual(['n2', 'n3']);
    await completeAll();
    expect(cluster.wanted('s').filter((task) => task.nodeId === 'n1')).toHaveLength(0);
    await cluster.availability('n1', NodeSpec_Availability.ACTIVE);
    await cluster.settle();
    expect(nodesOf(cluster.running('s'))).toEqual(['n1']);
  });

  it('does not begin again on a node while the old task there is stopping', async () => {
    start();
    await cluster.service('s', job(GLOBAL_JOB_MODE));
    await cluster.settle();
    cluster.stops = false;
    const old = cluster.running('s').find((task) => task.nodeId === 'n1');
    await cluster.availability('n1', NodeSpec_Availability.DRAIN);
    await cluster.settle();
    await cluster.availability('n1', NodeSpec_Availability.ACTIVE);
    await cluster.pass(1_000);
    expect(cluster.wanted('s').find((task) => task.nodeId === 'n1')?.desiredState).toBe(TaskState.READY);
    await end(old, TaskState.SHUTDOWN);
    expect(nodesOf(cluster.running('s'))).toEqual(['n1', 'n2', 'n3']);
  });

  it('replaces a task that failed on a paused node once the node is active again', async () => {
    start();
    await cluster.service('s', job(GLOBAL_JOB_MODE));
    await cluster.settle();
    await cluster.availability('n1', NodeSpec_Availability.PAUSE);
    await end(
      cluster.running('s').find((task) => task.nodeId === 'n1'),
      TaskState.FAILED,
    );
    await cluster.pass(5_000, 1_000);
    expect(cluster.tasks('s')).toHaveLength(3);
    await cluster.availability('n1', NodeSpec_Availability.ACTIVE);
    await cluster.pass(1_000);
    expect(nodesOf(cluster.running('s'))).toEqual(['n1', 'n2', 'n3']);
  });

  it('leaves a node whose labels no longer fit, and one that is removed', async () => {
    start();
    await cluster.service('s', job(GLOBAL_JOB_MODE, {}, ['node.labels.out != yes']));
    await cluster.settle();
    await cluster.changeNode('n1', (node) => ({
      ...node,
      spec: { ...node.spec, annotations: { name: '', labels: { out: 'yes' }, indices: [] } } as never,
    }));
    // The constraint enforcer would do this.
    await end(
      cluster.running('s').find((task) => task.nodeId === 'n1'),
      TaskState.REJECTED,
    );
    await cluster.store.update((tx) => tx.remove('node', 'n2'));
    await cluster.pass(5_000, 1_000);
    expect(nodesOf(cluster.wanted('s'))).toEqual(['n3']);
    expect(cluster.tasks('s').find((task) => task.nodeId === 'n2')?.desiredState).toBe(TaskState.REMOVE);
  });

  it('runs again on every node with each update', async () => {
    cluster.start(jobOrchestrator(cluster.deps), taskReaper(cluster.deps));
    await cluster.service('s', job(GLOBAL_JOB_MODE));
    await cluster.settle();
    await completeAll();
    await cluster.updateService('s', (spec) => spec);
    await cluster.settle();
    expect(nodesOf(cluster.running('s'))).toEqual(['n1', 'n2', 'n3']);
    expect(cluster.tasks('s')).toHaveLength(3);
  });
});

describe('a new leader', () => {
  const takeOver = (): Promise<void> => cluster.takeOver(jobOrchestrator(cluster.deps));

  it('continues with a replicated job where it stands', async () => {
    start();
    await cluster.service('s', job(jobMode(7, 3)));
    await cluster.settle();
    await end(cluster.running('s')[0], TaskState.COMPLETE);
    await cluster.stop();
    const [ended, failed] = cluster.running('s');
    await end(ended, TaskState.COMPLETE);
    await end(failed, TaskState.FAILED);
    await takeOver();
    await cluster.pass(1_000);
    expect(cluster.running('s')).toHaveLength(3);
    await completeAll();
    expect(slots(inState(TaskState.COMPLETE))).toEqual([0, 1, 2, 3, 4, 5, 6]);
  });

  it('waits for the rest of a restart delay', async () => {
    start();
    await cluster.service('s', job(jobMode(1), { delay: durationFromMs(4_000) }));
    await cluster.settle();
    await end(cluster.running('s')[0], TaskState.FAILED);
    await cluster.pass(1_000);
    await takeOver();
    await cluster.pass(2_800);
    expect(cluster.running('s')).toHaveLength(0);
    await cluster.pass(400);
    expect(cluster.running('s')).toHaveLength(1);
    expect(cluster.running('s')[0]?.desiredState).toBe(TaskState.COMPLETE);
  });

  it('knows the attempts that were made', async () => {
    start();
    cluster.behaviour = () => 'fail';
    await cluster.service('s', job(jobMode(1), { maxAttempts: 3n, delay: durationFromMs(1_000) }));
    await cluster.pass(1_500);
    await takeOver();
    await cluster.pass(20_000, 500);
    expect(cluster.tasks('s')).toHaveLength(4);
  });

  it('starts a run that the previous leader had not started', async () => {
    start();
    await cluster.service('s', job(jobMode(2)));
    await cluster.settle();
    await cluster.stop();
    await cluster.updateService('s', (spec) => spec);
    await takeOver();
    await cluster.settle();
    expect(cluster.running('s').map((task) => task.jobIteration?.index)).toEqual([1n, 1n]);
  });

  it('starts the missing tasks of a global job, but none on nodes that joined later', async () => {
    start();
    await cluster.service('s', job(GLOBAL_JOB_MODE));
    await cluster.settle();
    await completeAll();
    await cluster.stop();
    const left = inState(TaskState.COMPLETE).find((task) => task.nodeId === 'n2');
    await cluster.store.update((tx) => tx.remove('task', left?.id ?? ''));
    await cluster.clock.advance(1_000);
    await cluster.node('n4');
    await takeOver();
    await cluster.settle();
    expect(nodesOf(cluster.running('s'))).toEqual(['n2']);
  });

  it('leaves a job alone that is complete, and one that was given up', async () => {
    start();
    await cluster.service('s', job(jobMode(2), { condition: NONE }));
    await cluster.settle();
    await end(cluster.running('s')[0], TaskState.FAILED);
    await completeAll();
    const before = cluster.tasks('s');
    await takeOver();
    await cluster.pass(10_000, 1_000);
    expect(cluster.tasks('s')).toEqual(before);
  });
});
