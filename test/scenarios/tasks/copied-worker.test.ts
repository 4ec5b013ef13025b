import { describe, expect, it } from 'vitest';

import { NodeStatus_State, Operator } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET, PRESENT, STATE_DIR, type SimMachine } from '../../../src/sim/machine.js';
import { STOCK } from '../releases/stock-program.js';
import { QuorumWorld } from '../quorum/quorum-world.js';

const MARK = `${STATE_DIR}/worker/copy-of-a-node`;

/** Three managers, and a worker with a task. */
class World extends QuorumWorld {
  worker!: SimMachine;
  nodeId = '';
  before: readonly string[] = [];
  wasDown = false;

  static async start(seed: number, program = PRESENT): Promise<World> {
    const world = await new World(seed).begin(3, 0);
    world.cluster.program = program;
    world.worker = world.cluster.addWorker();
    await world.settle();
    await world.createService(4);
    [world.nodeId, world.before] = [world.worker.nodeId, world.running()];
    expect(world.worker.executor.running()).toHaveLength(1);
    return world;
  }

  /** Starts a second host with the worker's disk. It has the running containers too, as the clone of a live machine. */
  async startCopy(): Promise<SimMachine> {
    const copy = this.cluster.addHost();
    copy.disk = this.worker.disk.copy();
    const database = copy.database.open(
      this.cluster.clock,
      () => true,
      () => false,
    );
    for (const { task, status } of await this.worker.database.load()) {
      const writes = [
        { kind: 'task', task } as const,
        ...(status ? [{ kind: 'status', taskId: task.id, status } as const] : []),
      ];
      await this.cluster.wait(database.commit(writes));
      copy.executor.createContainer(task.id);
      Object.assign(copy.executor.container(task.id) ?? {}, { state: 'running' });
    }
    this.cluster.start(copy);
    return copy;
  }

  async watch(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 250) {
      await this.step(250);
      if (this.cluster.leader !== undefined) this.wasDown ||= this.status()?.state === NodeStatus_State.DOWN;
    }
  }

  status() {
    return this.cluster.leader?.life?.node.store()?.view((tx) => tx.get('node', this.nodeId)?.status);
  }

  async findings(at = this.cluster.manager) {
    const operator = createClient(Operator, this.cluster.network.host(at.host).dialSocket(CONTROL_SOCKET));
    const { findings } = await this.cluster.wait(operator.listFindings({ fresh: true }, { signal: NEVER }));
    return findings.filter(({ code }) => code === 'node-copied');
  }

  expectUndisturbed(): void {
    expect(this.status()).toMatchObject({ state: NodeStatus_State.READY, addr: this.worker.host });
    expect([this.wasDown, this.running()]).toEqual([false, this.before]);
    expect(this.worker.executor.running()).toHaveLength(1);
  }
}

describe("a copy of a worker's machine", () => {
  it.each([1, 2, 3])('is refused and gives up its tasks, and a finding lasts until it is gone (%i)', async (seed) => {
    const world = await World.start(seed);
    const { cluster, worker } = world;
    const copy = await world.startCopy();
    await world.watch(25_000);
    world.expectUndisturbed();
    expect(copy.executor.present()).toEqual([]);
    const advice =
      /is already running at 10.0.0.4.*docker swarm leave.*shut that down permanently, remove .*copy-of-a-node/;
    expect(cluster.errors).toMatchObject([{ fields: { host: copy.name, error: expect.stringMatching(advice) } }]);
    expect(copy.life?.node.view().refusal).toMatch(advice);
    const finding = { severity: 'warning', what: 'node w4 at 10.0.0.4 has a copy: h5 at 10.0.0.5' };
    for (const manager of world.managers) expect(await world.findings(manager)).toMatchObject([finding]);

    const [leader] = world.leaderAndOthers();
    cluster.crash(leader, 'process');
    cluster.start(leader);
    await world.watch(30_000);
    expect(await world.findings()).toMatchObject([finding]);

    cluster.crash(copy, 'machine');
    await world.watch(31_000);
    expect(await world.findings()).toEqual([]);
    world.expectUndisturbed();
    expect(worker.life?.node.view().refusal).toBeUndefined();
  });

  it('stays refused after both have lost their power, and takes over only when the user removes its mark', async () => {
    const world = await World.start(4);
    const { cluster, worker } = world;
    const copy = await world.startCopy();
    await world.watch(25_000);
    for (const machine of [worker, copy]) cluster.crash(machine, 'machine');
    cluster.start(copy);
    await world.watch(60_000);
    expect(world.status()).toMatchObject({ state: NodeStatus_State.DOWN, addr: worker.host });
    expect(await world.findings()).toHaveLength(1);

    await cluster.stop(copy);
    await cluster.wait(copy.disk.remove(MARK));
    await cluster.wait(cluster.start(copy).node.ready);
    expect(world.status()).toMatchObject({ state: NodeStatus_State.READY, addr: copy.host });
    expect(await world.findings()).toEqual([]);
  });

  it.each([5, 6, 7])('leaves one machine as the node if three start at the same moment (%i)', async (seed) => {
    const world = await World.start(seed);
    world.cluster.crash(world.worker, 'machine');
    await world.watch(20_000);
    const machines = [await world.startCopy(), await world.startCopy(), world.worker];
    world.cluster.start(world.worker);
    await world.watch(40_000);
    const accepted = machines.filter(({ life }) => life?.node.view().refusal === undefined);
    expect(accepted.map(({ host }) => host)).toEqual([world.status()?.addr]);
    expect(await world.findings()).toMatchObject([{ what: expect.stringContaining('has copies') }]);
  });

  it('of stock Docker is refused too, also while the node restarts', async () => {
    const world = await World.start(8, STOCK);
    await world.startCopy();
    await world.watch(25_000);
    await world.cluster.stop(world.worker);
    await world.watch(9_000);
    world.cluster.start(world.worker);
    await world.watch(30_000);
    world.expectUndisturbed();
    expect(await world.findings()).toMatchObject([
      { severity: 'critical', why: expect.stringContaining('runs stock Docker') },
    ]);
  });
});

describe.each([
  ['swarmd', PRESENT],
  ['stock Docker', STOCK],
])('a worker of %s is no copy', (_name, program) => {
  /** The managers keep the connection from the old address, and hear no more from it. */
  function moveSilently({ cluster, worker, managers }: World, host: string): void {
    cluster.network.partition(
      [worker.host],
      managers.map((manager) => manager.host),
    );
    cluster.crash(worker, 'process', { kind: 'kept' });
    worker.host = host;
    cluster.start(worker);
  }

  it.each<[string, (world: World) => Promise<void> | void]>([
    [
      'it restarts at another address',
      async ({ cluster, worker }) => {
        await cluster.stop(worker);
        worker.host = '10.0.1.1';
        await cluster.wait(cluster.start(worker).node.ready, 1_000);
      },
    ],
    [
      'its address changes again and again while its session is half open',
      async (world) => {
        for (let at = 1; at <= 8; at++) {
          moveSilently(world, `10.0.1.${at}`);
          await world.watch(at * 2_750);
        }
      },
    ],
    [
      'it has to find another manager',
      async (world) => {
        for (const manager of world.managers) {
          world.cluster.network.partition([world.worker.host], [manager.host]);
          await world.watch(12_000);
          world.cluster.network.heal();
          await world.watch(5_000);
        }
      },
    ],
    [
      'its address changes together with the leader',
      (world) => {
        const [leader] = world.leaderAndOthers();
        moveSilently(world, '10.0.1.1');
        world.cluster.crash(leader, 'process');
        world.cluster.start(leader);
      },
    ],
  ])('if %s', async (_story, happen) => {
    const world = await World.start(9, program);
    await happen(world);
    await world.watch(30_000);
    world.expectUndisturbed();
    expect(await world.findings()).toEqual([]);
  });

  it('if it reboots, and it is back at once', async () => {
    const world = await World.start(10, program);
    world.cluster.crash(world.worker, 'machine');
    await world.cluster.wait(world.cluster.start(world.worker).node.ready, 1_000);
    await world.watch(30_000);
    expect([world.wasDown, await world.findings()]).toEqual([false, []]);
  });
});
