import { create } from '@bufbuild/protobuf';

import {
  NodeSchema,
  NodeStatus_State,
  ServiceSchema,
  taskState,
  TaskState,
  TaskStatusSchema,
  timestampFromMs,
} from '../../src/api/index.js';
import { SILENT_LOGGER, type Component, type Random } from '../../src/base/index.js';
import { startGate } from '../../src/features/start-order/manager/start-order.js';
import { Allocator } from '../../src/manager/allocator/index.js';
import { createOrchestrators } from '../../src/manager/orchestrator/index.js';
import { createPlanning } from '../../src/manager/planning.js';
import { SystemClock } from '../../src/platform/clock.js';
import { by, MemoryStore } from '../../src/store/index.js';
import type { Row } from '../harness/row.js';

const SERVICES = 100;
const NODES = 100;
const LOADS: readonly number[] = [10_000, 100_000];

/** States that agents report. Each task gets its own status object. */
const REPORTED = [TaskState.PREPARING, TaskState.RUNNING];

const KIB = 1024;

/**
 * Measures live heap per task with 100 services, when all tasks are running. Uses a leader's store, orchestrators,
 * allocator and scheduler. Every task has its own status object, as with real agents.
 */
export async function run(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const tasks of LOADS) {
    rows.push({
      name: `memory: live heap per task, ${tasks} tasks of ${SERVICES} services`,
      value: await measure(tasks),
      unit: 'KiB',
    });
  }
  return rows;
}

async function measure(tasks: number): Promise<number> {
  const clock = new SystemClock();
  const store = new MemoryStore({}, { clock });
  const deps = { store, clock, random, log: SILENT_LOGGER };
  const components: readonly Component[] = [
    ...createOrchestrators({ ...deps, startGate }),
    new Allocator({ store, clock, log: SILENT_LOGGER }),
    ...createPlanning(deps).components,
  ];
  await store.update((tx) => {
    for (let at = 0; at < NODES; at += 1) {
      tx.create('node', create(NodeSchema, { id: `node${at}`, status: { state: NodeStatus_State.READY }, spec: {} }));
    }
  });
  const controller = new AbortController();
  const running = components.map((component) => component.run(controller.signal));
  const before = await liveHeap();
  await store.update((tx) => {
    for (let at = 0; at < SERVICES; at += 1) tx.create('service', service(`service${at}`, tasks / SERVICES));
  });
  const count = (state: TaskState): number => store.view((tx) => tx.find('task', by.taskState(state))).length;
  while (count(TaskState.ASSIGNED) < tasks) await pause(20);
  for (const state of REPORTED) await report(store, state, clock);
  await pause(100);
  const used = (await liveHeap()) - before;
  controller.abort();
  await Promise.all(running);
  return used / tasks / KIB;
}

async function report(store: MemoryStore, state: TaskState, clock: SystemClock): Promise<void> {
  const ids = store.view((tx) => tx.find('task', by.all())).map(({ id }) => id);
  await store.batch((batch) => {
    for (const id of ids) {
      batch.update((tx) => {
        const task = tx.get('task', id);
        if (task === undefined || taskState(task) > TaskState.RUNNING) return;
        const status = create(TaskStatusSchema, {
          state,
          timestamp: timestampFromMs(clock.nowMs()),
          message: state === TaskState.RUNNING ? 'started' : 'preparing',
          appliedBy: `node${id.length}`,
          appliedAt: timestampFromMs(clock.nowMs()),
          runtimeStatus: { case: 'container', value: { containerId: `container-of-${id}`, pid: 1234 } },
        });
        tx.update('task', { ...task, status });
      });
    }
  });
}

async function liveHeap(): Promise<number> {
  const collect = globalThis.gc;
  if (collect === undefined) throw new Error('run Node.js with --expose-gc');
  for (let round = 0; round < 3; round += 1) {
    collect();
    await pause(10);
  }
  return process.memoryUsage().heapUsed;
}

function service(id: string, replicas: number) {
  return create(ServiceSchema, {
    id,
    specVersion: {},
    spec: {
      annotations: { name: id },
      mode: { case: 'replicated', value: { replicas: BigInt(replicas) } },
      task: { runtime: { case: 'container', value: { image: 'image', env: ['A=1', 'B=2'] } } },
    },
  });
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}

const random: Random = {
  bytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
  float: () => Math.random(),
};
