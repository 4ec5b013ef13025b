import { create } from '@bufbuild/protobuf';
import { expect, it, onTestFinished } from 'vitest';

import { NodeRole, NodeSchema } from '../api/index.js';
import { Code, SILENT_LOGGER, SwarmError, type Logger } from '../base/index.js';
import { SimClock } from '../sim/index.js';
import { by } from './by.js';
import { MemoryStore } from './memory-store.js';
import { runReconciler, type Reconciler } from './reconciler.js';
import type { ObjectEvent, ReadTransaction } from './store.js';
import { FakeLog } from './log.test-helper.js';

/** Promotes every node to manager. */
class Promoter implements Reconciler {
  readonly tables = ['node'] as const;
  readonly #dirty = new Set<string>();

  constructor(
    private readonly store: MemoryStore,
    tx: ReadTransaction,
  ) {
    for (const { id } of tx.find('node', by.all())) this.#dirty.add(id);
  }

  observe(event: ObjectEvent): void {
    this.#dirty.add(event.object.id);
  }

  async act(): Promise<undefined> {
    const dirty = [...this.#dirty];
    this.#dirty.clear();
    await this.store.batch((batch) => {
      for (const id of dirty) {
        batch.update((tx) => {
          const node = tx.get('node', id);
          if (node?.role === NodeRole.WORKER) tx.update('node', { ...node, role: NodeRole.MANAGER });
        });
      }
    });
    return undefined;
  }
}

/** A running promoter, and what it logs. */
class World implements AsyncDisposable {
  readonly clock = new SimClock();
  readonly proposer = new FakeLog({ automatic: true });
  readonly store = new MemoryStore({}, { clock: this.clock, proposer: this.proposer });
  readonly warnings: string[] = [];
  readonly #controller = new AbortController();
  readonly #log: Logger = { ...SILENT_LOGGER, warn: (_fields, message) => this.warnings.push(message) };
  readonly running = runReconciler(
    (tx) => new Promoter(this.store, tx),
    { store: this.store, clock: this.clock, log: this.#log },
    this.#controller.signal,
  );

  async node(id: string): Promise<void> {
    await this.store.update((tx) => tx.create('node', create(NodeSchema, { id })));
  }

  role(id: string): NodeRole | undefined {
    return this.store.view((tx) => tx.get('node', id))?.role;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#controller.abort(new Error('over'));
    await this.running;
  }
}

it.each([
  ['has no room', new SwarmError(Code.RESOURCE_EXHAUSTED, 'the log is too slow')],
  ['finds it too large', new SwarmError(Code.INVALID_ARGUMENT, 'raft message is too large')],
])('the reconciler retries a change every second when the log %s, and warns once', async (_why, refusal) => {
  await using world = new World();
  await world.clock.settle();
  await world.node('a');
  world.proposer.refusal = refusal;
  await world.clock.advance(5_000);
  expect(world.proposer.refusals).toBe(6);
  expect(world.warnings).toHaveLength(1);
  world.proposer.refusal = undefined;
  await world.clock.advance(1_000);
  expect(world.role('a')).toBe(NodeRole.MANAGER);
});

it('the reconciler ends when the leadership is lost', async () => {
  const world = new World();
  const ended = expect(world.running).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION });
  await world.clock.settle();
  await world.node('a');
  world.proposer.refusal = new SwarmError(Code.FAILED_PRECONDITION, 'node lost leader status');
  await world.clock.settle();
  await ended;
});

/** A supervised loop over the nodes `bad` and `good`, which throws for the first while `error` is set. */
async function failingLoop(where: 'object' | 'pass' | 'filter', error: Error | undefined) {
  const [clock, stop] = [new SimClock(), new AbortController()];
  const store = new MemoryStore({}, { clock });
  const seen = { error, throws: 0, reports: 0, done: new Set<string>() };
  const failIn = (place: string): boolean => {
    if (place !== where || seen.error === undefined) return true;
    seen.throws++;
    throw seen.error;
  };
  const reconciler: Reconciler = {
    tables: ['node'],
    filter: () => failIn('filter'),
    observe: () => undefined,
    act: async (_pace, isolation) => {
      failIn('pass');
      for (const { id } of store.view((tx) => tx.find('node', by.all()))) {
        await isolation.run(id, async () => (id === 'good' || failIn('object')) && seen.done.add(id));
      }
      return undefined;
    },
  };
  const log = { ...SILENT_LOGGER, hasSupervisor: true, reportFailure: () => seen.reports++ };
  const running = runReconciler(() => reconciler, { store, clock, log }, stop.signal);
  onTestFinished(() => (stop.abort(), running));
  for (const id of ['bad', 'good']) await store.update((tx) => tx.create('node', create(NodeSchema, { id })));
  await clock.advance(100_000);
  return { clock, seen };
}

it.each([
  ['object', new TypeError('a bug'), 7, 7, ['good']],
  ['object', new SwarmError(Code.INVALID_ARGUMENT, 'too large'), 7, 2, ['good']],
  ['pass', new SwarmError(Code.FAILED_PRECONDITION, 'refused'), 7, 2, []],
  ['pass', new SwarmError(Code.RESOURCE_EXHAUSTED, 'the log is busy'), 7, 0, []],
  ['filter', new TypeError('a bug'), 1, 1, ['bad', 'good']],
] as const)("backs off and recovers when a feature's %s throws %s", async (where, error, throws, reports, done) => {
  const { clock, seen } = await failingLoop(where, error);
  expect(seen).toEqual({ error, throws, reports, done: new Set(done) });
  seen.error = undefined;
  await clock.advance(60_000);
  expect(seen.done).toEqual(new Set(['bad', 'good']));
});

it.each([
  { readsAll: true, readingMs: 10, passes: 6 },
  { readsAll: true, readingMs: 0, passes: 101 },
  { readsAll: false, readingMs: 10, passes: 101 },
])('100 changes in a second cause $passes passes of $readingMs ms, if readsAll is $readsAll', async (given) => {
  const [simulated, stop] = [new SimClock(), new AbortController()];
  const store = new MemoryStore({}, { clock: simulated });
  const seen = { passes: 0, nodes: 0 };
  const clock = {
    nowMs: () => simulated.nowMs(),
    monotonicMs: () => simulated.monotonicMs() + seen.passes * given.readingMs,
    setTimer: simulated.setTimer.bind(simulated),
  };
  const act = async (): Promise<undefined> => {
    seen.passes++;
    seen.nodes = store.view((tx) => tx.find('node', by.all())).length;
    return undefined;
  };
  const reconciler = { tables: ['node'] as const, readsAll: given.readsAll, observe: () => undefined, act };
  const running = runReconciler(() => reconciler, { store, clock, log: SILENT_LOGGER }, stop.signal);
  for (let at = 0; at < 100; at++) {
    await store.update((tx) => tx.create('node', create(NodeSchema, { id: `node${at}` })));
    await simulated.advance(10);
  }
  await simulated.advance(1_000);
  expect(seen).toEqual({ passes: given.passes, nodes: 100 });
  stop.abort(new Error('over'));
  await running;
});
