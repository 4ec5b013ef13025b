import { create } from '@bufbuild/protobuf';

import {
  NodeSchema,
  NodeStatus_State,
  ServiceSchema,
  taskState,
  TaskSchema,
  TaskState,
  VersionSchema,
  type Node,
  type Task,
} from '../../src/api/index.js';
import { SILENT_LOGGER, type Random } from '../../src/base/index.js';
import { Scheduler } from '../../src/manager/scheduler/index.js';
import { MemoryStore, type Subscription } from '../../src/store/index.js';
import { wallClock } from '../harness/clock.js';
import type { Row } from '../harness/row.js';

/** SwarmKit's parameters (nodes × tasks), as far as the running time allows. */
const LOADS: readonly (readonly [nodes: number, tasks: number])[] = [
  [1000, 1000],
  [1000, 10_000],
  [1000, 100_000],
  [100_000, 1000],
  [100_000, 100_000],
];

const CONSTRAINED: readonly (readonly [nodes: number, tasks: number])[] = [
  [1000, 1000],
  [1000, 10_000],
  [1000, 100_000],
  [5000, 100_000],
];

/** For services with five tasks each. */
const SERVICES: readonly (readonly [nodes: number, tasks: number])[] = [
  [1000, 1000],
  [1000, 10_000],
  [10_000, 10_000],
  [100_000, 10_000],
];

/** Parameters of an unmeasured run, so that the code is compiled. */
const WARM_UP = [100, 5000] as const;

type Kind = 'ungrouped' | 'constraints' | 'grouped' | 'services';

/**
 * SwarmKit's scheduler benchmarks, with tasks without a spec version. In addition, realistic cases: one service with a
 * spec version, and many small services. Measures the time from the last write to the last assignment, including
 * commits.
 */
export async function run(): Promise<Row[]> {
  // Go code is compiled in advance, so compile ours first.
  for (const kind of ['ungrouped', 'constraints', 'grouped'] as const) await measure(kind, ...WARM_UP);
  const rows: Row[] = [];
  for (const [nodes, tasks] of LOADS) rows.push(...(await measure('ungrouped', nodes, tasks)));
  for (const [nodes, tasks] of CONSTRAINED) rows.push(...(await measure('constraints', nodes, tasks)));
  for (const [nodes, tasks] of LOADS) rows.push(...(await measure('grouped', nodes, tasks)));
  for (const [nodes, tasks] of SERVICES) rows.push(...(await measure('services', nodes, tasks)));
  return rows;
}

async function measure(kind: Kind, nodes: number, tasks: number): Promise<Row[]> {
  const store = new MemoryStore({}, { clock: wallClock });
  const scheduler = new Scheduler({ store, clock: wallClock, random: mathRandom, log: SILENT_LOGGER });
  const controller = new AbortController();
  using updates = store.watch({ tables: ['task'], commits: false, filter: (event) => event.kind === 'update' });
  const running = scheduler.run(controller.signal);
  let startMs = 0;
  let before = process.cpuUsage();
  await store.update((tx) => {
    for (let i = 0; i < nodes; i += 1) tx.create('node', nodeOf(i));
    if (kind === 'grouped') tx.create('service', create(ServiceSchema, { id: 'service' }));
    for (let i = 0; i < tasks; i += 1) tx.create('task', taskOf(kind, i));
    startMs = performance.now();
    before = process.cpuUsage();
  });
  await allAssigned(updates, tasks);
  const wallMs = performance.now() - startMs;
  const { user, system } = process.cpuUsage(before);
  controller.abort();
  await running;
  const name = `Scheduler ${kind} ${nodes} nodes ${tasks} tasks`;
  return [
    { name, value: wallMs, unit: 'ms' },
    { name: `${name}: CPU per task`, value: (user + system) / tasks, unit: 'µs' },
  ];
}

async function allAssigned(updates: Subscription, tasks: number): Promise<void> {
  const never = new AbortController().signal;
  for (let assigned = 0; assigned < tasks; ) {
    for (const event of await updates.next(never)) {
      if (event.kind === 'update' && event.table === 'task' && taskState(event.object) === TaskState.ASSIGNED) {
        assigned += 1;
      }
    }
  }
}

function nodeOf(index: number): Node {
  return create(NodeSchema, {
    id: `node${index}`,
    spec: { annotations: { name: `name${index}` } },
    status: { state: NodeStatus_State.READY },
    description: { engine: { plugins: index % 3 === 0 ? [{ type: 'Network', name: 'network' }] : [] } },
  });
}

/**
 * For `services`, each service has five tasks; for `grouped`, one service has all of them. Otherwise, tasks have no
 * service.
 */
function taskOf(kind: Kind, index: number): Task {
  const id = `task${index}`;
  const task = create(TaskSchema, {
    id,
    desiredState: TaskState.RUNNING,
    serviceAnnotations: { name: id },
    status: { state: TaskState.PENDING },
    networks: kind === 'constraints' ? [{ network: { driverState: { name: 'network' } } }] : [],
  });
  const specVersion = create(VersionSchema, { index: 1n });
  if (kind === 'grouped') return { ...task, serviceId: 'service', specVersion };
  if (kind === 'services') return { ...task, serviceId: `service${Math.floor(index / 5)}`, specVersion };
  return task;
}

const mathRandom: Random = {
  bytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
  float: () => Math.random(),
};
