import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import { Code, SILENT_LOGGER, SwarmError, type Logger } from '../../base/index.js';
import { SimClock } from '../../sim/index.js';
import { by, MemoryStore, TRANSACTION_BYTES_MAX, type WriteTransaction } from '../../store/index.js';
import { FakeLog } from '../../store/log.test-helper.js';
import {
  AnnotationsSchema,
  discreteResource,
  MountSchema,
  Mount_Type,
  namedResource,
  NodeRole,
  NodeStatus_State,
  TaskState,
  VolumePublishStatus_State,
  VolumePublishStatusSchema,
  VolumeSchema,
  VolumeSpec_VolumeAvailability,
  type Node,
  type Task,
  type Volume,
} from '../../api/index.js';
import { Scheduler } from './scheduler.js';
import { NO_CHANCE, node, nodeWith, runningTask, service, task, type TaskInit } from './objects.test-helper.js';

interface World extends AsyncDisposable {
  readonly store: MemoryStore;
  readonly log: FakeLog;
  readonly clock: SimClock;
  readonly scheduler: Scheduler;
  readonly warnings: string[];
  readonly settle: () => Promise<void>;
  readonly task: (id: string) => Task;
  /** Assigned tasks as `id>node`, in the order of ids. */
  readonly assigned: () => readonly string[];
}

async function start(
  before: {
    readonly nodes?: readonly Node[];
    readonly tasks?: readonly Task[];
    readonly volumes?: readonly Volume[];
  } = {},
  queueMax?: number,
): Promise<World> {
  const clock = new SimClock();
  const log = new FakeLog({ automatic: true, head: 0n });
  const store = new MemoryStore(queueMax === undefined ? {} : { subscriberQueueMax: queueMax }, {
    clock,
    proposer: log,
  });
  await store.update((tx) => {
    tx.create('service', service('s'));
    for (const each of before.nodes ?? []) tx.create('node', each);
    for (const each of before.volumes ?? []) tx.create('volume', each);
    for (const each of before.tasks ?? []) tx.create('task', each);
  });
  const warnings: string[] = [];
  const logger: Logger = { ...SILENT_LOGGER, warn: (_fields, message) => warnings.push(message), child: () => logger };
  const scheduler = new Scheduler({ store, clock, random: NO_CHANCE, log: logger });
  const controller = new AbortController();
  const running = scheduler.run(controller.signal);
  await clock.settle();
  const readTask = (id: string): Task => store.view((tx) => tx.get('task', id)) as Task;
  return {
    store,
    log,
    clock,
    scheduler,
    warnings,
    settle: () => clock.settle(),
    task: readTask,
    assigned: () =>
      store.view((tx) => tx.find('task', by.taskState(TaskState.ASSIGNED))).map((each) => `${each.id}>${each.nodeId}`),
    async [Symbol.asyncDispose]() {
      controller.abort(new SwarmError(Code.CANCELED, 'the test is over'));
      log.commitAll();
      await running;
      expect(clock.pendingTimers).toBe(0);
    },
  };
}

const addTask = (world: World, ...tasks: readonly Task[]): Promise<void> =>
  world.store.update((tx) => {
    for (const each of tasks) tx.create('task', each);
  });
const reserving = (memoryBytes: bigint): TaskInit => ({ spec: { resources: { reservations: { memoryBytes } } } });

describe('the scheduler', () => {
  it('assigns existing and new tasks, with state, message and time', async () => {
    await using world = await start({ nodes: [node('a')], tasks: [task('t0'), task('t1', { nodeId: 'a' })] });
    expect(world.assigned()).toEqual(['t0>a', 't1>a']);
    expect(world.task('t0').status?.message).toBe('scheduler assigned task to node');
    expect(world.task('t1').status?.message).toBe('scheduler confirmed task can run on preassigned node');
    expect(world.task('t0').status?.timestamp).toBeDefined();
    await addTask(world, task('t2'));
    await world.settle();
    expect(world.assigned()).toEqual(['t0>a', 't1>a', 't2>a']);
  });

  it('leaves tasks alone that are not pending yet, or have ended', async () => {
    const untouched = [
      task('new', { status: { state: TaskState.NEW } }),
      task('over', { status: { state: TaskState.FAILED } }),
    ];
    await using world = await start({ nodes: [node('a')], tasks: untouched });
    expect(world.task('new').nodeId + world.task('over').nodeId).toBe('');
    await world.store.update((tx) => tx.update('task', { ...tx.get('task', 'new')!, status: task('x').status! }));
    await world.settle();
    expect(world.assigned()).toEqual(['new>a']);
  });

  it('says why a task cannot be scheduled, once, and assigns it when one comes', async () => {
    await using world = await start({ nodes: [nodeWith('a', { memoryBytes: 1n })], tasks: [task('t', reserving(2n))] });
    const told = world.task('t');
    expect(told.status?.err).toBe('no suitable node (insufficient resources on 1 node)');
    expect(told.status?.state).toBe(TaskState.PENDING);
    expect(world.scheduler.verdicts('t')).toEqual([
      {
        nodeId: 'a',
        hostname: 'host-a',
        refusal: { filter: 'resources', detail: 'needs 2 bytes of memory, has 1 bytes free' },
      },
    ]);
    await world.store.update((tx) => tx.update('node', { ...tx.get('node', 'a')!, role: NodeRole.MANAGER }));
    await world.settle();
    expect(world.task('t')).toBe(told);
    await world.store.update((tx) => tx.create('node', nodeWith('b', { memoryBytes: 1n })));
    await world.settle();
    expect(world.task('t').status?.err).toBe('no suitable node (insufficient resources on 2 nodes)');
    await world.store.update((tx) => tx.create('node', nodeWith('c', { memoryBytes: 2n })));
    await world.settle();
    expect(world.assigned()).toEqual(['t>c']);
    expect(world.task('t').status?.err).toBe('');
    expect(world.scheduler.verdicts('gone')).toBeUndefined();
  });

  it('tries waiting tasks again when a task ends', async () => {
    const holder = runningTask('r', 'a', reserving(2n));
    await using world = await start({
      nodes: [nodeWith('a', { memoryBytes: 2n })],
      tasks: [holder, task('t', reserving(2n))],
    });
    expect(world.assigned()).toEqual([]);
    await world.store.update((tx) => {
      const present = tx.get('task', 'r')!;
      tx.update('task', { ...present, status: { ...present.status!, state: TaskState.COMPLETE } });
    });
    await world.settle();
    expect(world.assigned()).toEqual(['t>a']);
  });

  it('ends pending tasks that are not meant to run', async () => {
    await using world = await start({ nodes: [node('a')], tasks: [task('t', { desiredState: TaskState.SHUTDOWN })] });
    expect([world.task('t').status?.state, world.task('t').nodeId]).toEqual([TaskState.SHUTDOWN, '']);
  });

  it('claims named units of generic resources and gives them back', async () => {
    const offering = node('a', {
      description: { resources: { generic: [namedResource('gpu', 'x'), namedResource('gpu', 'y')] } },
    });
    const spec: TaskInit = { spec: { resources: { reservations: { generic: [discreteResource('gpu', 1n)] } } } };
    await using world = await start({
      nodes: [offering],
      tasks: [task('t0', spec), task('t1', spec), task('t2', spec)],
    });
    const units = (id: string) => world.task(id).assignedGenericResources.map((unit) => unit.resource.value?.value);
    expect([units('t0'), units('t1'), units('t2')]).toEqual([['x'], ['y'], []]);
    await world.store.update((tx) => tx.remove('task', 't0'));
    await world.settle();
    expect(units('t2')).toEqual(['x']);
  });
});

describe('rounds', () => {
  it('run while earlier ones are being committed, and respect their assignments', async () => {
    await using world = await start({
      nodes: [nodeWith('a', { memoryBytes: 1n }), nodeWith('b', { memoryBytes: 1n })],
    });
    await addTask(world, task('t0', reserving(1n)), task('t1', reserving(1n)), task('t2', reserving(1n)));
    world.log.automatic = false;
    await world.settle();
    expect(world.log.waiting.length).toBe(1);
    expect(world.assigned()).toEqual([]);
    const removed = world.store.update((tx) => tx.remove('task', 't2'));
    const added = addTask(world, task('t3', reserving(1n)));
    world.log.commitAll();
    await Promise.all([removed, added]);
    await world.settle();
    world.log.commitAll();
    await world.settle();
    expect(world.assigned()).toEqual(['t0>a', 't1>b']);
    expect(world.task('t3').status?.err).toBe('no suitable node (insufficient resources on 2 nodes)');
  });

  it('that fail to commit release their resources, and are repeated', async () => {
    await using world = await start({ nodes: [nodeWith('a', { memoryBytes: 1n })] });
    await addTask(world, task('t0', reserving(1n)));
    world.log.automatic = false;
    await world.settle();
    world.log.lose();
    await world.settle();
    expect(world.warnings).toEqual(['cannot commit assignments, will retry']);
    world.log.automatic = true;
    await world.settle();
    expect(world.assigned()).toEqual([]);
    await world.clock.advance(1000);
    expect(world.assigned()).toEqual(['t0>a']);
  });

  it('that the log refuses are repeated with a pause between', async () => {
    await using world = await start();
    await addTask(world, task('t0'), task('t1'));
    world.log.refusal = undefined;
    await world.store.update((tx) => tx.create('node', node('a')));
    world.log.refusal = new SwarmError(Code.FAILED_PRECONDITION, 'not the leader');
    await world.settle();
    await world.clock.advance(5000);
    expect(world.warnings.length).toBeGreaterThan(1);
    expect(world.warnings.length).toBeLessThan(8);
    world.log.refusal = undefined;
    await world.clock.advance(1000);
    expect(world.assigned()).toEqual(['t0>a', 't1>a']);
  });

  it('end tasks that are not meant to run also when the log refused that first', async () => {
    await using world = await start({ nodes: [node('a')] });
    await addTask(world, task('t', { desiredState: TaskState.SHUTDOWN }));
    world.log.refusal = new SwarmError(Code.RESOURCE_EXHAUSTED, 'the log is too slow');
    await world.settle();
    expect(world.task('t').status?.state).toBe(TaskState.PENDING);
    world.log.refusal = undefined;
    await world.clock.advance(1000);
    expect(world.task('t').status?.state).toBe(TaskState.SHUTDOWN);
  });

  /** Frees capacity for the waiting task `t`. When the scheduler tries it again, `change` is not committed yet. */
  async function overtaken(world: World, change: (tx: WriteTransaction) => void): Promise<void> {
    world.log.automatic = false;
    const made = world.store.update((tx) => tx.remove('task', 'r'));
    const changed = world.store.update(change);
    world.log.commit();
    await made;
    await world.settle();
    expect(world.log.waiting.length).toBe(1);
    world.log.automatic = true;
    world.log.commitAll();
    await changed;
    await world.settle();
  }

  const crowded = {
    nodes: [nodeWith('a', { memoryBytes: 1n })],
    tasks: [runningTask('r', 'a', reserving(1n)), task('t', reserving(1n))],
  };

  it('leave out a node that is about to be down', async () => {
    await using world = await start(crowded);
    await overtaken(world, (tx) => {
      const present = tx.get('node', 'a')!;
      tx.update('node', { ...present, status: { ...present.status!, state: NodeStatus_State.DOWN } });
    });
    expect(world.task('t').status?.err).toBe('no suitable node (1 node not available for new tasks)');
    await world.store.update((tx) => tx.create('node', nodeWith('b', { memoryBytes: 1n })));
    await world.settle();
    expect(world.assigned()).toEqual(['t>b']);
  });

  it('leave out a node that is about to be gone', async () => {
    await using world = await start(crowded);
    await overtaken(world, (tx) => tx.remove('node', 'a'));
    expect(world.assigned()).toEqual([]);
  });

  it('drop an assignment whose task is about to be stopped, and end the task', async () => {
    await using world = await start(crowded);
    await overtaken(world, (tx) => tx.update('task', { ...tx.get('task', 't')!, desiredState: TaskState.SHUTDOWN }));
    expect([world.task('t').status?.state, world.task('t').nodeId]).toEqual([TaskState.SHUTDOWN, '']);
  });

  it('assign or end a task that is told to stop at any moment', async () => {
    for (let moment = 0; moment < 30; moment++) {
      await using world = await start({ nodes: [node('a')] });
      const added = addTask(world, task('t'));
      for (let turn = 0; turn < moment; turn++) await Promise.resolve();
      await world.store.update((tx) =>
        tx.update('task', { ...tx.get('task', 't')!, desiredState: TaskState.SHUTDOWN }),
      );
      await added;
      await world.settle();
      expect([TaskState.ASSIGNED, TaskState.SHUTDOWN]).toContain(world.task('t').status?.state);
    }
  });

  it('drop an assignment whose task is about to be gone', async () => {
    await using world = await start(crowded);
    await overtaken(world, (tx) => tx.remove('task', 't'));
    await addTask(world, task('t2', reserving(1n)));
    await world.settle();
    expect(world.assigned()).toEqual(['t2>a']);
  });

  it('split long work and still assign everything', async () => {
    const nodes = Array.from({ length: 60 }, (_, index) => node(`n${index}`));
    await using world = await start({ nodes });
    await world.store.batch((batch) => {
      for (let i = 0; i < 1500; i += 1) batch.update((tx) => tx.create('task', task(`t${i}`, { serviceId: `s${i}` })));
    });
    await world.clock.runUntil(() => world.assigned().length === 1500, 60_000);
    const perNode = new Map<string, number>();
    for (const each of world.store.view((tx) => tx.find('task', by.all()))) {
      perNode.set(each.nodeId, (perNode.get(each.nodeId) ?? 0) + 1);
    }
    expect([...new Set(perNode.values())]).toEqual([25]);
  });

  it('start from the store again after events were missed', async () => {
    await using world = await start({ nodes: [node('a')] }, 10);
    await world.store.update((tx) => {
      for (let i = 0; i < 20; i += 1) tx.create('task', task(`t${i}`));
    });
    await world.settle();
    expect(world.warnings).toContain('store events were missed: reading the whole state again');
    expect(world.assigned().length).toBe(20);
  });

  it('are made although one of the tasks is too large to be stored with its node', async () => {
    await using world = await start({ nodes: [node('a')] });
    const env = ['x'.repeat(TRANSACTION_BYTES_MAX - 90)];
    await addTask(world, task('t0', { spec: { runtime: { case: 'container', value: { env } } } }));
    await addTask(world, task('t1', { serviceId: 'other' }));
    await world.clock.advance(10_000);
    expect(world.assigned()).toEqual(['t1>a']);
    expect(world.warnings).toHaveLength(1);
  });

  it('assign no resource twice after missed events', async () => {
    await using world = await start({ nodes: [nodeWith('a', { memoryBytes: 100n })] }, 10);
    world.log.automatic = false;
    const burst = Array.from({ length: 20 }, (_, i) => task(`u${i}`, reserving(100n)));
    const added = [[task('t0', reserving(100n))], burst, [task('v')]].map((tasks) => addTask(world, ...tasks));
    for (const each of added) {
      world.log.commit();
      await each;
      await world.settle();
    }
    world.log.automatic = true;
    world.log.commitAll();
    await world.clock.advance(5_000);
    expect(world.assigned()).toEqual(['t0>a']);
  });
});

describe('cluster volumes', () => {
  const volume = create(VolumeSchema, {
    id: 'v1',
    spec: { annotations: { name: 'data' }, driver: { name: 'csi' }, accessMode: {} },
    volumeInfo: { volumeId: 'x' },
  });
  const csiNode = node('a', { description: { csiInfo: [{ pluginName: 'csi' }] } });
  const mount = create(MountSchema, { type: Mount_Type.CLUSTER, source: 'data', target: '/data' });
  const mounting: TaskInit = { spec: { runtime: { case: 'container', value: { mounts: [mount] } } } };

  it('are asked to leave a node when their last task there has ended, and not before', async () => {
    const published = (id: string): Volume => ({
      ...volume,
      id,
      spec: { ...volume.spec!, annotations: create(AnnotationsSchema, { name: id }) },
      publishStatus: [create(VolumePublishStatusSchema, { nodeId: 'a', state: VolumePublishStatus_State.PUBLISHED })],
    });
    const user = (id: string): Task =>
      runningTask(id, 'a', { ...mounting, volumes: [{ id: 'v', source: 'name-v', target: '/data' }] });
    await using world = await start({
      nodes: [csiNode],
      volumes: [published('v'), published('idle')],
      tasks: [user('t0'), user('t1')],
    });
    const states = (): readonly string[] =>
      world.store.view((tx) =>
        tx
          .find('volume', by.all())
          .map((each) => `${each.id} ${VolumePublishStatus_State[each.publishStatus[0]!.state]}`),
      );
    expect(states()).toEqual(['idle PENDING_NODE_UNPUBLISH', 'v PUBLISHED']);
    await world.store.update((tx) => tx.remove('task', 't0'));
    await world.settle();
    expect(states()[1]).toBe('v PUBLISHED');
    await world.store.update((tx) => {
      const present = tx.get('task', 't1')!;
      tx.update('task', { ...present, status: { ...present.status!, state: TaskState.FAILED } });
    });
    await world.settle();
    expect(states()[1]).toBe('v PENDING_NODE_UNPUBLISH');
  });

  it('are attached to the task and asked to be published on its node', async () => {
    await using world = await start({ nodes: [node('0'), csiNode], tasks: [task('t', mounting)], volumes: [volume] });
    expect(world.assigned()).toEqual(['t>a']);
    expect(world.task('t').volumes.map(({ id, source, target }) => [id, source, target])).toEqual([
      ['v1', 'data', '/data'],
    ]);
    const status = world.store.view((tx) => tx.get('volume', 'v1'))?.publishStatus;
    expect(status?.map((each) => [each.nodeId, each.state])).toEqual([
      ['a', VolumePublishStatus_State.PENDING_PUBLISH],
    ]);
    await addTask(world, task('t2', mounting));
    await world.settle();
    expect(world.task('t2').status?.err).toBe(
      'no suitable node (cannot fulfill requested CSI volume mounts on 2 nodes)',
    );
    await world.store.update((tx) => tx.remove('task', 't'));
    await world.settle();
    expect(world.assigned()).toEqual(['t2>a']);
  });

  it('are not asked for again on a node that has them', async () => {
    const publishStatus = [
      create(VolumePublishStatusSchema, { nodeId: 'a', state: VolumePublishStatus_State.PUBLISHED }),
    ];
    const there = { ...volume, publishStatus };
    await using world = await start({ nodes: [csiNode], volumes: [there], tasks: [task('t', mounting)] });
    expect(world.assigned()).toEqual(['t>a']);
    expect(world.store.view((tx) => tx.get('volume', 'v1'))?.publishStatus).toEqual(publishStatus);
  });

  it('cancel an assignment when their pause is being committed', async () => {
    const holder = runningTask('r', 'a', { ...mounting, volumes: [{ id: 'v1', source: 'data', target: '/data' }] });
    await using world = await start({ nodes: [csiNode], volumes: [volume], tasks: [holder, task('t', mounting)] });
    expect(world.assigned()).toEqual([]);
    world.log.automatic = false;
    const freed = world.store.update((tx) => tx.remove('task', 'r'));
    const paused = world.store.update((tx) => {
      const present = tx.get('volume', 'v1')!;
      tx.update('volume', {
        ...present,
        spec: { ...present.spec!, availability: VolumeSpec_VolumeAvailability.PAUSE },
      });
    });
    world.log.commit();
    await freed;
    await world.settle();
    expect(world.log.waiting.length).toBe(1);
    world.log.automatic = true;
    world.log.commitAll();
    await paused;
    await world.settle();
    expect(world.assigned()).toEqual([]);
    expect(world.task('t').status?.err).toBe('no suitable node (cannot fulfill requested CSI volume mounts on 1 node)');
  });
});

describe('many tasks at once', () => {
  const ids = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
  const inState = (id: string, state: TaskState, err = ''): Task => {
    const pending = task(id);
    return { ...pending, status: { ...pending.status!, state, err } };
  };
  const createAll = ({ store }: World, tasks: readonly Task[]): Promise<number> =>
    store.batch((batch) => {
      for (const each of tasks) batch.update((tx) => tx.create('task', each));
    });

  it('are written node by node', async () => {
    await using world = await start({ nodes: ids('n', 4).map((id) => node(id)) });
    using events = world.store.watch({ tables: ['task'], commits: false, filter: ({ kind }) => kind === 'update' });
    await createAll(
      world,
      ids('t', 100).map((id) => task(id)),
    );
    await world.settle();
    const nodeIds = events.take().map((event) => (event.kind === 'update' ? (event.object as Task).nodeId : ''));
    expect(nodeIds).toHaveLength(100);
    expect(nodeIds.filter((id, at) => id !== nodeIds[at - 1])).toHaveLength(4);
  });

  it('wait for the last one that the allocator has', async () => {
    await using world = await start({ nodes: [node('n')] });
    const coming = ids('t', 201);
    await createAll(
      world,
      coming.map((id) => inState(id, TaskState.NEW)),
    );
    await createAll(world, [inState('gone', TaskState.NEW)]);
    for (const id of coming) {
      expect(world.assigned()).toEqual([]);
      await world.store.update((tx) => tx.update('task', { ...world.task(id), status: task(id).status }));
      if (id === 't9') await world.store.update((tx) => tx.remove('task', 'gone'));
      await world.settle();
    }
    expect(world.assigned()).toHaveLength(201);
  });

  it.each([
    ['a few new tasks', 199, '', 0],
    ['new tasks that lack an address', 200, 'no address is free', 0],
    ['an allocator that does not go on', 200, '', 50],
  ])('do not wait long for %s', async (_what, count, err, waitMs) => {
    await using world = await start({ nodes: [node('n')] });
    await createAll(world, [...ids('t', count).map((id) => inState(id, TaskState.NEW, err)), task('ready')]);
    await world.settle();
    expect(world.assigned()).toHaveLength(waitMs === 0 ? 1 : 0);
    await world.clock.advance(waitMs);
    expect(world.assigned()).toEqual(['ready>n']);
  });
});
