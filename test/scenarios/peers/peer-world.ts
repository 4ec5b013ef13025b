// Identical processes on simulated machines. Only their greetings are imitated: those take the network's time and faults.
import { RaftMemberStatus_Reachability } from '../../../src/api/index.js';
import { aborted, Code, errorText, NEVER, sleep, SwarmError } from '../../../src/base/index.js';
import type { CurrentNode } from '../../../src/daemon/local-node.js';
import type { Greeting, Question } from '../../../src/embed/peers/greeting.js';
import { Peer } from '../../../src/embed/peers/peer.js';
import { LocalNode } from '../../../src/engine-api/index.js';
import { Node, type NodeDeps, type NodeOptions } from '../../../src/node/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';

const NEW_SWARM = {
  name: '',
  availability: '',
  dataPathPort: 0,
  forceNewCluster: false,
  autoLockManagers: false,
  defaultAddressPool: undefined,
  subnetSize: 0,
};

/** One run of the program on a machine. */
export class PeerProcess extends Node {
  readonly current: CurrentNode = { node: undefined };
  readonly local: LocalNode;
  peer: Peer | undefined;
  /** Whether `startNode` would have resolved. */
  hasStarted = false;

  constructor(
    private readonly world: PeerWorld,
    private readonly machine: SimMachine,
    private readonly options: NodeOptions,
    private readonly deps: NodeDeps,
  ) {
    super(options, deps);
    const eth0 = { name: 'eth0', up: true, loopback: false, physical: true, managed: false, addresses: [machine.host] };
    this.local = new LocalNode(
      { stateDir: options.stateDir, controlSocket: options.listenControlApi, defaultAdvertiseAddr: '' },
      {
        ...deps,
        interfaces: () => [eth0],
        sourceAddress: async () => machine.host,
        createNode: (own) => (this.current.node = new Node(own, deps)),
        removeTasks: async () => undefined,
      },
    );
  }

  get clusterId(): string {
    return this.current.node?.view().clusterId ?? '';
  }

  override async run(signal: AbortSignal): Promise<void> {
    const { world, machine, local, current } = this;
    const self = machine.addr;
    const addresses = { listenAddr: self, advertiseAddr: self, advertiseName: undefined, dataPathAddr: '' };
    const create = async (): Promise<void> => {
      if (!world.areAlone) world.judgeCreation(machine);
      await local.init({ ...NEW_SWARM, ...addresses });
    };
    const ask = (address: string, question: Question) => this.#ask(address, question);
    const peers = world.areAlone ? [self] : world.peers;
    const resumption = { forceNewCluster: world.forced.has(machine) };
    const options = { peers, self, addresses, directory: this.options.stateDir, resumption };
    this.peer = await Peer.open(options, { ...this.deps, local, current, create, ask });
    await this.peer.enter(signal);
    this.hasStarted = true;
    world.startedIn.add(this.clusterId);
    await aborted(signal);
  }

  async #ask(address: string, question: Question): Promise<Greeting> {
    const target = this.world.machines.find(({ addr }) => addr === address) as SimMachine;
    await this.#travel(this.machine, target);
    const process = this.world.processOn(target);
    if (process?.peer === undefined) throw new SwarmError(Code.UNAVAILABLE, 'connection refused');
    const greeting = await process.peer.answer(question, NEVER);
    await this.#travel(target, this.machine);
    return greeting;
  }

  async #travel(from: SimMachine, to: SimMachine): Promise<void> {
    const { network } = this.world.cluster;
    await sleep(this.deps.clock, network.delayMs(from.host, to.host), NEVER);
    // The caller's time limit ends this wait.
    if (network.isBlocked(from.host, to.host)) await new Promise(() => undefined);
  }
}

export class PeerWorld {
  readonly cluster: SimCluster;
  readonly machines: readonly SimMachine[];
  readonly peers: readonly string[];
  /** The ids of the swarms that a program was given. */
  readonly startedIn = new Set<string>();
  /** What must never happen, and has. */
  readonly faults: string[] = [];
  /** Whether a process that starts is given only its own address as `peers`. */
  areAlone = false;
  /** The machines whose program passes `forceNewCluster`. */
  readonly forced = new Set<SimMachine>();

  constructor(seed: number, size: number) {
    this.cluster = new SimCluster({ seed });
    this.machines = Array.from({ length: size }, () => this.cluster.addHost());
    this.peers = this.machines.map(({ addr }) => addr).sort();
    for (const machine of this.machines)
      machine.program = (options, deps) => new PeerProcess(this, machine, options, deps);
  }

  processOn(machine: SimMachine): PeerProcess | undefined {
    return machine.life?.node as PeerProcess | undefined;
  }

  start(machine: SimMachine): void {
    const life = this.cluster.start(machine);
    void life.gone.then(() => {
      if (life.ended !== undefined) this.faults.push(`${machine.name} has ended: ${errorText(life.ended.error)}`);
    });
  }

  startAll(): void {
    for (const machine of this.machines) if (machine.life === undefined) this.start(machine);
  }

  wipe(machine: SimMachine): void {
    if (machine.life !== undefined) this.cluster.crash(machine, 'process');
    machine.wipe();
  }

  judgeCreation(creator: SimMachine): void {
    if (this.startedIn.size > 0) this.faults.push(`${creator.name} creates a swarm after a program has had one`);
    const holder = this.machines.find((machine) => this.processOn(machine)?.current.node?.group() !== undefined);
    if (holder !== undefined) this.faults.push(`${creator.name} creates a swarm while ${holder.name} has one`);
  }

  /** Whether each program has its node, and these are exactly the managers that each of them knows. */
  isWhole(): boolean {
    const processes = this.machines.map((machine) => this.processOn(machine));
    const ids = processes
      .map((process) => process?.current.node?.view().nodeId ?? '')
      .sort()
      .join();
    const isUp = RaftMemberStatus_Reachability.REACHABLE;
    return processes.every((process) => {
      if (process?.hasStarted !== true || process.local.status().state !== 'active') return false;
      const members = process.current.node
        ?.group()
        ?.status()
        .members.map(({ nodeId }) => nodeId);
      const nodes = process.local.store()?.view((tx) => tx.find('node', by.all())) ?? [];
      const reachable = nodes.filter(({ managerStatus }) => managerStatus?.reachability === isUp).map(({ id }) => id);
      return members?.sort().join() === ids && reachable.sort().join() === ids;
    });
  }

  /** The stage of each machine, for the message of a failed test. */
  async describe(): Promise<string> {
    const lines = this.machines.map(async (machine) => {
      const process = this.processOn(machine);
      const members = process?.current.node?.group()?.status().members;
      const stage = (await process?.peer?.answer({}, NEVER))?.stage;
      const known = members?.map(({ addr, reachable }) => `${addr}${reachable ? '' : '?'}`).join(' ');
      return `${machine.name}: ${stage}, ${process?.local.status().state}, members ${known}`;
    });
    return [...this.faults, ...(await Promise.all(lines))].join('\n');
  }
}
