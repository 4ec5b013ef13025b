import { expect, it, onTestFinished, vi } from 'vitest';

import { create, NodeSchema, NodeStatus_State, ServiceSchema, TaskSchema, TaskState } from '../../../api/index.js';
import { MINUTE_MS, NEVER, SILENT_LOGGER, type Clock } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { Table } from '../../../store/table.js';
import { FindingsWatch } from './findings-watch.js';

const REPLICAS = 5_000;

async function storeWithLostReplicas(clock: Clock): Promise<MemoryStore> {
  const store = new MemoryStore({}, { clock });
  const mode = { case: 'replicated', value: { replicas: BigInt(REPLICAS) } } as const;
  const lost = { nodeId: 'lost', desiredState: TaskState.SHUTDOWN, status: { state: TaskState.RUNNING } };
  const waiting = { desiredState: TaskState.RUNNING, status: { state: TaskState.PENDING, err: 'no suitable node' } };
  await store.update((tx) => {
    tx.create('node', create(NodeSchema, { id: 'lost', status: { state: NodeStatus_State.DOWN } }));
    tx.create('service', create(ServiceSchema, { id: 'web', spec: { annotations: { name: 'web' }, mode } }));
  });
  await store.batch((batch) => {
    for (let slot = 1n; slot <= REPLICAS; slot++) {
      for (const [kind, fields] of Object.entries({ lost, waiting })) {
        const task = create(TaskSchema, { id: `${kind}${slot}`, serviceId: 'web', slot, ...fields });
        batch.update((tx) => tx.create('task', task));
      }
    }
  });
  return store;
}

it('yields within a large service that waits for a lost node, and within that node', async () => {
  const time = new SimClock();
  const store = await storeWithLostReplicas(time);
  const spies = [vi.spyOn(Table.prototype, 'get'), vi.spyOn(Table.prototype, 'find')];
  onTestFinished(() => void vi.restoreAllMocks());
  const lookUps = (): number => spies.reduce((sum, { mock }) => sum + mock.calls.length, 0);
  const turnEnds = [0];
  // On this clock, each look-up in the store takes a millisecond.
  const clock: Clock = {
    nowMs: () => time.nowMs(),
    monotonicMs: () => time.monotonicMs() + lookUps(),
    setTimer: (delayMs, callback) => {
      turnEnds.push(lookUps());
      return time.setTimer(delayMs, callback);
    },
  };
  const watch = new FindingsWatch({ store, clock, log: SILENT_LOGGER });
  for (let scan = 0; scan < 2; scan++) await Promise.all([watch.list(NEVER, true), time.advance(5 * MINUTE_MS)]);
  const turns = [...turnEnds.slice(1), lookUps()].map((end, at) => end - turnEnds[at]!);
  expect(watch.latest).toMatchObject([
    { what: 'web may be down', causeId: watch.latest?.[1]?.id },
    { why: `0 of its ${REPLICAS} tasks run elsewhere` },
  ]);
  expect(Math.max(...turns)).toBeLessThan(REPLICAS / 2);
});
