import { describe, expect, it } from 'vitest';

import { MINUTE_MS, NEVER, randomInt } from '../../../src/base/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { PeerWorld } from './peer-world.js';

/** SIM_SEEDS sets the number of seeds, and SIM_SEED the first. */
const FIRST_SEED = Number(process.env['SIM_SEED'] ?? 1);
const SEEDS = Array.from({ length: Number(process.env['SIM_SEEDS'] ?? 12) }, (_, at) => FIRST_SEED + at);

const FAULTS_PER_ROUND = 10;

async function untilWhole(world: PeerWorld): Promise<void> {
  world.cluster.network.heal();
  world.startAll();
  const isWhole = (): boolean => {
    // A crash that was planned for a disk operation may come late.
    world.startAll();
    return world.faults.length > 0 || world.isWhole();
  };
  await world.cluster.until(isWhole, 5 * MINUTE_MS, 'one swarm of all').catch(async (error: unknown) => {
    throw new Error(await world.describe(), { cause: error });
  });
  expect([world.faults, world.startedIn.size]).toEqual([[], 1]);
}

/** Lets each program that has its node write, and adds the names of the writes that were acknowledged. */
function write(world: PeerWorld, acknowledged: string[]): void {
  for (const machine of world.machines) {
    const process = world.processOn(machine);
    if (process?.hasStarted !== true || process.local.store() === undefined) continue;
    const name = `c${world.cluster.random.uint32()}`;
    const spec = { annotations: { name }, data: Uint8Array.of(1) };
    const writing = process.local.manager().control.createConfig({ spec }, { signal: NEVER, timeoutMs: 5_000 });
    writing.then(() => acknowledged.push(name)).catch(() => undefined);
  }
}

/** Lets each of these machines run as the only peer, and ends them. */
async function runAlone(world: PeerWorld, machines: readonly SimMachine[]): Promise<void> {
  world.areAlone = true;
  for (const machine of machines) world.start(machine);
  await world.cluster.until(() => world.startedIn.size === machines.length, MINUTE_MS, 'a swarm on each');
  for (const machine of machines) world.cluster.crash(machine, 'process');
  world.startedIn.clear();
  world.areAlone = false;
}

/** Random starts, crashes and partitions, mostly in quick succession. At most one directory is lost. */
async function disturb(world: PeerWorld, acknowledged: string[]): Promise<void> {
  const { cluster, machines } = world;
  const { random, network } = cluster;
  const wipeAt = randomInt(random, FAULTS_PER_ROUND + 3);
  for (let at = 0; at < FAULTS_PER_ROUND; at++) {
    const machine = machines[randomInt(random, machines.length)] as SimMachine;
    const others = machines.filter((other) => other !== machine).map(({ host }) => host);
    const crash = random.float() < 0.5 ? 'process' : 'machine';
    const faults = [
      () => world.startAll(),
      () => world.startAll(),
      () => network.heal(),
      () => network.heal(),
      () => network.partition([machine.host], others),
      () => network.slowDown(machine.host, 200),
      () => machine.life && cluster.crash(machine, crash),
      () => machine.life && cluster.crashAtDiskOperation(machine, randomInt(random, 80), crash, { kind: 'lost' }),
    ];
    if (at === wipeAt) world.wipe(machine);
    else faults[randomInt(random, faults.length)]?.();
    for (const one of machines) if (one.life === undefined && random.float() < 0.6) world.start(one);
    await cluster.step(random.float() * (random.float() < 0.8 ? 250 : 8_000));
    write(world, acknowledged);
  }
}

async function expectKept(world: PeerWorld, acknowledged: readonly string[]): Promise<void> {
  const written = [...acknowledged];
  await world.cluster.step(5_000);
  const stores = world.machines.flatMap((machine) => world.processOn(machine)?.local.store() ?? []);
  for (const store of stores) {
    const names = store.view((tx) => tx.find('config', by.all())).map(({ spec }) => spec?.annotations?.name);
    expect(names).toEqual(expect.arrayContaining(written));
  }
}

/** A whole swarm of three that has acknowledged writes. */
async function startWritten() {
  const world = new PeerWorld(1, 3);
  const acknowledged: string[] = [];
  const writeMore = async (): Promise<void> => {
    const before = acknowledged.length;
    await world.cluster.step(10_000);
    write(world, acknowledged);
    await world.cluster.until(() => acknowledged.length > before, MINUTE_MS, 'a write');
  };
  await untilWhole(world);
  await writeMore();
  return { world, acknowledged, writeMore, machines: world.machines as [SimMachine, SimMachine, SimMachine] };
}

it('joins a single peer only once that has the longer list, because it would forget the others', async () => {
  const world = new PeerWorld(1, 3);
  const [first, ...others] = world.machines as [SimMachine, ...SimMachine[]];
  world.areAlone = true;
  world.start(first);
  await world.cluster.until(() => world.startedIn.size === 1, MINUTE_MS, 'a swarm of one');
  world.areAlone = false;
  world.startAll();
  await world.cluster.step(MINUTE_MS);
  expect(others.map((machine) => world.processOn(machine)?.hasStarted)).toEqual([false, false]);
  world.cluster.crash(first, 'process');
  await untilWhole(world);
});

describe('forceNewCluster', () => {
  it('continues from the last directory, and erases nothing when it stays in the options of all', async () => {
    const { world, acknowledged, writeMore, machines } = await startWritten();
    const [a, b, c] = machines;
    for (const machine of machines) world.forced.add(machine);
    world.wipe(a);
    world.wipe(c);
    world.cluster.crash(b, 'process');
    await untilWhole(world);
    world.cluster.crash(b, 'process');
    await writeMore();
    await untilWhole(world);
    await expectKept(world, acknowledged);
  });

  it('is refused while silent peers may have later changes', async () => {
    const { world, acknowledged, writeMore, machines } = await startWritten();
    const [a, b, c] = machines;
    world.cluster.crash(a, 'process');
    world.cluster.network.partition([a.host], [b.host, c.host]);
    await writeMore();
    world.forced.add(a);
    world.start(a);
    await world.cluster.step(MINUTE_MS);
    expect(world.faults.splice(0)).toEqual([expect.stringMatching(/forceNewCluster: .* may have later changes/)]);
    await untilWhole(world);
    await expectKept(world, acknowledged);
  });

  it('creates no swarm', async () => {
    const world = new PeerWorld(1, 3);
    for (const machine of world.machines) world.forced.add(machine);
    world.startAll();
    await world.cluster.step(MINUTE_MS);
    expect(world.faults).toEqual([expect.stringContaining('forceNewCluster: no peer holds a node')]);
  });
});

describe('identical processes', () => {
  it.each(SEEDS)('form one swarm through faults, and keep what was written: seed %i', async (seed) => {
    const world = new PeerWorld(seed, seed % 4 === 0 ? 5 : 3);
    const acknowledged: string[] = [];
    // The first round disturbs the forming, and the second the whole swarm, in which `forceNewCluster` may be left on.
    for (let round = 0; round < 2; round++) {
      await disturb(world, acknowledged);
      await untilWhole(world);
      if (seed % 3 === 0) for (const machine of world.machines) world.forced.add(machine);
    }
    await expectKept(world, acknowledged);
  });

  it('create no second swarm when a majority has lost its directories, and the last one is cut off', async () => {
    const world = new PeerWorld(1, 3);
    await untilWhole(world);
    const [a, b, c] = world.machines as [SimMachine, SimMachine, SimMachine];
    world.cluster.network.partition([a.host, b.host], [c.host]);
    world.wipe(a);
    world.wipe(b);
    world.startAll();
    await world.cluster.step(MINUTE_MS);
    world.cluster.network.heal();
    await world.cluster.step(MINUTE_MS);
    expect([world.faults, world.machines.map((machine) => world.processOn(machine)?.hasStarted)]).toEqual([
      [],
      [false, false, true],
    ]);
  });

  it('give no program a node if each has run alone before, also while they are cut off', async () => {
    const world = new PeerWorld(1, 3);
    const [a, b, c] = world.machines as [SimMachine, SimMachine, SimMachine];
    await runAlone(world, world.machines);
    world.cluster.network.partition([a.host, b.host], [c.host]);
    world.startAll();
    await world.cluster.step(MINUTE_MS);
    expect(world.startedIn.size).toBe(0);
    expect(world.faults).toContainEqual(expect.stringContaining('it holds another swarm than that of'));
  });

  it('join the one that has run alone before', async () => {
    const world = new PeerWorld(1, 3);
    await runAlone(world, world.machines.slice(-1));
    await untilWhole(world);
  });

  it.each([0, 1])('begin again if peer %i loses its directory while the swarm has two managers', async (lost) => {
    const world = new PeerWorld(1, 3);
    const [a, b, c] = world.machines as [SimMachine, SimMachine, SimMachine];
    world.startAll();
    await world.cluster.until(() => world.processOn(a)?.clusterId !== '', MINUTE_MS, 'the creation');
    world.cluster.crash(c, 'process');
    await world.cluster.step(MINUTE_MS);
    expect([world.processOn(b)?.local.status().state, world.startedIn.size]).toEqual(['active', 0]);
    world.wipe(world.machines[lost] as SimMachine);
    await untilWhole(world);
  });
});
