import { create } from '@bufbuild/protobuf';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import {
  durationFromMs,
  NodeSpec_Availability,
  NodeStatus_State,
  RestartPolicy_RestartCondition,
  TaskSpecSchema,
  TaskState,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  UpdateConfigSchema,
  UpdateStatus_UpdateState as State,
  type ServiceSpec,
  type Task,
} from '../../api/index.js';
import { SimClock } from '../../sim/index.js';
import { GLOBAL_MODE, replicatedMode, restartPolicy, serviceSpec, TestCluster } from './cluster.test-helper.js';
import { createOrchestrators } from './index.js';

let cluster: TestCluster;

beforeEach(async () => {
  cluster = new TestCluster(new SimClock());
  for (const id of ['n1', 'n2', 'n3']) await cluster.node(id);
  cluster.start(...createOrchestrators(cluster.deps));
});

afterEach(async () => {
  await cluster.stop();
});

const takeOver = (): Promise<void> => cluster.takeOver(...createOrchestrators(cluster.deps));

/** In both modes the service has three tasks. */
const MODES: readonly (readonly [string, ServiceSpec['mode']])[] = [
  ['replicated', replicatedMode(3)],
  ['global', GLOBAL_MODE],
];

function spec(image: string, mode: ServiceSpec['mode'], update: object = {}): ServiceSpec {
  const restart = restartPolicy({ delay: durationFromMs(500), condition: RestartPolicy_RestartCondition.ANY });
  const config = create(UpdateConfigSchema, { parallelism: 1n, monitor: durationFromMs(1_000), ...update });
  const given = serviceSpec(image, { mode, update: config, rollback: { ...config } });
  return { ...given, task: { ...create(TaskSpecSchema), ...given.task, restart } };
}

function image(task: Task): string {
  return task.spec?.runtime.case === 'container' ? task.spec.runtime.value.image : '';
}

const images = (): readonly string[] => cluster.running('s').map(image).sort();
const state = (): State | undefined => cluster.getService('s').updateStatus?.state;

async function updating(mode: ServiceSpec['mode'], update: object = {}): Promise<void> {
  await cluster.service('s', spec('web:1', mode, update));
  await cluster.settle();
  await cluster.clock.advance(1_000);
  await cluster.setImage('s', 'web:2');
}

describe.each(MODES)('a new leader, %s', (_name, mode) => {
  it('continues with an update, one slot at a time, and completes it', async () => {
    await updating(mode, { delay: durationFromMs(2_000) });
    await cluster.settle();
    expect(images()).toEqual(['web:1', 'web:1', 'web:2']);
    let least = 3;
    cluster.watch = () => (least = Math.min(least, cluster.running('s').length));
    await takeOver();
    await cluster.pass(1_500);
    // The new leader keeps the pause that the previous one had begun.
    expect(images()).toEqual(['web:1', 'web:1', 'web:2']);
    await cluster.pass(10_000);
    expect(images()).toEqual(['web:2', 'web:2', 'web:2']);
    expect(state()).toBe(State.COMPLETED);
    expect(least).toBe(2);
  });

  it('updates no further slot until the one of the previous leader is done', async () => {
    cluster.behaviour = (task) => (image(task) === 'web:2' ? 'hang' : 'run');
    await updating(mode);
    await cluster.settle();
    await takeOver();
    await cluster.pass(5_000, 500);
    expect(images()).toEqual(['web:1', 'web:1']);
    cluster.behaviour = () => 'run';
    await cluster.pass(5_000, 500);
    expect(images()).toEqual(['web:2', 'web:2', 'web:2']);
    expect(state()).toBe(State.COMPLETED);
  });

  it('waits for another replacement when somebody deletes the one of the previous leader', async () => {
    cluster.behaviour = (task) => (image(task) === 'web:2' ? 'hang' : 'run');
    await updating(mode);
    await cluster.settle();
    await takeOver();
    await cluster.settle();
    const made = cluster.wanted('s').find((task) => image(task) === 'web:2');
    await cluster.store.update((tx) => tx.remove('task', made?.id ?? ''));
    await cluster.settle();
    expect(images()).toEqual(['web:1', 'web:1']);
    expect(cluster.wanted('s')).toHaveLength(3);
  });

  it('waits for the old task of a slot that is stopping', async () => {
    await cluster.service('s', spec('web:1', mode));
    await cluster.settle();
    cluster.stops = false;
    await cluster.setImage('s', 'web:2');
    await cluster.settle();
    await takeOver();
    await cluster.pass(3_000, 500);
    expect(cluster.wanted('s').filter((task) => task.desiredState === TaskState.READY)).toHaveLength(1);
    cluster.stops = true;
    await cluster.pass(5_000);
    expect(images()).toEqual(['web:2', 'web:2', 'web:2']);
  });

  it('stops the old task of a paused start-first update once a replacement runs', async () => {
    cluster.behaviour = (task) => (image(task) === 'web:2' ? 'reject' : 'run');
    await updating(mode, { order: UpdateConfig_UpdateOrder.START_FIRST });
    await cluster.settle();
    expect(state()).toBe(State.PAUSED);
    await takeOver();
    cluster.behaviour = () => 'run';
    await cluster.pass(10_000, 500);
    expect(state()).toBe(State.PAUSED);
    expect(images()).toEqual(['web:1', 'web:1', 'web:2']);
  });

  it('keeps the old task of a start-first slot until the new one runs', async () => {
    cluster.behaviour = (task) => (image(task) === 'web:2' ? 'hang' : 'run');
    await updating(mode, { order: UpdateConfig_UpdateOrder.START_FIRST });
    await cluster.settle();
    await takeOver();
    await cluster.pass(3_000, 500);
    expect(images()).toEqual(['web:1', 'web:1', 'web:1']);
    expect(cluster.wanted('s')).toHaveLength(4);
    cluster.behaviour = () => 'run';
    await cluster.pass(5_000);
    expect(images()).toEqual(['web:2', 'web:2', 'web:2']);
    expect(cluster.wanted('s')).toHaveLength(3);
  });

  it('counts failures of tasks that the previous leader created', async () => {
    await updating(mode, { delay: durationFromMs(3_000) });
    await cluster.settle();
    const [made] = cluster.running('s').filter((task) => image(task) === 'web:2');
    await takeOver();
    await cluster.pass(500);
    await cluster.setTask(made?.id ?? '', TaskState.FAILED);
    await cluster.settle();
    expect(state()).toBe(State.PAUSED);
  });

  it('watches the last tasks of an update for the monitoring time before it is complete', async () => {
    await updating(mode, { parallelism: 0n });
    await cluster.settle();
    expect(images()).toEqual(['web:2', 'web:2', 'web:2']);
    await takeOver();
    await cluster.settle();
    expect(state()).toBe(State.UPDATING);
    await cluster.setTask(cluster.running('s')[0]?.id ?? '', TaskState.FAILED);
    await cluster.settle();
    expect(state()).toBe(State.PAUSED);
  });

  it('leaves a paused update paused', async () => {
    cluster.behaviour = (task) => (image(task) === 'web:2' ? 'reject' : 'run');
    await updating(mode);
    await cluster.settle();
    expect(state()).toBe(State.PAUSED);
    cluster.behaviour = () => 'run';
    await takeOver();
    await cluster.pass(10_000, 500);
    expect(state()).toBe(State.PAUSED);
    expect(images().filter((each) => each === 'web:1')).toHaveLength(2);
  });

  it('continues with a rollback', async () => {
    cluster.behaviour = (task) => (image(task) === 'web:2' ? 'fail' : 'run');
    await updating(mode, { failureAction: UpdateConfig_FailureAction.ROLLBACK, parallelism: 2n });
    await cluster.settle();
    expect(state()).toBe(State.ROLLBACK_STARTED);
    await takeOver();
    await cluster.pass(10_000);
    expect(state()).toBe(State.ROLLBACK_COMPLETED);
    expect(images()).toEqual(['web:1', 'web:1', 'web:1']);
  });

  it('begins an update that nobody has begun', async () => {
    await cluster.service('s', spec('web:1', mode));
    await cluster.settle();
    await cluster.stop();
    await cluster.setImage('s', 'web:2');
    await takeOver();
    await cluster.pass(5_000);
    expect(images()).toEqual(['web:2', 'web:2', 'web:2']);
    expect(state()).toBe(State.COMPLETED);
  });

  it('replaces tasks that failed or lost their node while there was no leader', async () => {
    await cluster.service('s', spec('web:1', mode));
    await cluster.settle();
    await cluster.stop();
    await cluster.setTask(cluster.running('s').find((task) => task.nodeId === 'n1')?.id ?? '', TaskState.FAILED);
    await cluster.nodeState('n2', NodeStatus_State.DOWN);
    await cluster.availability('n3', NodeSpec_Availability.DRAIN);
    await takeOver();
    await cluster.pass(2_000);
    expect(cluster.running('s').every((task) => task.nodeId === 'n1')).toBe(true);
    expect(cluster.running('s')).toHaveLength(mode.case === 'global' ? 1 : 3);
  });

  it('removes the tasks of services that were removed', async () => {
    await cluster.service('s', spec('web:1', mode));
    await cluster.settle();
    await cluster.stop();
    await cluster.store.update((tx) => tx.remove('service', 's'));
    await takeOver();
    await cluster.settle();
    expect(cluster.tasks('s')).toHaveLength(0);
  });

  // Without the record, no later leader could tell the other nodes to avoid a task that its node still announces.
  it('keeps the tasks of a removed service until their nodes have stopped them', async () => {
    await cluster.service('s', spec('web:1', mode));
    await cluster.settle();
    cluster.stops = false;
    await cluster.stop();
    await cluster.store.update((tx) => tx.remove('service', 's'));
    await takeOver();
    await cluster.settle();
    expect(cluster.tasks('s').map((task) => task.desiredState)).toEqual(Array(3).fill(TaskState.REMOVE));
    cluster.stops = true;
    await cluster.settle();
    expect(cluster.tasks('s')).toHaveLength(0);
  });
});

describe('a crash loop without a delay', () => {
  it.each(MODES)('is slowed down, and leaves no more tasks than the history holds (%s)', async (_, mode) => {
    await cluster.cluster(4);
    cluster.behaviour = () => 'fail';
    const made = new Set<string>();
    cluster.watch = (tasks) => {
      for (const task of tasks) made.add(task.id);
    };
    const given = spec('web:1', mode);
    await cluster.service('s', {
      ...given,
      task: { ...create(TaskSpecSchema), ...given.task, restart: restartPolicy({}) },
    });
    await cluster.pass(300_000, 500);
    // Six at once and a few more, then one every five seconds in each slot.
    expect(made.size).toBeLessThanOrEqual(3 * (14 + 60));
    expect(made.size).toBeGreaterThan(3 * 55);
    expect(cluster.tasks('s').length).toBeLessThanOrEqual(3 * 5);
    cluster.behaviour = () => 'run';
    await cluster.pass(5_500);
    expect(cluster.running('s')).toHaveLength(3);
  });

  it('is not slowed down when each task runs for ten seconds', async () => {
    await cluster.service('s', spec('web:1', replicatedMode(1)));
    await cluster.updateService('s', (old) => ({
      ...old,
      task: { ...create(TaskSpecSchema), ...old.task, restart: restartPolicy({}) },
    }));
    await cluster.settle();
    for (let times = 0; times < 20; times++) {
      await cluster.pass(10_000, 5_000);
      await cluster.setTask(cluster.running('s')[0]?.id ?? '', TaskState.FAILED);
      await cluster.settle();
      expect(cluster.running('s')).toHaveLength(1);
    }
  });
});
