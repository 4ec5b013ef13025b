import { NodeRole, NodeStatus_State } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimMachine, StartOptions } from '../../../src/sim/machine.js';
import type { Crash } from '../../../src/sim/network.js';
import { by } from '../../../src/store/index.js';
import { QuorumOperator, removeNode, setRole } from './quorum-operator.js';

/** Virtual time within which an operator's step must take effect. */
const STEP_MS_MAX = 90_000;

/** A swarm whose managers come and go. Its steps name the managers to ask, because there may be two leaders. */
export class ChangingSwarm {
  readonly cluster: SimCluster;
  #written = 0;

  constructor(seed: number) {
    this.cluster = new SimCluster({ seed });
  }

  get leaders(): readonly SimMachine[] {
    return [...this.cluster.machines.values()].filter(({ life }) => life?.node.group()?.status().role === 'leader');
  }

  async begin(): Promise<SimMachine> {
    return await this.#ready(this.cluster.addManager());
  }

  /** Adds managers to a group, and returns all of its managers. */
  async add(group: readonly SimMachine[], count: number): Promise<readonly SimMachine[]> {
    const grown = [...group];
    for (let added = 0; added < count; added++) {
      const leader = await this.leaderOf(grown);
      const joinToken = leader.life?.node.cluster()?.rootCa?.joinTokens?.manager ?? '';
      grown.push(await this.#ready(this.cluster.addPeerManager({ joinAddr: leader.addr, joinToken })));
    }
    return grown;
  }

  /** Demotes a manager, and returns the others. */
  async demote(group: readonly SimMachine[], machine: SimMachine): Promise<readonly SimMachine[]> {
    const others = group.filter((other) => other !== machine);
    // Only a session tells its agent of the newer managers.
    const isReady = (): boolean =>
      machine.life?.node.store()?.view((tx) => tx.get('node', machine.nodeId))?.status?.state !==
      NodeStatus_State.UNKNOWN;
    await this.cluster.until(isReady, STEP_MS_MAX, `a session of ${machine.name}`);
    await this.#insist(others, `demote ${machine.name}`, setRole(machine.nodeId, NodeRole.WORKER));
    const isOut = (): boolean =>
      others.every((other) => !memberNodes(other).includes(machine.nodeId)) &&
      machine.life?.node.view().role !== 'swarm-manager';
    await this.cluster.until(isOut, STEP_MS_MAX, `the demotion of ${machine.name}`);
    return others;
  }

  /** Promotes a worker, and returns all managers. */
  async promote(group: readonly SimMachine[], machine: SimMachine): Promise<readonly SimMachine[]> {
    await this.#insist(group, `promote ${machine.name}`, setRole(machine.nodeId, NodeRole.MANAGER));
    return await this.untilJoined([machine, ...group]);
  }

  /** Demotes a manager, turns it off and removes its node. Returns the others. */
  async remove(group: readonly SimMachine[], machine: SimMachine): Promise<readonly SimMachine[]> {
    const others = await this.demote(group, machine);
    this.crash([machine], 'machine');
    await this.#insist(others, `remove ${machine.name}`, removeNode(machine.nodeId));
    return others;
  }

  /** Forces a new cluster on one manager. */
  async force(machine: SimMachine): Promise<void> {
    this.crash([machine], 'process');
    this.start([machine], { forceNewCluster: true });
    await this.#ready(machine);
  }

  async untilJoined(group: readonly SimMachine[]): Promise<readonly SimMachine[]> {
    const knowsAll = (machine: SimMachine): boolean =>
      this.cluster.serving.includes(machine) && memberNodes(machine).length === group.length;
    await this.cluster.until(() => group.every(knowsAll), STEP_MS_MAX, 'all managers join');
    return group;
  }

  crash(machines: readonly SimMachine[], crash: Crash): void {
    for (const machine of machines) if (machine.life) this.cluster.crash(machine, crash, { kind: 'kept' });
  }

  /** Starts those that do not run. */
  start(machines: readonly SimMachine[], options: StartOptions = {}): void {
    for (const machine of machines) if (machine.life === undefined) this.cluster.start(machine, options);
  }

  /** Stores a secret, and returns its name. */
  async write(group: readonly SimMachine[]): Promise<string> {
    let name = '';
    await this.#insist(group, 'store a secret', (control) => {
      name = `secret-${this.#written++}`;
      return control.createSecret({ spec: { annotations: { name }, data: Uint8Array.of(1) } }, { signal: NEVER });
    });
    return name;
  }

  async leaderOf(group: readonly SimMachine[]): Promise<SimMachine> {
    const find = (): SimMachine | undefined => group.find(({ life }) => life?.node.group()?.isLeading === true);
    await this.cluster.until(() => find() !== undefined, STEP_MS_MAX, 'an election');
    return find() as SimMachine;
  }

  #insist(group: readonly SimMachine[], what: string, call: Parameters<QuorumOperator['insist']>[1]): Promise<void> {
    const operator = new QuorumOperator(this.cluster, () => group.find((one) => this.cluster.serving.includes(one)));
    return this.cluster.wait(operator.insist(what, call), STEP_MS_MAX, what);
  }

  async #ready(machine: SimMachine): Promise<SimMachine> {
    await this.cluster.wait(machine.life?.node.ready ?? Promise.resolve());
    return machine;
  }
}

export function secretsOn({ life }: SimMachine): readonly string[] {
  const secrets = life?.node.store()?.view((tx) => tx.find('secret', by.all())) ?? [];
  return secrets.map(({ spec }) => spec?.annotations?.name ?? '');
}

/** Why a manager has stopped: its node waits for a recovery, or has ended. Undefined if it has not. */
export function refusalOf({ life, lastEnd }: SimMachine): string | undefined {
  if (life !== undefined) return life.node.view().refusal;
  return lastEnd?.error instanceof Error ? lastEnd.error.message : undefined;
}

function memberNodes({ life }: SimMachine): readonly string[] {
  return (life?.node.group()?.status().members ?? []).map(({ nodeId }) => nodeId);
}
