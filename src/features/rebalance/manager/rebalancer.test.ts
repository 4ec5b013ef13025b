import { describe, expect, it } from 'vitest';

import {
  NodeSpec_Availability,
  NodeStatus_State,
  taskState,
  TaskState,
  UpdateStatus_UpdateState,
  type Task,
} from '../../../api/index.js';
import { keptIn } from '../../../base/kept-in.test-helper.js';
import { MOVE_LABEL } from '../../../specs/labels.js';
import { by } from '../../../store/index.js';
import { REBALANCE_LABEL } from '../model/index.js';
import { MOVES_MAX } from './move-rules.js';
import { World } from './world.test-helper.js';

const alive = (task: Task): boolean => taskState(task) === TaskState.RUNNING;

/** Checks that at least `floor` slots always run, and that no slot runs two tasks unless `together` allows it. */
function guard(world: World, serviceId: string, floor: number, together: boolean): { lowest: number; pairs: number } {
  const seen = { lowest: Infinity, pairs: 0 };
  world.watch = (tasks) => {
    const running = tasks.filter((task) => task.serviceId === serviceId && alive(task));
    const slots = new Set(running.map((task) => task.slot));
    seen.lowest = Math.min(seen.lowest, slots.size);
    seen.pairs += running.length - slots.size;
    expect(slots.size).toBeGreaterThanOrEqual(floor);
    if (!together) expect(running.length).toBe(slots.size);
  };
  return seen;
}

describe('a safe drain', () => {
  it('moves start-first services with all replicas running all the time, then drains', async () => {
    await using world = new World();
    await world.node('a');
    await world.node('b');
    await world.service('s', { replicas: 4, startFirst: true });
    await world.node('c');
    expect(world.where('s')).toEqual(['a', 'a', 'b', 'b']);
    const seen = guard(world, 's', 4, true);
    await world.drain('a');
    expect(world.availability('a')).toBe('DRAIN');
    expect(world.where('s')).toEqual(['b', 'b', 'c', 'c']);
    expect(seen.pairs).toBeGreaterThan(0);
    expect(world.store.view((tx) => tx.get('node', 'a'))?.spec?.annotations?.labels).toEqual({});
    expect(world.running('s').every((task) => task.annotations?.labels[MOVE_LABEL] !== undefined)).toBe(false);
  });

  it('with stop-first keeps all replicas but one running, and never runs two tasks in a slot', async () => {
    await using world = new World();
    await world.node('a');
    await world.node('b');
    await world.service('s', { replicas: 4 });
    const seen = guard(world, 's', 3, false);
    await world.drain('a');
    expect(world.availability('a')).toBe('DRAIN');
    expect(world.where('s')).toEqual(['b', 'b', 'b', 'b']);
    expect(seen.lowest).toBe(3);
  });

  it('has a replacement ready elsewhere before the old task stops', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 1 });
    await world.node('b');
    world.watch = (tasks) => {
      if (tasks.some((task) => task.nodeId === 'a' && task.desiredState > TaskState.RUNNING)) {
        expect(tasks.some((task) => task.nodeId === 'b' && taskState(task) >= TaskState.READY)).toBe(true);
      }
    };
    await world.drain('a');
    expect(world.where('s')).toEqual(['b']);
  });

  it('waits while there is no capacity elsewhere, and continues when there is', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 2, memoryBytes: 50 });
    await world.node('b', {}, 60);
    await world.drain('a');
    await world.pass(1_200_000);
    expect([world.availability('a'), world.where('s')]).toEqual(['PAUSE', ['a', 'b']]);
    const waiting = world.tasks().find((task) => taskState(task) === TaskState.PENDING);
    expect(waiting?.status?.err).toContain('insufficient resources on 1 node');
    await world.node('c');
    expect([world.availability('a'), world.where('s')]).toEqual(['DRAIN', ['b', 'c']]);
  });

  it('is cancelled by making the node active, which removes waiting replacements', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 2, memoryBytes: 50 });
    await world.node('b', {}, 10);
    await world.drain('a');
    expect(world.tasks().length).toBe(3);
    await world.drain('a', false);
    await world.pass(2000);
    expect(world.where('s')).toEqual(['a', 'a']);
    expect(world.tasks().filter((task) => task.desiredState <= TaskState.RUNNING).length).toBe(2);
    expect(world.availability('a')).toBe('ACTIVE');
  });

  it('continues under another leader, without a second new task and without two of a slot', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 2 });
    await world.node('b');
    guard(world, 's', 1, false);
    world.canRun = (task) => task.nodeId !== 'b';
    await world.drain('a');
    expect(world.tasks().filter((task) => task.nodeId === 'b').length).toBe(1);
    await world.changeLeader();
    expect(world.tasks().filter((task) => task.nodeId === 'b').length).toBe(1);
    world.canRun = () => true;
    await world.settle();
    await world.pass(1000);
    expect([world.availability('a'), world.where('s')]).toEqual(['DRAIN', ['b', 'b']]);
  });

  it('starts the new task when the node of the old one is lost, which never tells that it stopped', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 1 });
    await world.node('b');
    world.prepares = () => false;
    await world.drain('a');
    await world.nodeState('a', NodeStatus_State.DOWN);
    world.prepares = () => true;
    await world.settle();
    await world.pass(120_000);
    expect(world.where('s').filter((id) => id !== 'a')).toEqual(['b']);
  });

  it('keeps the old task when the new one fails, and tries again once a minute', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 1, startFirst: true });
    await world.node('b');
    world.canRun = (task) => (task.nodeId === 'b' ? 'fail' : true);
    guard(world, 's', 1, true);
    const attempts = (): number => world.tasks().filter(({ nodeId }) => nodeId === 'b').length;
    await world.drain('a');
    expect(attempts()).toBe(1);
    await world.pass(125_000);
    expect(attempts()).toBe(3);
    expect(world.where('s')).toEqual(['a']);
    world.canRun = () => true;
    await world.pass(60_000);
    expect(world.where('s')).toEqual(['b']);
  });

  it('leaves services alone that are being updated', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 1 });
    await world.node('b');
    await world.changeService('s', (service) => ({
      ...service,
      updateStatus: {
        $typeName: 'docker.swarmkit.v1.UpdateStatus',
        state: UpdateStatus_UpdateState.PAUSED,
        message: '',
      },
    }));
    await world.drain('a');
    expect([world.availability('a'), world.where('s')]).toEqual(['PAUSE', ['a']]);
    await world.changeService('s', (service) => {
      const { updateStatus, ...settled } = service;
      expect(updateStatus).toBeDefined();
      return settled;
    });
    expect(world.availability('a')).toBe('DRAIN');
  });

  it('ends when somebody drains the node directly', async () => {
    await using world = new World();
    await world.node('a');
    await world.drain('a');
    await world.changeNode('a', (spec) => ({ ...spec, availability: NodeSpec_Availability.DRAIN }));
    expect(world.availability('a')).toBe('DRAIN');
  });
});

describe('spreading', () => {
  it('moves tasks to nodes that came later until counts differ by one at most, then stops', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 5, startFirst: true });
    await world.node('b');
    await world.node('c');
    guard(world, 's', 5, true);
    world.rebalancer.request('s', { budget: 2 });
    await world.settle();
    const counts = [...Map.groupBy(world.where('s'), (id) => id).values()].map(({ length }) => length);
    expect(counts.sort((a, b) => a - b)).toEqual([1, 2, 2]);
    const before = world.tasks().length;
    world.rebalancer.request('s', { budget: 2 });
    await world.settle();
    expect(world.tasks().length).toBe(before);
  });

  it('has no more moves in progress than its budget', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 8, startFirst: true });
    await world.node('b');
    let most = 0;
    world.watch = (tasks) => {
      const live = tasks.filter(
        (task) => task.desiredState <= TaskState.RUNNING && taskState(task) <= TaskState.RUNNING,
      );
      most = Math.max(most, live.length - 8);
    };
    world.rebalancer.request('s', { budget: 3 });
    await world.settle();
    expect(world.where('s').filter((id) => id === 'b').length).toBe(4);
    expect(most).toBe(3);
  });

  it('evens spread labels before nodes', async () => {
    await using world = new World();
    await world.node('a1', { zone: 'a' });
    await world.node('a2', { zone: 'a' });
    await world.service('s', { replicas: 4, startFirst: true, spread: 'node.labels.zone' });
    await world.node('b1', { zone: 'b' });
    world.rebalancer.request('s', { budget: 0 });
    await world.settle();
    expect(world.where('s')).toEqual(['a1', 'a2', 'b1', 'b1']);
  });

  it('begins by itself half a minute after a node joins, where the service asks for it', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('on', { replicas: 2, startFirst: true, labels: { [REBALANCE_LABEL]: 'on-join' } });
    await world.service('off', { replicas: 2, startFirst: true });
    await world.node('b');
    await world.pass(29_000);
    expect(world.where('on')).toEqual(['a', 'a']);
    await world.pass(2000);
    expect([world.where('on'), world.where('off')]).toEqual([
      ['a', 'b'],
      ['a', 'a'],
    ]);
  });

  it('moves no task again and again to a node where it fails', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 4, startFirst: true });
    await world.node('b');
    world.canRun = (task) => (task.nodeId === 'b' ? 'fail' : true);
    world.rebalancer.request('s', { budget: 4 });
    await world.pass(3_000);
    expect(world.where('s')).toEqual(['a', 'a', 'a', 'a']);
    expect(world.tasks().filter(({ nodeId }) => nodeId === 'b').length).toBeLessThanOrEqual(4);
  });

  it('gives up a move for which there is no capacity', async () => {
    await using world = new World();
    await world.node('a', {}, 300);
    await world.service('s', { replicas: 4, startFirst: true, memoryBytes: 60 });
    await world.node('b', {}, 61);
    world.rebalancer.request('s', { budget: 4 });
    await world.pass(3000);
    expect(world.where('s')).toEqual(['a', 'a', 'a', 'b']);
    expect(
      world.tasks().filter((task) => taskState(task) === TaskState.PENDING && task.desiredState <= TaskState.RUNNING),
    ).toEqual([]);
  });

  it('cancels a replacement that has not started after ten minutes, even when the clock is set back', async () => {
    await using world = new World();
    await world.node('a');
    await world.service('s', { replicas: 1, startFirst: true });
    await world.node('b');
    world.prepares = () => false;
    await world.drain('a');
    const replacement = world.tasks().find(({ nodeId }) => nodeId === 'b');
    world.clock.jump(-86_400_000);
    const desired = (): TaskState | undefined => world.tasks().find(({ id }) => id === replacement?.id)?.desiredState;
    await world.pass(599_000);
    expect(desired()).toBe(TaskState.RUNNING);
    await world.pass(2_000);
    expect(desired()).toBe(TaskState.REMOVE);
  });

  it('drains a node while previews have as many moves as are allowed, and none makes progress', async () => {
    await using world = new World();
    await world.node('a');
    const previews = ['p1', 'p2'];
    for (const id of previews) await world.service(id, { replicas: MOVES_MAX, parallelism: 0, isPreview: true });
    await world.service('s', { replicas: 1 });
    await world.node('b');
    world.prepares = ({ serviceId }) => serviceId === 's';
    for (const id of previews) world.rebalancer.request(id, { budget: 0 });
    await world.pass(1_000);
    expect(world.tasks().filter(({ nodeId }) => nodeId === 'b')).toHaveLength(MOVES_MAX);
    await world.drain('a');
    expect(world.where('s')).toEqual(['b']);
    expect(world.availability('a')).toBe('DRAIN');
  });

  it('keeps no data about a removed service', async () => {
    await using world = new World();
    await world.node('a');
    await world.node('b');
    const before = keptIn(world.rebalancer);
    await world.service('s', { replicas: 2, startFirst: true });
    await world.drain('a');
    expect(world.where('s')).toEqual(['b', 'b']);
    await world.store.update((tx) => {
      for (const task of tx.find('task', by.service('s'))) tx.remove('task', task.id);
      tx.remove('service', 's');
    });
    await world.settle();
    // Node a takes no more tasks.
    expect(keptIn(world.rebalancer)).toBe(before - 1);
  });
});
