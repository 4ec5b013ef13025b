import { create } from '@bufbuild/protobuf';

import { NodeSchema, NodeStatus_State, ServiceSchema, taskState, TaskState, type Node } from '../../src/api/index.js';
import { SILENT_LOGGER, type Component, type Random } from '../../src/base/index.js';
import { startGate } from '../../src/features/start-order/manager/start-order.js';
import { Allocator } from '../../src/manager/allocator/index.js';
import { createOrchestrators } from '../../src/manager/orchestrator/index.js';
import { createPlanning } from '../../src/manager/planning.js';
import { MemoryStore, type ProposalOutcome, type Proposer } from '../../src/store/index.js';
import { SystemClock } from '../../src/platform/clock.js';
import type { Row } from '../harness/row.js';

const wallClock = new SystemClock();
const NODES = 100;
const REPLICAS = 10_000;
const SLICE_MS = 5;
const MICROSECONDS_PER_MS = 1000;
const ROUNDS = 5;

/** A log that commits all waiting proposals together, like one disk sync does. */
class GroupCommit implements Proposer {
  #waiting: ProposalOutcome[] = [];
  #head = 0n;
  #committed = 0n;

  headIndex(): bigint {
    return this.#head;
  }

  propose(_actions: Uint8Array, outcome: ProposalOutcome): void {
    this.#head += 1n;
    if (this.#waiting.push(outcome) === 1) wallClock.setTimer(0, () => this.#commit());
  }

  /** Reports commits in slices, like the durable log. */
  #commit(): void {
    const since = performance.now();
    while (this.#waiting.length > 0 && performance.now() - since < SLICE_MS) {
      this.#waiting.shift()?.committed((this.#committed += 1n));
    }
    if (this.#waiting.length > 0) wallClock.setTimer(0, () => this.#commit());
  }
}

/**
 * Measures how long a manager's components block the event loop while the tasks of one service are created, allocated
 * and assigned. The log commits in groups. The result is the median of several rounds.
 */
export async function run(): Promise<Row[]> {
  const holds: number[] = [];
  const times: number[] = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const { holdMs, totalMs } = await measure();
    holds.push(holdMs);
    times.push(totalMs);
  }
  const median = (list: number[]): number => list.sort((a, b) => a - b)[Math.floor(list.length / 2)] ?? 0;
  const load = `${REPLICAS} replicas, ${NODES} nodes`;
  return [
    { name: `components, ${load}: longest hold of the event loop`, value: median(holds), unit: 'ms' },
    { name: `components, ${load}: until all are assigned`, value: median(times), unit: 'ms' },
  ];
}

async function measure(): Promise<{ readonly holdMs: number; readonly totalMs: number }> {
  const store = new MemoryStore({}, { clock: wallClock, proposer: new GroupCommit() });
  const deps = { store, clock: wallClock, random: mathRandom, log: SILENT_LOGGER };
  const components: readonly Component[] = [
    ...createOrchestrators({ ...deps, startGate }),
    new Allocator({ store, clock: wallClock, log: SILENT_LOGGER }),
    ...createPlanning(deps).components,
  ];
  for (let at = 0; at < NODES; at += 1) await store.update((tx) => tx.create('node', nodeOf(at)));
  const controller = new AbortController();
  const running = components.map((component) => component.run(controller.signal));
  let assigned = 0;
  using events = store.watch({
    tables: ['task'],
    commits: false,
    filter: (event) => {
      if (event.kind !== 'update' || event.table !== 'task') return false;
      if (taskState(event.object) === TaskState.ASSIGNED) assigned += 1;
      return false;
    },
  });
  const start = performance.now();
  await store.update((tx) => tx.create('service', service()));
  const holdMs = await longestHold(() => assigned >= REPLICAS);
  const totalMs = performance.now() - start;
  events.take();
  controller.abort();
  await Promise.all(running);
  return { holdMs, totalMs };
}

function longestHold(isOver: () => boolean): Promise<number> {
  return new Promise((resolve) => {
    let longest = 0;
    let last = processorMs();
    const turn = (): void => {
      const now = processorMs();
      longest = Math.max(longest, now - last);
      last = now;
      if (isOver()) resolve(longest);
      else setImmediate(turn);
    };
    turn();
  });
}

/** Processor time of this thread. Unlike wall-clock time, it excludes other programs. */
function processorMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / MICROSECONDS_PER_MS;
}

function nodeOf(index: number): Node {
  return create(NodeSchema, { id: `node${index}`, status: { state: NodeStatus_State.READY }, spec: {} });
}

function service() {
  return create(ServiceSchema, {
    id: 'service',
    specVersion: {},
    spec: {
      annotations: { name: 'service' },
      mode: { case: 'replicated', value: { replicas: BigInt(REPLICAS) } },
      task: { runtime: { case: 'container', value: { image: 'image' } } },
    },
  });
}

const mathRandom: Random = {
  bytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
  float: () => Math.random(),
};
