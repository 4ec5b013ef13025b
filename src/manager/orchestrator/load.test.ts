import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import { imageOfSpec, TaskState, TaskStatusSchema, UpdateConfigSchema } from '../../api/index.js';
import { SimClock } from '../../sim/index.js';
import { by, type ObjectEvent, type Store, type WatchOptions } from '../../store/index.js';
import { FakeLog } from '../../store/log.test-helper.js';
import { jobMode, replicatedMode, serviceSpec, TestCluster } from './cluster.test-helper.js';
import { createOrchestrators } from './index.js';

async function loaded(): Promise<{ readonly cluster: TestCluster; readonly log: FakeLog }> {
  const cluster = new TestCluster(new SimClock());
  for (let number = 0; number < 10; number++) await cluster.node(`n${number}`);
  const log = new FakeLog({ automatic: true, head: 1_000n });
  cluster.store.setProposer(log);
  return { cluster, log };
}

async function markAll(cluster: TestCluster, of: TaskState, to: TaskState, service = 's'): Promise<void> {
  await cluster.store.batch((batch) => {
    for (const task of cluster.tasks(service)) {
      if (task.desiredState !== of || task.status === undefined || task.status.state === to) continue;
      const status = { ...task.status, state: to };
      batch.update((tx) => tx.update('task', { ...task, nodeId: task.nodeId || `n${Number(task.slot) % 10}`, status }));
    }
  });
  await cluster.clock.settle();
}

describe('many tasks', () => {
  it('are created in full transactions and share one spec', async () => {
    const { cluster, log } = await loaded();
    cluster.start(...createOrchestrators(cluster.deps));
    await cluster.service('s', serviceSpec('web:1', { mode: replicatedMode(10_000) }));
    const before = log.proposals;
    await cluster.clock.settle();
    expect(cluster.tasks('s')).toHaveLength(10_000);
    expect(log.proposals - before).toBe(50);
    const spec = cluster.getService('s').spec?.task;
    expect(cluster.tasks('s').every((task) => task.spec === spec)).toBe(true);
    expect(new Set(cluster.tasks('s').map((task) => task.status)).size).toBe(1);
    await cluster.stop();
  });

  it('of many services are created, and marked for removal, a bounded number at a time', async () => {
    const { cluster, log } = await loaded();
    const names = Array.from({ length: 5 }, (_, at) => `s${at}`);
    for (const name of names) await cluster.service(name, serviceSpec(name, { mode: replicatedMode(9_000) }));
    const count = (): number => cluster.store.view((tx) => tx.count('task'));
    const before = log.proposals;
    cluster.start(...createOrchestrators(cluster.deps));
    await cluster.clock.settle();
    expect(count()).toBe(20_000);
    await cluster.clock.advance(0);
    expect(count()).toBe(45_000);
    expect(log.proposals - before).toBe(45_000 / 200);
    for (const name of names) {
      await markAll(cluster, TaskState.RUNNING, TaskState.RUNNING, name);
    }
    await cluster.store.update((tx) => {
      for (const name of names) tx.remove('service', name);
    });
    const marked = (): number => cluster.store.view((tx) => tx.find('task', by.desiredState(TaskState.REMOVE)).length);
    await cluster.clock.settle();
    // A pass marks the tasks of whole services, until it reaches the limit.
    expect(marked()).toBe(27_000);
    await cluster.clock.advance(0);
    expect(marked()).toBe(45_000);
    await cluster.stop();
  });

  it('without a node are updated in groups, while those that run are updated singly', async () => {
    const { cluster, log } = await loaded();
    cluster.start(...createOrchestrators(cluster.deps));
    await cluster.service('s', serviceSpec('web:1', { mode: replicatedMode(1_002) }));
    await cluster.clock.settle();
    const running = cluster.tasks('s').slice(0, 2);
    for (const { id } of running) await cluster.setTask(id, TaskState.RUNNING, { nodeId: 'n0' });
    const status = create(TaskStatusSchema, { state: TaskState.PENDING, err: 'no suitable node' });
    const refuseNewTasks = async (): Promise<boolean> => {
      const fresh = cluster.tasks('s').filter((task) => task.status?.state === TaskState.NEW);
      await cluster.store.batch((batch) => {
        for (const task of fresh) batch.update((tx) => tx.update('task', { ...task, status }));
      });
      await cluster.clock.advance(0);
      return fresh.length > 0;
    };
    await refuseNewTasks();
    const before = log.proposals;
    await cluster.setImage('s', 'web:2', { parallelism: 1n });
    await cluster.clock.advance(0);
    while (await refuseNewTasks());
    expect(cluster.wanted('s').filter(({ spec }) => imageOfSpec(spec) === 'web:2')).toHaveLength(1_001);
    expect(cluster.running('s')).toHaveLength(2);
    expect(log.proposals - before).toBeLessThan(150);
    await cluster.stop();
  });

  it('cost the orchestrators no events on their way to RUNNING', async () => {
    const { cluster } = await loaded();
    const seen = new Map<string, number>();
    const { store } = cluster;
    const watched: Store = Object.create(store, {
      watch: {
        value: (options: WatchOptions = {}) => {
          const filter = (event: ObjectEvent): boolean => {
            const passes = options.filter?.(event) ?? true;
            const kind = `${event.kind} ${event.table}`;
            if (passes) seen.set(kind, (seen.get(kind) ?? 0) + 1);
            return passes;
          };
          return store.watch({ ...options, filter });
        },
      },
      view: { value: store.view.bind(store) },
      batch: { value: store.batch.bind(store) },
    }) as Store;
    cluster.start(...createOrchestrators({ ...cluster.deps, store: watched }));
    await cluster.service('s', serviceSpec('web:1', { mode: replicatedMode(500) }));
    await cluster.clock.settle();
    for (const state of [TaskState.PENDING, TaskState.ASSIGNED, TaskState.RUNNING]) {
      await markAll(cluster, TaskState.RUNNING, state);
    }
    expect(cluster.tasks('s').every(({ status }) => status?.state === TaskState.RUNNING)).toBe(true);
    // The reaper looks at each new task once.
    expect([seen.get('create task'), seen.get('update task') ?? 0]).toEqual([500, 0]);
    await cluster.stop();
  });

  it('are made and removed although more events come at once than a queue holds', async () => {
    const cluster = new TestCluster(new SimClock(), { subscriberQueueMax: 50 });
    for (let number = 0; number < 10; number++) await cluster.node(`n${number}`);
    cluster.start(...createOrchestrators(cluster.deps));
    await cluster.service('job', serviceSpec('job:1', { mode: jobMode(300) }));
    await cluster.service('s', serviceSpec('web:1', { mode: replicatedMode(300) }));
    await cluster.clock.settle();
    expect([cluster.tasks('job').length, cluster.tasks('s').length]).toEqual([300, 300]);
    await markAll(cluster, TaskState.RUNNING, TaskState.RUNNING);
    await markAll(cluster, TaskState.RUNNING, TaskState.FAILED);
    await cluster.clock.settle();
    expect(cluster.wanted('s')).toHaveLength(300);
    await cluster.store.update((tx) => tx.remove('service', 's'));
    await cluster.clock.settle();
    await markAll(cluster, TaskState.REMOVE, TaskState.SHUTDOWN);
    await cluster.clock.settle();
    expect(cluster.tasks('s')).toHaveLength(0);
    await cluster.stop();
  });

  it('are updated in waves that share transactions', async () => {
    const { cluster, log } = await loaded();
    cluster.start(...createOrchestrators(cluster.deps));
    const update = create(UpdateConfigSchema, { parallelism: 0n });
    await cluster.service('s', serviceSpec('web:1', { mode: replicatedMode(2_000), update }));
    await cluster.clock.settle();
    await markAll(cluster, TaskState.RUNNING, TaskState.RUNNING);
    const before = log.proposals;
    await cluster.setImage('s', 'web:2');
    await cluster.clock.settle();
    // The user's own change, the status, and a new task for each of 2,000 slots.
    expect(log.proposals - before).toBeLessThanOrEqual(13);
    await markAll(cluster, TaskState.READY, TaskState.READY);
    await markAll(cluster, TaskState.SHUTDOWN, TaskState.SHUTDOWN);
    const held = cluster.tasks('s').filter((task) => task.desiredState === TaskState.READY);
    expect(held).toHaveLength(0);
    expect(cluster.wanted('s')).toHaveLength(2_000);
    // Besides the agents' own writes, there are only the handovers, with two changes each, and the starts.
    expect(log.proposals - before).toBeLessThanOrEqual(13 + 20 + 22 + 12);
    await cluster.stop();
  });

  it('are updated ten at a time with three transactions for each wave', async () => {
    const { cluster, log } = await loaded();
    cluster.start(...createOrchestrators(cluster.deps));
    const update = create(UpdateConfigSchema, { parallelism: 10n });
    await cluster.service('s', serviceSpec('web:1', { mode: replicatedMode(300), update }));
    await cluster.clock.settle();
    await markAll(cluster, TaskState.RUNNING, TaskState.RUNNING);
    await cluster.setImage('s', 'web:2');
    await cluster.clock.settle();
    let agents = 0;
    const before = log.proposals;
    for (let wave = 0; wave < 30; wave++) {
      const written = log.proposals;
      await markAll(cluster, TaskState.READY, TaskState.READY);
      await cluster.store.batch((batch) => {
        for (const task of cluster.tasks('s')) {
          if (task.desiredState !== TaskState.SHUTDOWN || task.status?.state !== TaskState.RUNNING) continue;
          const status = { ...task.status, state: TaskState.SHUTDOWN };
          batch.update((tx) => tx.update('task', { ...task, status }));
        }
      });
      await cluster.clock.settle();
      await markAll(cluster, TaskState.RUNNING, TaskState.RUNNING);
      // The agents write three of these: what is prepared, what stopped, and what runs.
      agents += 3;
      expect(log.proposals - written).toBeLessThanOrEqual(6);
    }
    expect(log.proposals - before - agents).toBeLessThanOrEqual(90);
    expect(cluster.wanted('s').every((task) => task.specVersion !== undefined && task.specVersion.index > 0n)).toBe(
      true,
    );
    await cluster.stop();
  });

  it('of a job are replaced in one transaction for each batch that completes', async () => {
    const { cluster, log } = await loaded();
    cluster.start(...createOrchestrators(cluster.deps));
    await cluster.service('s', serviceSpec('job:1', { mode: jobMode(2_000, 100) }));
    await cluster.clock.settle();
    for (let wave = 0; wave < 20; wave++) {
      const before = log.proposals;
      const open = cluster.tasks('s').filter((task) => task.status?.state === TaskState.NEW);
      expect(open).toHaveLength(100);
      await cluster.store.batch((batch) => {
        for (const task of open) {
          const status = { ...(task.status as NonNullable<typeof task.status>), state: TaskState.COMPLETE };
          batch.update((tx) => tx.update('task', { ...task, status }));
        }
      });
      await cluster.clock.settle();
      expect(log.proposals - before).toBeLessThanOrEqual(2);
    }
    expect(cluster.tasks('s')).toHaveLength(2_000);
    await cluster.stop();
  });
});
