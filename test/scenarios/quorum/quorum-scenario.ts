import { NodeRole, type RaftConfig } from '../../../src/api/index.js';
import { randomInt, NEVER } from '../../../src/base/index.js';
import { by } from '../../../src/store/index.js';
import { Acknowledged } from '../rules/acknowledged.js';
import { ClockFaults } from '../harness/clock-faults.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { Unsynced } from '../../../src/sim/disk-tree.js';
import { GroupRules } from '../rules/group-rules.js';
import { LogDamage } from './log-damage.js';
import { MachineFaults } from '../harness/machine-faults.js';
import type { Program, SimMachine } from '../../../src/sim/machine.js';
import { NetworkRules } from '../rules/network-rules.js';
import { canRun, isRefusal, Operator, scriptOf } from '../harness/operator.js';
import { PlacementRules } from '../rules/placement-rules.js';
import { activate, changeCluster, changeNode, QuorumOperator, removeNode, setRole } from './quorum-operator.js';
import { groupStates, quorumProblems } from './quorum-settled.js';
import type { SeededRandom } from '../../../src/sim/random.js';
import { Registers } from './registers.js';
import { failureText, type ScenarioOptions, type ScenarioResult } from '../tasks/scenario.js';
import { unsettled } from '../harness/settled.js';
import { StartOfNodes } from '../harness/start-of-nodes.js';
import { TaskRules } from '../rules/task-rules.js';
import { Upgrades } from '../releases/upgrades.js';

/** Maximum virtual time that the cluster may take to reach the desired state after the last fault. */
const SETTLE_MS_MAX = 400_000;

/** How often the rules are checked. */
const CHECK_MS = 500;

/** Maximum number of hosts. */
const MACHINES_MAX = 9;

/** Few log entries between snapshots, so that followers which were offline need a snapshot. */
const RAFT = { snapshotInterval: 40n, logEntriesForSlowFollowers: 10n };

/** Maximum clock errors: drift rate, and offset at the start of a process. */
const DRIFT_MAX = 0.02;
const AHEAD_MS_MAX = 2_000;

export interface QuorumOptions extends ScenarioOptions {
  /** Initial number of managers. Default: 3 or 5 at random. */
  readonly managers?: number;
  /** Name of a machine whose complete log goes into the trace. */
  readonly verbose?: string;
  /** The program with which all machines begin. They are upgraded one at a time. Default: the current program. */
  readonly earlier?: Program;
}

/**
 * Runs several managers and workers with random operations and faults. Then it ends all faults and waits until the
 * managers agree.
 * @throws an Error with the seed and the end of the trace.
 */
export async function runQuorumScenario(options: QuorumOptions): Promise<ScenarioResult> {
  const scenario = new QuorumScenario(options);
  try {
    await scenario.run();
  } catch (error) {
    const text = [failureText(options, scenario.cluster, error), ...groupStates(scenario.cluster)].join('\n');
    throw new Error(text, { cause: error });
  }
  return { trace: scenario.cluster.trace.lines, virtualMs: scenario.cluster.clock.monotonicMs() };
}

class QuorumScenario {
  readonly cluster: SimCluster;
  readonly #options: QuorumOptions;
  readonly #random: SeededRandom;
  readonly #operator: Operator;
  readonly #managing: QuorumOperator;
  readonly #registers: Registers;
  readonly #rules = new GroupRules();
  readonly #starts: StartOfNodes;
  readonly #clocks: ClockFaults;
  readonly #faults: MachineFaults;
  readonly #damage: LogDamage;
  readonly #upgrades: Upgrades | undefined;
  #failure: { readonly error: unknown } | undefined;
  /** The last machine that changed its address. */
  #moved: SimMachine | undefined;
  /** Nodes that were lost permanently and are not removed from the cluster yet. */
  readonly #lost = new Set<string>();

  constructor(options: QuorumOptions) {
    this.#options = options;
    const acknowledged = new Acknowledged();
    this.cluster = new SimCluster({
      seed: options.seed,
      script: scriptOf,
      ...(options.verbose === undefined ? {} : { verbose: options.verbose }),
      watchers: (cluster) => [
        acknowledged,
        { begin: () => this.#startsLeading(), event: () => undefined },
        { begin: (tx) => this.#starts.begin(tx), event: (event) => this.#starts.event(event) },
        new NetworkRules(),
        new PlacementRules(),
        new TaskRules({
          clock: cluster.clock,
          wasGiven: (nodeId, taskId) => cluster.machineOf(nodeId)?.given.has(taskId),
        }),
      ],
    });
    this.#random = this.cluster.random.fork();
    const manager = (): SimMachine | undefined => this.#pick(this.cluster.serving);
    this.#operator = new Operator(this.cluster, acknowledged, manager);
    this.#managing = new QuorumOperator(this.cluster, manager, isRefusal);
    this.#registers = new Registers(this.cluster);
    this.#starts = new StartOfNodes(this.cluster, (machine, error) => this.#damage.excusesEnd(machine, error));
    this.#clocks = new ClockFaults(this.cluster, options.seed);
    this.#faults = new MachineFaults(this.cluster, (machine) => this.#starts.start(machine), options.seed);
    this.#damage = new LogDamage(this.cluster, (machine) => this.#starts.start(machine), options.seed);
    if (options.earlier !== undefined) {
      this.#upgrades = new Upgrades(this.cluster, this.#starts, options.earlier, options.seed);
    }
  }

  #startsLeading(): void {
    const status = this.cluster.leader?.life?.node.group()?.status();
    if (status !== undefined) this.#rules.startsLeading(status);
  }

  async run(): Promise<void> {
    await this.#begin();
    for (let i = 0; i < (this.#options.happenings ?? 40); i++) {
      this.#happen();
      this.#clocks.happen();
      this.#faults.happen();
      this.#upgrades?.happen();
      if (this.#upgrades === undefined && this.#lost.size === 0 && this.#mayMove()) await this.#damage.happen();
      await this.#step(this.#stepMs());
    }
    await this.#heal();
    await this.#settle();
    while (this.#upgrades?.areDone === false) {
      this.#upgrades.next();
      await this.#settle();
    }
    await this.#readRegisters();
    this.#registers.check();
  }

  async #begin(): Promise<void> {
    const { cluster } = this;
    const first = cluster.addManager();
    await cluster.wait(first.life?.node.ready ?? Promise.resolve());
    const withRaft = changeCluster((spec) => ({ ...spec, raft: { ...(spec.raft as RaftConfig), ...RAFT } }));
    await cluster.wait(this.#managing.insist('few entries between snapshots', withRaft));
    const managers = this.#options.managers ?? (this.#random.float() < 0.7 ? 3 : 5);
    for (let i = 1; i < managers; i++) {
      const machine = cluster.addPeerManager();
      await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
    }
    const workers = this.#options.workers ?? 2 + randomInt(this.#random, 2);
    for (let i = 0; i < workers; i++) cluster.addWorker();
    await this.#step(1_500);
  }

  /** Mostly short, so that faults meet operations in progress. */
  #stepMs(): number {
    const roll = this.#random.float();
    if (roll < 0.45) return randomInt(this.#random, 50);
    return randomInt(this.#random, roll < 0.85 ? 2_000 : 9_000);
  }

  async #step(ms: number): Promise<void> {
    for (let left = ms; left >= 0; left -= CHECK_MS) {
      await this.cluster.step(Math.min(left, CHECK_MS));
      this.#check();
    }
  }

  #check(): void {
    const { cluster } = this;
    const failure = this.#failure?.error ?? this.#operator.failure ?? this.#managing.failure;
    if (failure !== undefined) throw failure;
    this.#rules.check(cluster.machines.values(), cluster.leader, cluster.clock.monotonicMs());
    this.#starts.check();
    this.#damage.check();
  }

  #happen(): void {
    const down = [...this.cluster.machines.values()].filter(({ life }) => life === undefined);
    const roll = this.#random.float();
    const isHard = down.length * 2 >= this.cluster.machines.size;
    if (down.length > 0 && (isHard || roll < 0.1)) return this.#startOne(down);
    if (roll < 0.22) return this.#operator.act();
    if (roll < 0.4) return this.#visit();
    if (roll < 0.55) return this.#crash();
    if (roll < 0.69) return this.#disturbNetwork();
    if (roll < 0.74) return this.#disturbDisk();
    if (roll < 0.79) return this.#transfer();
    if (roll < 0.88) return this.#changeRole();
    if (roll < 0.93) return this.#comeOrGo();
    if (roll < 0.98) return this.#changeKeys();
    this.#endContainer();
  }

  /** Runs something in the background. An error fails the scenario. */
  #beside(promise: Promise<unknown>): void {
    promise.catch((error: unknown) => (this.#failure ??= { error }));
  }

  #visit(): void {
    const machine = this.#pick(this.cluster.serving);
    if (machine !== undefined) this.#beside(this.#registers.visit(machine));
  }

  #startOne(down: readonly SimMachine[]): void {
    const machine = this.#pick(down);
    if (machine === undefined) return;
    const random = this.#random;
    const rate = 1 + (random.float() * 2 - 1) * DRIFT_MAX;
    machine.drift = { rate, aheadMs: randomInt(random, AHEAD_MS_MAX) };
    this.#starts.start(machine);
  }

  #crash(): void {
    const { cluster } = this;
    const up = [...cluster.machines.values()].filter(({ life }) => life !== undefined);
    const leader = this.#random.float() < 0.4 ? cluster.leader : undefined;
    const machine = leader ?? this.#pick(up);
    if (machine === undefined) return;
    const roll = this.#random.float();
    const kind = this.#random.float() < 0.5 ? 'process' : 'machine';
    const unsynced = this.#unsynced(kind === 'process');
    if (roll < 0.2) this.#starts.stop(machine);
    else if (roll < 0.6) cluster.crash(machine, kind, unsynced);
    else cluster.crashAtDiskOperation(machine, randomInt(this.#random, 40), kind, unsynced);
  }

  /** A killed process only loses what it has not written. A machine also loses what the kernel has not written. */
  #unsynced(isProcess: boolean): Unsynced {
    return isProcess ? { kind: 'kept' } : { kind: 'random', random: this.#random };
  }

  #disturbNetwork(): void {
    const { cluster } = this;
    const { network } = cluster;
    const hosts = this.#shuffled([...cluster.machines.values()]).map(({ host }) => host);
    const [a = '', b = ''] = hosts;
    const cut = 1 + randomInt(this.#random, hosts.length - 1);
    const roll = this.#random.float();
    cluster.trace.note(`network ${roll.toFixed(2)} ${hosts.join()} ${cut}`);
    cluster.disturbances++;
    if (roll < 0.2) network.partition(hosts.slice(0, cut), hosts.slice(cut));
    else if (roll < 0.3) network.partition([a], hosts.slice(1));
    else if (roll < 0.4) network.block(a, b);
    // The first host sees both sides, but the sides do not see each other.
    else if (roll < 0.48) network.partition(hosts.slice(1, 1 + cut), hosts.slice(1 + cut));
    else if (roll < 0.58) for (const other of hosts) network.tear(a, other);
    else if (roll < 0.64) network.tearRate = this.#random.float() * 0.02;
    else if (roll < 0.72) network.slowDown(a, randomInt(this.#random, 400));
    else {
      network.tearRate = 0;
      network.heal();
    }
  }

  #disturbDisk(): void {
    const machine = this.#pick([...this.cluster.machines.values()].filter(({ life }) => life !== undefined));
    if (machine === undefined) return;
    const roll = this.#random.float();
    this.cluster.trace.note(`disk ${machine.name} ${roll.toFixed(2)}`);
    if (roll < 0.4) machine.diskSlowness = 1 + randomInt(this.#random, 80);
    else if (roll < 0.7) machine.diskSlowness = 1;
    else {
      const kind = this.#pick(['write', 'sync', 'rename'] as const) ?? 'write';
      this.#starts.failDisk(machine, kind, this.#random.float() < 0.5 ? 'ENOSPC' : 'EIO');
    }
  }

  #transfer(): void {
    const { leader } = this.cluster;
    const group = leader?.life?.node.group();
    if (group === undefined) return;
    this.cluster.trace.note(`${leader?.name} hands over`);
    group.transferLeadership(NEVER).catch(() => undefined);
  }

  #changeRole(): void {
    const nodes = this.#nodes();
    const node = this.#pick(nodes);
    if (node === undefined) return;
    const managers = nodes.filter(({ spec }) => spec?.desiredRole === NodeRole.MANAGER).length;
    const isManager = node.spec?.desiredRole === NodeRole.MANAGER;
    if (isManager && managers <= 2 && this.#random.float() < 0.8) return;
    if (this.#damage.isOpen) return;
    const role = isManager ? NodeRole.WORKER : NodeRole.MANAGER;
    const what = `${isManager ? 'demote' : 'promote'} ${this.cluster.machineOf(node.id)?.name ?? node.id}`;
    this.#beside(this.#damage.pauseFor(this.#managing.try(what, setRole(node.id, role))));
  }

  #comeOrGo(): void {
    const { cluster } = this;
    const roll = this.#random.float();
    if (roll < 0.4 && cluster.machines.size < MACHINES_MAX && cluster.joinToken() !== '') {
      if (roll < 0.2 && !this.#damage.isOpen) cluster.addPeerManager();
      else cluster.addWorker();
    } else if (roll < 0.6) this.#beside(this.#removeWorker());
    else if (roll < 0.75) this.#loseManager();
    else if (roll < 0.9) this.#move();
    else for (const nodeId of this.#lost) this.#beside(this.#forgetLost(nodeId, 'try'));
  }

  /** Removes a worker, running or not, and its host. */
  async #removeWorker(): Promise<void> {
    const worker = this.#pick(this.#nodes().filter(({ role, spec }) => role + (spec?.desiredRole ?? 0) === 0));
    const machine = this.cluster.machineOf(worker?.id ?? '');
    if (worker === undefined || machine === undefined || this.cluster.machines.size <= 4) return;
    this.#starts.expectEnd(machine, 'its node is removed');
    if (await this.#managing.try(`remove ${machine.name}`, removeNode(worker.id))) this.#discard(machine);
  }

  #discard(machine: SimMachine): void {
    if (machine.life !== undefined) this.cluster.crash(machine, 'machine');
    this.cluster.forget(machine);
  }

  /** Loses a manager permanently without notice, but only if the others keep a quorum. */
  #loseManager(): void {
    const managers = this.#nodes().filter(({ role, spec }) => role + (spec?.desiredRole ?? 0) > 0);
    const machine = this.cluster.machineOf(this.#pick(managers)?.id ?? '');
    if (machine === undefined || this.#lost.size > 0 || this.#damage.isOpen || managers.length < 4) return;
    const members = machine.life?.node.group()?.status().members ?? [];
    if (members.length < 4) return;
    this.cluster.trace.note(`${machine.name} is permanently gone`);
    this.#lost.add(machine.nodeId);
    this.#discard(machine);
  }

  async #forgetLost(nodeId: string, how: 'try' | 'insist'): Promise<void> {
    await this.#managing[how](`demote lost ${nodeId}`, setRole(nodeId, NodeRole.WORKER));
    await this.#managing[how](`remove lost ${nodeId}`, removeNode(nodeId));
  }

  /**
   * Only one manager may move at a time. It can find the managers that stay, but two that moved could not find each
   * other.
   */
  #mayMove(): boolean {
    const members = this.cluster.leader?.life?.node.group()?.status().members;
    if (members === undefined) return false;
    const recorded = members.find(({ nodeId }) => nodeId === this.#moved?.nodeId)?.addr;
    return recorded === undefined || recorded === this.#moved?.addr;
  }

  /** Restarts a machine with another address. */
  #move(): void {
    const machine = this.#pick([...this.cluster.machines.values()]);
    if (machine === undefined || machine.nodeId === '' || !this.#mayMove()) return;
    this.#moved = machine;
    if (machine.life !== undefined) this.cluster.crash(machine, 'process', { kind: 'kept' });
    // Into the next subnet, where no other machine is.
    machine.host = machine.host.replace(/^10\.(\d+)/, (_, subnet) => `10.${Number(subnet) + 1}`);
    this.cluster.trace.note(`${machine.name} moves to ${machine.host}`);
    this.#starts.start(machine, { advertiseRemoteApi: machine.addr });
  }

  #changeKeys(): void {
    const roll = this.#random.float();
    const auto = (autoLockManagers: boolean) =>
      changeCluster((spec) => ({
        ...spec,
        encryptionConfig: { $typeName: 'docker.swarmkit.v1.EncryptionConfig', autoLockManagers },
      }));
    const call = (what: string, change: ReturnType<typeof changeCluster>): void =>
      this.#beside(this.#managing.try(what, change));
    if (roll < 0.3) call('lock', auto(true));
    else if (roll < 0.45) call('unlock', auto(false));
    else if (roll < 0.65)
      call(
        'another unlock key',
        changeCluster((spec) => spec, { managerUnlockKey: true }),
      );
    else if (roll < 0.75)
      call(
        'other tokens',
        changeCluster((spec) => spec, { managerJoinToken: true, workerJoinToken: true }),
      );
    else {
      const rotated = changeCluster(({ caConfig, ...spec }) => {
        if (caConfig === undefined) throw new Error('the cluster has no CA config');
        return { ...spec, caConfig: { ...caConfig, forceRotate: caConfig.forceRotate + 1n } };
      });
      call('another root', rotated);
    }
  }

  #endContainer(): void {
    const machine = this.#pick([...this.cluster.machines.values()]);
    const id = this.#pick(machine?.executor.running() ?? []);
    if (machine === undefined || id === undefined) return;
    this.cluster.trace.note(`container ${id} ends`);
    machine.executor.crash(id, this.#random.float() < 0.5 ? 0 : 1);
  }

  /** The nodes in the leader's store; empty if there is no leader. */
  #nodes() {
    const store = this.cluster.leader?.life?.node.store();
    return store?.view((tx) => tx.find('node', by.all())) ?? [];
  }

  async #heal(): Promise<void> {
    const { cluster } = this;
    cluster.trace.note('heal');
    this.#faults.heal();
    this.#clocks.correct();
    cluster.network.tearRate = 0;
    cluster.network.heal();
    for (const machine of cluster.machines.values()) {
      machine.atDiskOperation(undefined);
      machine.diskSlowness = 1;
    }
    await this.#until(() => cluster.leader !== undefined, 'a leader', 120_000);
    for (const nodeId of this.#lost) await this.#wait(this.#forgetLost(nodeId, 'insist'));
    for (const { id } of this.#nodes()) {
      const call = activate(id);
      await this.#wait(this.#managing.insist(`activate ${id}`, call));
      await this.#wait(this.#managing.insist(`no label ${id}`, withoutLabels(id)));
    }
  }

  /** Removes machines whose node was removed although the answer to that call was lost. */
  #discardRemoved(): void {
    if (this.cluster.leader === undefined) return;
    const known = new Set(this.#nodes().map(({ id }) => id));
    for (const machine of this.cluster.machines.values()) {
      if (machine.nodeId !== '' && !known.has(machine.nodeId)) this.#discard(machine);
    }
  }

  /** Advances the time until the condition holds. It restarts nodes and checks the rules meanwhile. */
  async #until(condition: () => boolean, what: string, limitMs: number): Promise<void> {
    const untilMs = this.cluster.clock.monotonicMs() + limitMs;
    while (!condition()) {
      if (this.cluster.clock.monotonicMs() > untilMs) throw new Error(`${what}: not within ${limitMs} ms`);
      this.#discardRemoved();
      this.#starts.startAll();
      await this.#step(CHECK_MS);
    }
  }

  async #wait(promise: Promise<void>): Promise<void> {
    let isOver = false;
    const over = promise.finally(() => (isOver = true));
    over.catch(() => undefined);
    await this.#until(() => isOver, 'a call', SETTLE_MS_MAX);
    await over;
  }

  async #settle(): Promise<void> {
    const { cluster } = this;
    const untilMs = cluster.clock.monotonicMs() + SETTLE_MS_MAX;
    for (;;) {
      this.#starts.startAll();
      await this.#step(1_000);
      const problems = [...quorumProblems(cluster), ...(await unsettled(cluster, canRun))];
      if (problems.length === 0) return;
      if (cluster.clock.monotonicMs() < untilMs) continue;
      throw new Error(`not settled after ${SETTLE_MS_MAX} ms:\n${problems.join('\n')}`);
    }
  }

  async #readRegisters(): Promise<void> {
    for (const machine of this.cluster.serving) await this.#wait(this.#registers.readAll(machine));
  }

  #shuffled<T>(list: readonly T[]): readonly T[] {
    const keyed = list.map((item) => ({ item, at: this.#random.float() }));
    return keyed.sort((a, b) => a.at - b.at).map(({ item }) => item);
  }

  #pick<T>(choices: readonly T[]): T | undefined {
    return choices[randomInt(this.#random, choices.length)];
  }
}

/** Removes all labels, because some keep tasks off the node. */
function withoutLabels(nodeId: string): ReturnType<typeof changeNode> {
  return changeNode(nodeId, (spec) =>
    spec.annotations === undefined || Object.keys(spec.annotations.labels).length === 0
      ? spec
      : { ...spec, annotations: { ...spec.annotations, labels: {} } },
  );
}
