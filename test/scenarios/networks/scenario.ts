import { taskName, TaskState, taskState, UpdateStatus_UpdateState } from '../../../src/api/index.js';
import { errorText } from '../../../src/base/index.js';
import { placeKey, planOf } from '../../../src/overlay/index.js';
import { CHECK_PERIOD_MS, checkPeriods } from '../../../src/overlay/check-periods.js';
import { by } from '../../../src/store/index.js';
import type { SeedOptions } from '../harness/seed-run.test-helper.js';
import { Faults } from './faults.js';
import type { Host } from './host.js';
import { leftovers } from './leftovers.js';
import { areNodesReady, LostNode } from './lost-node.js';
import { nameOf, Operator } from './operator.js';
import { changedAddresses, serviceOf, unreached, watchRequests } from './requests.js';
import { World } from './world.js';

const HARMLESS_EVENTS = 6;
const FAULTS = 12;

/** Time for the managers and agents to run the right tasks, after the last fault. */
const TASKS_MS_MAX = 120_000;
/** Time for the networks after that. A command may hang for 10 s of it. */
const REACHED_MS_MAX = 15_000;
/** Time for all nodes to avoid a container that has ended. */
const AVOIDED_MS_MAX = 2_000;
/** A new swarmd keeps what it finds for 30 s. */
const TIDY_MS_MAX = 45_000;

/** An idle node sends 10 datagrams a second, and now and then exchanges its state. They are counted for this long. */
const IDLE_PER_SECOND_MAX = 13;
const COUNTED_MS = 2_000;

/** Seeds that are multiples of this lose a node. */
const LOST_NODE_EVERY = 4;

/** The name of a network that fails permanently on one node, and of its service. */
const DOOMED = 'doomed';

/**
 * Runs services with networks through restarts and updates, during which no request may fail, through random
 * faults, or through the loss of a node. Soon after the last one, exactly the healthy tasks must be reached, with no problem, an idle gossip and
 * nothing left over.
 * @throws an Error with the seed.
 */
export async function runNetworks({ seed, tailLines }: SeedOptions): Promise<{ readonly trace: readonly string[] }> {
  const world = new World(seed, tailLines !== undefined);
  const { trace } = world.cluster;
  try {
    await new Scenario(world).run(seed % LOST_NODE_EVERY === 0);
  } catch (error) {
    throw new Error(`seed ${seed}: ${errorText(error)}\n${trace.tail(tailLines ?? 1)}`, { cause: error });
  }
  return { trace: trace.lines };
}

class Scenario {
  readonly #operator: Operator;
  readonly #faults: Faults;
  #broken: Host | undefined;

  constructor(private readonly world: World) {
    this.#operator = new Operator(world);
    this.#faults = new Faults(world, this.#operator);
  }

  async run(losesNode: boolean): Promise<void> {
    const { world } = this;
    await this.#begin();
    await this.#settle();
    if (losesNode) await this.#loseNode();
    else if (world.chance(0.35)) await this.#disturb();
    else await this.#harm();
    if (world.chance(0.2)) {
      await world.cluster.wait(this.#operator.removeServices());
      await this.#settle();
    }
    await this.#tidy();
    await this.#leave();
  }

  async #begin(): Promise<void> {
    const [world, operator] = [this.world, this.#operator];
    const role = world.chance(0.2) ? 'manager' : 'worker';
    for (const one of ['manager', role, role] as const) await world.addHost(one);
    if (world.chance(0.2)) await world.addHost('worker');
    const deploy = async (): Promise<void> => {
      const [blue, green] = [await operator.createNetwork('blue'), await operator.createNetwork('green')];
      await operator.createGlobal('client', blue);
      await operator.createService('web', world.chance(0.5) ? [blue] : [blue, green]);
      await operator.createService('db', [green]);
      await operator.createSingle(blue);
    };
    await world.cluster.wait(deploy());
  }

  async #disturb(): Promise<void> {
    const { world } = this;
    const stopWatching = watchRequests(world);
    if (world.chance(0.3)) await world.cluster.wait(this.#operator.rotateKeys());
    await this.#faults.cause(this.#faults.harmless, HARMLESS_EVENTS);
    await this.#settle();
    const tasks = world.cluster.view((tx) => tx.find('task', by.all()));
    const failed = tasks.find((task) => [TaskState.FAILED, TaskState.REJECTED].includes(taskState(task)));
    if (failed !== undefined) throw new Error(`no task fails: ${taskName(failed)}: ${failed.status?.err}`);
    stopWatching();
    if (world.chance(0.3)) await this.#endUnseen();
  }

  async #loseNode(): Promise<void> {
    const { world } = this;
    const host = world.pick(world.hosts.slice(1));
    const deps = { world, operator: this.#operator, faults: this.#faults, settle: () => this.#settle() };
    if (host !== undefined) await new LostNode(host, deps).run();
  }

  async #harm(): Promise<void> {
    if (this.world.chance(0.1)) await this.#breakNetwork();
    await this.#faults.cause(this.#faults.all, FAULTS);
    await this.#settle();
    if (this.#broken !== undefined) await this.#repairNetwork(this.#broken);
    await this.#calmDown();
  }

  async #calmDown(): Promise<void> {
    const { world } = this;
    const sent = (): number => world.processors.traffic.datagrams + world.processors.traffic.connections;
    const endMs = world.nowMs + REACHED_MS_MAX;
    for (;;) {
      const before = sent();
      await world.step(COUNTED_MS);
      const rate = ((sent() - before) * 1_000) / COUNTED_MS / world.hosts.length;
      if (rate <= IDLE_PER_SECOND_MAX) return;
      if (world.nowMs >= endMs) throw new Error(`the gossip is idle: a node sends ${rate} packets a second`);
    }
  }

  /** A container ends while only the network process is there to notice. */
  async #endUnseen(): Promise<void> {
    const { world } = this;
    const container = world.pick(world.running);
    const host = world.hosts.find(({ kernel }) => kernel === container?.sandbox?.kernel);
    if (container === undefined || host === undefined) return;
    host.killSwarmd();
    host.engine.kill(true);
    host.engine.exit(container);
    await world.meet('an ended task is avoided', world.nowMs + AVOIDED_MS_MAX, () => unreached(world, world.running));
    host.boot();
    await this.#settle();
  }

  async #breakNetwork(): Promise<void> {
    const [world, operator] = [this.world, this.#operator];
    await world.cluster.wait(operator.createNetwork(DOOMED).then((id) => operator.createGlobal(DOOMED, id)));
    await world.step(world.chance(0.5) ? 30 : 300);
    const network = operator.networks.find((one) => nameOf(one) === DOOMED);
    this.#broken = world.pick(world.hosts);
    if (this.#broken !== undefined) this.#broken.kernel.brokenNetwork = network && planOf(network).key;
  }

  async #repairNetwork(host: Host): Promise<void> {
    const { world } = this;
    await world.meet('a broken network is reported', world.nowMs + CHECK_PERIOD_MS + REACHED_MS_MAX, () => {
      const readings = world.cluster.leader?.life?.node.readings() ?? [];
      if (
        !host.problems.some(
          ({ reason }) => reason.startsWith(`cannot set up network ${DOOMED}`) || reason.startsWith('cannot remove'),
        )
      )
        return ['not by its node'];
      return readings.some(({ name }) => name === 'swarm_node_network_problems') ? [] : ['not by the leader'];
    });
    [host.kernel.brokenNetwork, this.#broken] = [undefined, undefined];
    await this.#settle();
  }

  async #settle(): Promise<void> {
    const { world } = this;
    await world.meet('the right tasks run', world.nowMs + TASKS_MS_MAX, () => this.#unsettled());
    await world.meet('healthy tasks are reached', this.#endMs(REACHED_MS_MAX), async () => [
      ...this.#unsettled(),
      ...this.#problems(),
      ...changedAddresses(world, this.#judged()),
      ...(await unreached(world, this.#judged())),
    ]);
  }

  async #tidy(): Promise<void> {
    const { world } = this;
    await world.meet('nothing is left over', this.#endMs(TIDY_MS_MAX), () =>
      world.hosts.flatMap((host) => leftovers(world, host)),
    );
    await world.meet('networks fit their links', this.#endMs(REACHED_MS_MAX), () => world.hosts.flatMap(misfits));
    await this.#settle();
  }

  async #leave(): Promise<void> {
    const { world } = this;
    for (const host of world.hosts.toReversed()) {
      const left = host.stopSwarmd('cleared');
      if (world.chance(0.3)) await world.cluster.wait(world.pause(100).then(() => host.processes.kill()));
      await world.cluster.wait(left);
      await world.step(100);
      const [place] = host.kernel.places.filter(({ kind }) => kind !== 'container');
      if (place !== undefined) throw new Error(`${host.machine.name} has left, and still has ${placeKey(place)}`);
    }
    await world.step(5_000);
    if (world.hosts.some(({ processes }) => processes.isRunning))
      throw new Error('a network process outlives the swarm');
  }

  /** Damage is found only when its place is read again. Many places take turns. */
  #endMs(limitMs: number): number {
    return Math.max(this.world.nowMs, this.#faults.damagedMs + this.#readAllMs()) + limitMs;
  }

  #readAllMs(): number {
    const periods = this.world.hosts.flatMap(({ kernel }) => {
      const places = kernel.places.map((place) => ({ place, items: [] }));
      return places.map(checkPeriods(places));
    });
    return Math.max(CHECK_PERIOD_MS, ...periods);
  }

  #isJudged(service: string): boolean {
    return this.#broken === undefined || service !== DOOMED;
  }

  #judged(): World['running'] {
    return this.world.running.filter((container) => this.#isJudged(serviceOf(container)));
  }

  #problems(): readonly string[] {
    return this.world.hosts.flatMap(({ problems, kernel }) =>
      problems
        .filter(({ id }) => id !== `network ${kernel.brokenNetwork}`)
        .map(({ reason }) => `${kernel.host} reports: ${reason}`),
    );
  }

  #unsettled(): readonly string[] {
    const { cluster, hosts } = this.world;
    if (cluster.leader === undefined) return ['nobody leads'];
    const all = cluster.view((tx) => tx.find('task', by.all()));
    if (!areNodesReady(this.world)) return ['a node is not ready'];
    const tasks = all.filter(
      (task) => task.desiredState === TaskState.RUNNING && taskState(task) === TaskState.RUNNING,
    );
    const containers = this.#judged();
    const stray = containers.filter(({ task, isInService }) => !isInService || !tasks.some(({ id }) => id === task.id));
    const services = this.#operator.services.filter(({ id, spec, updateStatus }) => {
      const replicas = spec?.mode.case === 'replicated' ? Number(spec.mode.value.replicas) : hosts.length;
      const own = containers.filter(({ task }) => task.serviceId === id);
      return own.length !== replicas || updateStatus?.state === UpdateStatus_UpdateState.UPDATING;
    });
    return [
      ...stray.map(({ task, state }) => `${taskName(task)} is ${state}, but not in service`),
      ...services
        .map(nameOf)
        .filter((name) => this.#isJudged(name))
        .map((name) => `${name} has not converged`),
    ];
  }
}

/** All networks here have the default MTU. */
function misfits({ kernel }: Host): readonly string[] {
  const excess = Math.max(1_500 - kernel.linkMtu, 0);
  return kernel.places.flatMap((place) =>
    kernel
      .entries(place, 'tunnel')
      .filter(({ item: { mtu } }) => (kernel.entry(place, 'clamp')?.item.mtu ?? mtu) !== mtu - excess)
      .map(({ item }) => `${item.name} on ${kernel.host} does not fit ${kernel.linkMtu} bytes`),
  );
}
