import { expect, it } from 'vitest';

import { autoscale } from '../../../examples/autoscaler.js';
import type { TaskSample } from '../../../src/agent/exec/index.js';
import { create, DeclaredStackSchema, NAMESPACE_LABEL, ServiceSpecSchema } from '../../../src/api/index.js';
import { MINUTE_MS, NEVER } from '../../../src/base/index.js';
import type { Client, ServiceSpec } from '../../../src/client/index.js';
import { fromPlain } from '../../../src/client/objects/from-plain.js';
import { Connection } from '../../../src/features/connection.js';
import { planDeployment } from '../../../src/features/deployments/client/index.js';
import { orderOf } from '../../../src/features/deployments/client/submit.js';
import type { SimExecutor } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET, PRESENT } from '../../../src/sim/machine.js';
import { by, SimCluster, simulatedClient } from '../../../src/simulation.js';
import { addManagers } from './swarm.js';

const LABELS = { 'autoscaler.replicas': '2-10', 'autoscaler.cpu': '50' };

/** Each task should use 0.1 processors. */
const WEB: ServiceSpec = {
  name: 'web',
  labels: LABELS,
  task: { container: { image: 'web' }, resources: { reservations: { nanoCpus: 2e8 } } },
  replicated: { replicas: 2 },
};

/** A swarm with the autoscaler, whose running tasks share a load. */
class World {
  readonly cluster = new SimCluster({
    seed: 1,
    script: ({ spec }) =>
      spec?.runtime.case === 'container' && spec.runtime.value.image === 'slow' ? { startMs: 2 * MINUTE_MS } : {},
  });
  readonly swarm: Client = simulatedClient(this.cluster);
  readonly lines: string[] = [];
  /** Each change that the autoscaler has made, with its time. */
  readonly changes: { readonly text: string; readonly atMs: number }[] = [];
  /** In processors. */
  load = 0.2;
  /** How many of the tasks have no reading. */
  unmeasured = 0;

  static async start(managers = 1): Promise<World> {
    const world = new World();
    const { cluster } = world;
    cluster.program = (options, deps) => {
      deps.executor.usage = world.#meter(() => (deps.executor as SimExecutor).running());
      return PRESENT(options, deps);
    };
    await addManagers(cluster, managers);
    void autoscale(world.swarm, (line) => world.#hear(line));
    return world;
  }

  get replicas(): number {
    const mode = this.cluster.view((tx) => tx.find('service', by.namePrefix('web'))[0]?.spec?.mode);
    return mode?.case === 'replicated' ? Number(mode.value.replicas) : 0;
  }

  get texts(): string[] {
    return this.changes.map(({ text }) => text);
  }

  async create(spec: ServiceSpec = WEB): Promise<void> {
    await this.cluster.wait(this.swarm.services.create(spec));
  }

  async set(change: Partial<ServiceSpec>): Promise<void> {
    await this.cluster.wait(this.swarm.services.update('web', (spec) => ({ ...spec, ...change })));
  }

  pass(minutes: number): Promise<void> {
    return this.cluster.step(minutes * MINUTE_MS);
  }

  #hear(line: string): void {
    this.lines.push(line);
    const [text] = /\d+ -> \d+/.exec(line) ?? [];
    if (text !== undefined) this.changes.push({ text, atMs: this.cluster.clock.monotonicMs() });
  }

  #meter(running: () => readonly string[]) {
    const { clock, machines } = this.cluster;
    let tasks = new Map<string, TaskSample>();
    let lastMs = clock.monotonicMs();
    return async () => {
      const all = [...machines.values()].flatMap(({ executor }) => executor.running());
      const shareMs = (this.load / all.length) * (clock.monotonicMs() - lastMs);
      lastMs = clock.monotonicMs();
      tasks = new Map(running().map((id) => [id, { cpuMs: (tasks.get(id)?.cpuMs ?? 0) + shareMs, memoryBytes: 0 }]));
      return { tasks: new Map([...tasks].slice(this.unmeasured)) };
    };
  }
}

it('at most doubles after 30 s and halves after five minutes, within its range', async () => {
  const world = await World.start();
  const { cluster, changes } = world;
  await world.create();
  world.load = 0.215;
  await world.pass(2);
  world.load = 5;
  await world.pass(0.3);
  world.load = 0.2;
  await world.pass(1);
  expect(changes).toEqual([]);

  const roseMs = cluster.clock.monotonicMs();
  world.load = 5;
  await world.pass(5);
  const fellMs = cluster.clock.monotonicMs();
  world.load = 0.05;
  await world.pass(17);
  expect(world.texts).toEqual(['2 -> 4', '4 -> 8', '8 -> 10', '10 -> 5', '5 -> 3', '3 -> 2']);
  const [first = 0, second = 0, , fourth = 0, fifth = 0] = changes.map(({ atMs }) => atMs);
  expect(first - roseMs).toBeGreaterThanOrEqual(30_000);
  expect(second - first).toBeGreaterThanOrEqual(90_000);
  expect(fourth - fellMs).toBeGreaterThanOrEqual(5 * MINUTE_MS);
  expect(fifth - fourth).toBeGreaterThanOrEqual(5 * MINUTE_MS);
});

it('goes on under a new leader', async () => {
  const world = await World.start(3);
  await world.create();
  world.load = 0.38;
  await world.pass(1.2);
  world.cluster.crash(world.cluster.leader!, 'machine');
  await world.cluster.until(() => world.changes.length > 0, 3 * MINUTE_MS, 'the change');
  expect(world.texts).toEqual(['2 -> 4']);
});

it('returns to its number after a deployment that has set another, and does not overtake that', async () => {
  const world = await World.start();
  const { cluster, swarm } = world;
  const connection = new Connection(
    cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET),
    cluster.clock,
    NEVER,
  );
  const deploy = async (id: string, ...specs: readonly ServiceSpec[]) => {
    const items = specs.map((spec) => {
      const value = fromPlain(
        ServiceSpecSchema,
        { ...spec, labels: { ...spec.labels, [NAMESPACE_LABEL]: 'shop' } },
        'spec',
      );
      return { object: { case: 'service' as const, value } };
    });
    const wanted = { stack: 'shop', declared: create(DeclaredStackSchema, { items }), claims: {} };
    await (await planDeployment(connection, wanted, cluster.random)).deploy(orderOf(id, 'ann'), false);
    return swarm.follow('shop');
  };
  await cluster.wait(deploy('one', WEB));
  world.load = 0.68;
  await world.pass(5);
  expect(world.texts).toEqual(['2 -> 4', '4 -> 7']);

  const slow = { ...WEB, name: 'other', labels: {}, task: { container: { image: 'slow' } } };
  expect(await cluster.wait(deploy('two', { ...WEB, replicated: { replicas: 3 } }, slow), 5 * MINUTE_MS)).toMatchObject(
    { state: 'succeeded' },
  );
  expect(world.lines).toContain('web: rests until the deployment of its stack has ended');
  await world.pass(0.5);
  expect(world.texts.slice(2)).toEqual(['3 -> 7']);
});

it('rests at 0, during an update, and while tasks find no node', async () => {
  const world = await World.start();
  world.load = 5;
  await world.create({ ...WEB, replicated: { replicas: 0 } });
  await world.pass(2);
  await world.set({ replicated: { replicas: 3 }, task: { ...WEB.task, placement: { maxReplicas: 2 } } });
  await world.pass(3);
  expect(world.lines.at(-1)).toBe('web: stays at 3: tasks find no node');
  await world.set({ task: { ...WEB.task, container: { image: 'slow' } } });
  await world.pass(5);
  expect(world.lines.at(-1)).toBe('web: rests until its update has ended');
  expect(world.changes).toEqual([]);
});

it('takes a task without a reading for idle or busy, whichever argues against a change', async () => {
  const world = await World.start();
  await world.create({ ...WEB, replicated: { replicas: 4 } });
  Object.assign(world, { unmeasured: 1, load: 0.56 });
  await world.pass(3);
  world.load = 0.24;
  await world.pass(6);
  Object.assign(world, { unmeasured: 2, load: 5 });
  await world.pass(2);
  expect(world.lines.at(-1)).toBe('web: stays at 4: half of its tasks or more are new, or have no reading');
  expect(world.changes).toEqual([]);
});

it('stays in range under random load, and changes seldom', async () => {
  const world = await World.start();
  await world.create({ ...WEB, replicated: { replicas: 12 } });
  await world.pass(1);
  for (let step = 0; step < 40; step++) {
    expect(world.replicas).toBeGreaterThanOrEqual(2);
    expect(world.replicas).toBeLessThanOrEqual(10);
    world.load = 1.5 * world.cluster.random.float() ** 3;
    await world.pass(1.5);
  }
  expect(world.changes.length).toBeGreaterThan(2);
  // It can shrink once in five minutes, and needs at most three steps back up.
  expect(world.changes.length).toBeLessThanOrEqual(48);
});

it('says once what is wrong with a service, and leaves it alone', async () => {
  const world = await World.start();
  const wrong: Record<string, [Partial<ServiceSpec>, string]> = {
    zero: [{ labels: { ...LABELS, 'autoscaler.replicas': '0-4' } }, 'autoscaler.replicas must be a range'],
    reversed: [{ labels: { ...LABELS, 'autoscaler.replicas': '5-4' } }, 'autoscaler.replicas must be a range'],
    percent: [{ labels: { ...LABELS, 'autoscaler.cpu': '70%' } }, 'autoscaler.cpu must be a percentage'],
    unreserved: [{ task: { container: { image: 'web' } } }, 'give it a reservation or a limit'],
  };
  for (const [name, [change]] of Object.entries(wrong)) await world.create({ ...WEB, name, ...change });
  await world.create({ name: 'global', labels: LABELS, task: WEB.task, global: {} });
  await world.pass(2);
  const texts = [
    ...Object.entries(wrong).map(([name, [, text]]) => `${name}: is not scaled: ${text}`),
    'global: is not scaled: only a replicated',
  ];
  expect(world.lines).toHaveLength(texts.length);
  expect(world.lines).toEqual(expect.arrayContaining(texts.map((text) => expect.stringContaining(text))));
});
