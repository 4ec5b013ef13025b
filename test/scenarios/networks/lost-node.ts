import { isDown, NodeRole, NodeStatus_State, type Node } from '../../../src/api/index.js';
import { MINUTE_MS } from '../../../src/base/index.js';
import { by } from '../../../src/store/index.js';
import type { Faults } from './faults.js';
import type { Host } from './host.js';
import { leftovers } from './leftovers.js';
import type { Operator } from './operator.js';
import { serviceOf, unreached, watchRequests } from './requests.js';
import type { World } from './world.js';

/** The service that can run only on the lost node. */
const PINNED = 'cache';
const CHANGES = 4;

/** Time for the managers to notice that a node is down, and for the other nodes to act on what they decide. */
const NOTICED_MS_MAX = 60_000;
const IGNORED_MS_MAX = 25_000;
const KEYS_MS_MAX = 10 * MINUTE_MS;

export interface LostNodeDeps {
  readonly world: World;
  readonly operator: Operator;
  readonly faults: Faults;
  /** Waits until the right tasks run on the hosts in service, and exactly these are reached from there. */
  readonly settle: () => Promise<void>;
}

/**
 * A node loses its swarmd, as a locked manager does, while its network process keeps announcing its tasks. Then it
 * returns or is removed. Or it is removed while it works.
 */
export class LostNode {
  constructor(
    private readonly host: Host,
    private readonly deps: LostNodeDeps,
  ) {}

  async run(): Promise<void> {
    const { world, faults, settle } = this.deps;
    if (world.chance(0.25)) return this.#removeWhileItWorks();
    await this.#loseSwarmd();
    await faults.cause(faults.meanwhile, CHANGES);
    await settle();
    await world.meet('nothing is left of ended tasks', world.nowMs + NOTICED_MS_MAX, () =>
      world.hosts.flatMap((host) => leftovers(world, host)),
    );
    if (world.chance(0.5)) await this.#return();
    else await this.#removeUnnoticed();
  }

  async #loseSwarmd(): Promise<void> {
    const { world, operator, settle } = this.deps;
    const { host } = this;
    const pinnedId = await world.cluster.wait(operator.createPinned(PINNED, host.machine.nodeId));
    await settle();
    const pinned = world.running.filter((container) => serviceOf(container) === PINNED);
    const stopWatching = watchRequests(world);
    if (world.chance(0.5)) host.killSwarmd();
    else await world.cluster.wait(host.stopSwarmd());
    await world.meet('the node is down', world.nowMs + NOTICED_MS_MAX, () => (this.#isDown() ? [] : ['it is not']));
    await world.step(10_000);
    stopWatching();
    world.lose(host);
    await world.meet('only a task without a replacement still serves', world.nowMs + NOTICED_MS_MAX, () =>
      unreached(world, [...world.running, ...pinned], world.running),
    );
    await world.cluster.wait(operator.removeService(pinnedId));
    await settle();
  }

  /** Its ended tasks run for another moment, and must stay out. */
  async #return(): Promise<void> {
    const { world, settle } = this.deps;
    const ended = new Set(this.host.engine.containers.values());
    const stopWatching = watchRequests(world, () => [
      ...world.running,
      ...[...this.host.engine.containers.values()].filter((one) => !ended.has(one)),
    ]);
    this.host.startSwarmd();
    await world.step(10_000);
    stopWatching();
    world.regain(this.host);
    await settle();
  }

  async #removeWhileItWorks(): Promise<void> {
    const { world, settle } = this.deps;
    await this.#demote();
    await settle();
    const containers = [...this.host.engine.containers.values()];
    for (const container of containers) container.isInService = false;
    world.lose(this.host);
    const stopWatching = watchRequests(world, () => [...world.running, ...containers]);
    await world.cluster.wait(this.deps.operator.removeNode(this.host.machine.nodeId));
    await this.#untilOut();
    await settle();
    stopWatching();
  }

  async #removeUnnoticed(): Promise<void> {
    const { world, operator, settle } = this.deps;
    const { host } = this;
    await this.#demote();
    await world.cluster.wait(operator.removeNode(host.machine.nodeId));
    const removedMs = world.nowMs;
    await world.meet('a removed node is ignored and named', removedMs + IGNORED_MS_MAX, () => [
      ...world.hosts.filter((other) => sendsTo(other, host)).map(({ kernel }) => `${kernel.host} has a route to it`),
      ...world.hosts
        .filter(({ problems }) => !problems.some(({ reason }) => reason.includes(host.machine.name)))
        .map(({ kernel }) => `${kernel.host} does not report it`),
    ]);
    await this.#outliveKeys(removedMs + KEYS_MS_MAX);
    await settle();
    host.startSwarmd();
    await this.#untilOut();
  }

  /** Meanwhile another node may be without its swarmd, for a moment or throughout. */
  async #outliveKeys(endMs: number): Promise<void> {
    const { world } = this.deps;
    const stopWatching = watchRequests(world);
    const absent = world.pick(world.hosts.filter(({ machine }) => machine.life?.node.view().role === 'swarm-worker'));
    const absenceMs = world.pick([0, 30_000, KEYS_MS_MAX]) ?? 0;
    await world.step(world.random.float() * MINUTE_MS);
    if (absenceMs > 0) absent?.killSwarmd();
    const back = world.cluster.clock.setTimer(absenceMs, () => absent?.startSwarmd());
    const stolen = new Set(keysOf(this.host));
    await world.meet('the keys of a removed node no longer work', endMs, () =>
      world.hosts
        .filter((other) => other !== absent && keysOf(other).some((key) => stolen.has(key)))
        .map(({ kernel }) => `${kernel.host} takes one`),
    );
    await world.step(20_000);
    if (absent !== undefined && keysOf(absent).some((key) => stolen.has(key)))
      throw new Error(`${absent.kernel.host} has no swarmd, and still takes a key of the removed node`);
    stopWatching();
    back.cancel();
    absent?.startSwarmd();
  }

  async #untilOut(): Promise<void> {
    const { world } = this.deps;
    const { engine, processes, kernel, machine } = this.host;
    await world.meet('a node that learns of its removal is out', world.nowMs + NOTICED_MS_MAX, () => {
      const said = machine.life?.node.view().refusal ?? String(machine.lastEnd?.error);
      return [
        ...(engine.containers.size > 0 ? ['it has containers'] : []),
        ...(processes.isRunning ? ['its network process runs'] : []),
        ...(kernel.places.some(({ kind }) => kind === 'network') ? ['it has networks'] : []),
        ...(said.includes('was removed from its swarm') ? [] : ['it does not say so']),
      ];
    });
    await world.cluster.wait(this.host.stopSwarmd());
    world.forget(this.host);
  }

  async #demote(): Promise<void> {
    const { world, operator } = this.deps;
    if (this.#node()?.role !== NodeRole.MANAGER) return;
    await world.cluster.wait(operator.demote(this.host.machine.nodeId));
    await world.meet('the node is a worker', world.nowMs + NOTICED_MS_MAX, () =>
      this.#node()?.role === NodeRole.WORKER ? [] : ['it is not'],
    );
  }

  #isDown(): boolean {
    const node = this.#node();
    return node !== undefined && isDown(node);
  }

  #node(): Node | undefined {
    const { cluster } = this.deps.world;
    return cluster.leader && cluster.view((tx) => tx.get('node', this.host.machine.nodeId));
  }
}

/** Whether all nodes are ready, except the lost ones. Needs a running manager. */
export function areNodesReady({ cluster, lost }: World): boolean {
  return cluster
    .view((tx) => tx.find('node', by.all()))
    .every(
      ({ id, status }) => status?.state === NodeStatus_State.READY || lost.some((one) => one.machine.nodeId === id),
    );
}

function sendsTo({ kernel }: Host, other: Host): boolean {
  return kernel.places.some((place) =>
    kernel.entries(place, 'forward').some(({ item }) => item.host === other.kernel.host),
  );
}

function keysOf({ processes }: Host): readonly string[] {
  return processes.saved?.spec.keys.map(({ key }) => key) ?? [];
}
