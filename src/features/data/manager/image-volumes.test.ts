import { expect, it } from 'vitest';

import {
  create,
  Mount_Type,
  NAMESPACE_LABEL,
  NodeSchema,
  ReportFilesRequestSchema,
  ServiceSchema,
  ServiceSpecSchema,
  TaskSchema,
  TaskState,
  type ServiceSpec,
  type TaskSpec,
} from '../../../api/index.js';
import { Code } from '../../../base/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { keptMountsOf } from '../../../specs/kept-mounts.js';
import { DATA_KEEP_LABEL, DEFAULTS_LABEL } from '../../../specs/labels.js';
import { MemoryStore } from '../../../store/index.js';
import { dataRecords, withKeptVolumes } from '../model/index.js';
import { noteFiles } from './image-volumes.js';

const { FAILED, PENDING, RUNNING, SHUTDOWN, STARTING } = TaskState;
const COMPOSE = { [DEFAULTS_LABEL]: 'true' };

function specOf(labels: object = COMPOSE, replicas = 1n, mounts: object[] = [], image = ''): ServiceSpec {
  return create(ServiceSpecSchema, {
    annotations: { name: 'shop_db', labels: { [NAMESPACE_LABEL]: 'shop', ...labels } },
    task: { runtime: { case: 'container', value: { mounts, image } } },
    mode: { case: 'replicated', value: { replicas } },
  });
}

/** The volume of each task is named after its id. */
const keptIn = (spec: TaskSpec | undefined): string =>
  keptMountsOf(spec)
    .map(({ source }) => source[0])
    .join();

/** @param states of the tasks by id, oldest first. */
async function begin(states: Record<string, TaskState>, spec = specOf()) {
  const clock = new SimClock();
  const random = new SeededRandom(1);
  const store = new MemoryStore({}, { clock });
  await store.update((tx) => {
    tx.create('node', create(NodeSchema, { id: 'w1' }));
    tx.create('service', create(ServiceSchema, { id: 'db', spec, previousSpec: spec }));
  });
  for (const [id, state] of Object.entries(states)) {
    await clock.advance(1_000);
    const status = { state, runtimeStatus: { case: 'container' as const, value: { containerId: id } } };
    const nodeId = state === PENDING ? '' : 'w1';
    const desiredState = state > RUNNING ? SHUTDOWN : RUNNING;
    const task = create(TaskSchema, { id, serviceId: 'db', slot: 1n, nodeId, desiredState, status });
    await store.update((tx) => tx.create('task', { ...task, spec: spec.task }));
  }
  const report = (
    taskId: string,
    { isUnused = false, nodeId = 'w1', volume = taskId.repeat(64), path = '/data', runsDatabase = false } = {},
  ) => {
    const files = { imageVolumes: { [path]: volume }, isUnused, runsDatabase };
    const request = create(ReportFilesRequestSchema, { taskId, files, isStarting: states[taskId] === STARTING });
    return store.update((tx) => noteFiles(tx, request, nodeId, random));
  };
  const service = () => store.view((tx) => tx.get('service', 'db'))!;
  return { store, report, service, kept: () => keptIn(service().spec?.task) };
}

it('mounts the volume in both specs, in its task and in a task without a node', async () => {
  const { store, report, service } = await begin({ a: RUNNING, b: PENDING });
  await report('a');
  const ofTasks = ['a', 'b'].map((id) => store.view((tx) => tx.get('task', id))?.spec);
  expect([service().spec?.task, service().previousSpec?.task, ...ofTasks].map(keptIn)).toEqual(['a', 'a', 'a', 'a']);
});

it.each([
  ['postgres:15', '/var/lib/postgresql', '/var/lib/postgresql/data', 'a'],
  ['postgres:15', '', '/var/lib/postgresql/data', 'a'],
  ['mariadb:11', '/var/lib/mysq', '/var/lib/mysql', 'a'],
  ['mongo:8', '/data/db', '/data/configdb', ''],
  ['redis:8', '/logs', '/data', ''],
])("keeps for a stack file's %s with a volume at %j the one at %s: %j", async (image, target, path, expected) => {
  const mounts = target === '' ? [] : [{ type: Mount_Type.VOLUME, source: 'db', target }];
  const { report, kept } = await begin({ a: RUNNING }, specOf({}, 1n, mounts, image));
  await report('a', { path });
  expect(kept()).toBe(expected);
});

it.each([
  [true, 'a'],
  [false, ''],
])(
  'keeps the volume of an image with another name only if its node has seen a server: %s',
  async (runsDatabase, expected) => {
    const { report, kept } = await begin({ a: RUNNING }, specOf({}, 1n, [], 'shop/db:1'));
    await report('a', { path: '/var/lib/mysql', runsDatabase });
    expect(kept()).toBe(expected);
  },
);

it.each(['abc', 'cba', 'bac'])(
  'keeps the volume of the last task that ran, after reports in the order %s',
  async (order) => {
    const { store, report, kept } = await begin({ a: FAILED, b: FAILED, c: SHUTDOWN });
    for (const id of order) await report(id, { isUnused: id === 'c' });
    expect([kept(), store.view(dataRecords).length]).toEqual(['b', 1]);
  },
);

it('lets no task start that was prepared without the files of the one before', async () => {
  const { report, kept } = await begin({ a: FAILED, b: STARTING });
  await report('a');
  expect([await report('b'), kept()]).toEqual([expect.stringContaining('without the files in /data'), 'a']);
});

it('follows a task that already runs on other files, and keeps the record of the earlier ones', async () => {
  const { store, report, kept } = await begin({ a: FAILED, b: PENDING });
  await report('a');
  await store.update((tx) => {
    const task = tx.get('task', 'b')!;
    tx.update('task', { ...task, nodeId: 'w1', spec: specOf().task, status: { ...task.status!, state: RUNNING } });
  });
  await report('b');
  expect([kept(), store.view(dataRecords).length]).toEqual(['b', 2]);
});

it.each([
  ['no label of Compose', specOf({}), 'a'],
  ['the label false', specOf({ ...COMPOSE, [DATA_KEEP_LABEL]: 'false' }), ''],
  ['two replicas', specOf(COMPOSE, 2n), ''],
  ['a mount at the path', specOf(COMPOSE, 1n, [{ type: Mount_Type.TMPFS, target: '/data/' }]), ''],
])('records nothing for a spec with %s, and drops a kept volume only on purpose', async (_what, spec, afterUpdate) => {
  const fresh = await begin({ a: RUNNING }, spec);
  const running = await begin({ a: RUNNING });
  for (const { report } of [fresh, running]) await report('a');
  expect(fresh.store.view(dataRecords)).toEqual([]);
  expect(keptIn(running.store.view((tx) => withKeptVolumes(tx, spec)).task)).toBe(afterUpdate);
});

it('does not mount the volume a second time once the user has given it another path', async () => {
  const { store, report } = await begin({ a: RUNNING });
  await report('a');
  const keptBeside = (readonly: boolean) => {
    const spec = specOf(COMPOSE, 1n, [{ type: Mount_Type.VOLUME, source: 'a'.repeat(64), target: '/up', readonly }]);
    return keptIn(store.view((tx) => withKeptVolumes(tx, spec)).task);
  };
  expect([keptBeside(false), keptBeside(true)]).toEqual(['', 'a']);
});

it('refuses the report of another node, and that of a named volume', async () => {
  const { report } = await begin({ a: RUNNING });
  await expect(report('a', { nodeId: 'w2' })).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION });
  await expect(report('a', { volume: 'blog_pg' })).rejects.toMatchObject({ code: Code.INVALID_ARGUMENT });
});
