import { errorText, isSwarmError } from '../../../src/base/index.js';
import { ENCRYPTION, FENCE, HOST } from '../../../src/overlay/index.js';
import { SOCKETS } from '../../../src/sim/kernel.js';
import type { Host } from './host.js';
import type { Operator } from './operator.js';
import type { World } from './world.js';

/** Long enough for the managers and the gossip to declare a node dead. */
const AWAY_MS_MAX = 35_000;
/** Maximum number of other threads on the processors of the network processes. */
const LOAD_MAX = 5_000;

/** By name. Each one resolves when it is over. */
type Events = Readonly<Record<string, (host: Host) => Promise<void> | void>>;

type Change =
  | 'roll'
  | 'scale'
  | 'rotateKeys'
  | 'redefine'
  | 'addOrRemoveService'
  | 'recreateService'
  | 'passPort'
  | 'replaceNetwork';

/** What happens to the cluster. Events overlap. */
export class Faults {
  /** The last time that something was removed or changed of which no process is told. */
  damagedMs = -Infinity;
  readonly #pending = new Set<Promise<void>>();

  /** No request may fail because of these. */
  readonly harmless: Events = {
    'swarmd restarts': (host) => this.#restart(host),
    'swarmd is killed': (host) =>
      this.#forAWhile(
        () => host.killSwarmd(),
        () => host.startSwarmd(),
      ),
    'the network process hands over': (host) => host.processes.handOver(),
    'the node is upgraded': (host) => this.#restart(host).then(() => host.processes.handOver()),
    'a service is updated': () => this.#operate('roll'),
    'a service is scaled': () => this.#operate('scale'),
  };

  readonly all: Events = {
    ...this.harmless,
    'the network process is killed': (host) => host.processes.kill(),
    'the engine restarts': (host) =>
      this.#forAWhile(
        () => host.engine.kill(false),
        () => host.startEngine(),
      ),
    'the engine restarts with live-restore': (host) =>
      this.#forAWhile(
        () => host.engine.kill(true),
        () => host.startEngine(),
      ),
    'a container ends': ({ engine }) => {
      const container = this.world.pick([...engine.containers.values()].filter(({ sandbox }) => sandbox?.isRunning));
      if (container !== undefined) engine.exit(container);
    },
    'the power is cut': (host) =>
      this.#forAWhile(
        () => host.cutPower(),
        () => host.boot(),
      ),
    'the node is cut off': (host) =>
      this.#forAWhile(
        () => this.#cutOff(host),
        () => this.world.cluster.network.heal(),
      ),
    'commands fail': ({ kernel }) =>
      this.#forAWhile(
        () => (kernel.failureRate = this.world.random.float()),
        () => (kernel.failureRate = 0),
      ),
    'commands hang': ({ kernel }) =>
      this.#forAWhile(
        () => (kernel.hangRate = 0.3),
        () => (kernel.hangRate = 0),
      ),
    'the processors are overloaded': () =>
      this.#forAWhile(
        () => (this.world.processors.load = LOAD_MAX * this.world.random.float()),
        () => (this.world.processors.load = 0),
      ),
    'the firewall is flushed': ({ kernel }) => kernel.flush(HOST, FENCE, ENCRYPTION),
    'devices or rules are removed': (host) => this.#damage(host),
    'the MTU of the link changes': ({ kernel }) => {
      this.damagedMs = this.world.nowMs;
      kernel.linkMtu = this.world.pick([1_280, 1_420, 1_500, 9_000]) ?? kernel.linkMtu;
    },
    'the keys rotate': () => this.#operate('rotateKeys'),
    'a service is redefined': () => this.#operate('redefine'),
    'a service comes or goes': () => this.#operate('addOrRemoveService'),
    'a network is replaced': () => this.#operate('replaceNetwork'),
  };

  /** What goes on while a node is lost. */
  readonly meanwhile: Events = {
    'swarmd restarts': (host) => this.#restart(host),
    'the network process hands over': (host) => host.processes.handOver(),
    'a service is updated': () => this.#operate('roll'),
    'a service is redefined': () => this.#operate('redefine'),
    'a service comes or goes': () => this.#operate('addOrRemoveService'),
    'a name passes to a new service': () => this.#operate('recreateService'),
    'a port passes to another service': () => this.#operate('passPort'),
  };

  constructor(
    private readonly world: World,
    private readonly operator: Operator,
  ) {}

  /** Causes random events, and advances the time until all are over. */
  async cause(events: Events, count: number): Promise<void> {
    const { world } = this;
    let host = world.pick(world.hosts);
    for (let i = 0; i < count; i++) {
      // Events that meet on one host find more.
      if (world.chance(0.6)) host = world.pick(world.hosts);
      const [name, event] = world.pick(Object.entries(events)) ?? [];
      if (host?.isOn !== true) continue;
      world.cluster.trace.note(`event at ${host.machine.name}: ${name}`);
      const over: Promise<void> = Promise.resolve(event?.(host))
        .catch((error: unknown) => world.fail(error))
        .finally(() => this.#pending.delete(over));
      this.#pending.add(over);
      await world.step(Math.ceil(world.random.float() ** 3 * 4_000));
    }
    await world.meet('all events end', world.nowMs + 3 * AWAY_MS_MAX, () =>
      this.#pending.size > 0 ? ['one hangs'] : [],
    );
  }

  #restart(host: Host): Promise<void> {
    return this.#forAWhile(
      () => host.stopSwarmd(),
      () => host.startSwarmd(),
    );
  }

  async #forAWhile(begin: () => unknown, end: () => unknown): Promise<void> {
    await begin();
    await this.world.pause(AWAY_MS_MAX);
    end();
  }

  #cutOff(host: Host): void {
    const others = this.world.hosts.filter((other) => other !== host && this.world.chance(0.8));
    this.world.cluster.network.partition(
      [host.kernel.host],
      others.map(({ kernel }) => kernel.host),
    );
  }

  #damage({ kernel }: Host): void {
    this.damagedMs = this.world.nowMs;
    for (const place of kernel.places) {
      const entry = this.world.pick(kernel.entries(place).filter(({ item }) => !SOCKETS.has(item.kind)));
      if (entry !== undefined && this.world.chance(0.6)) kernel.remove(place, entry.item);
    }
  }

  /** The managers may refuse, or end before they answer. */
  async #operate(change: Change): Promise<void> {
    const { leader, trace } = this.world.cluster;
    if (leader?.life === undefined) return;
    try {
      await Promise.race([this.operator[change](), leader.life.gone]);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      trace.note(`refused: ${errorText(error)}`);
    }
  }
}
