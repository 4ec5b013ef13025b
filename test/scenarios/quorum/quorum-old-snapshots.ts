import { NodeRole } from '../../../src/api/index.js';
import { NEVER, randomInt, type Random } from '../../../src/base/index.js';
import type { SimDisk } from '../../../src/sim/disk.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { restoreDisk } from './log-damage.js';
import { QuorumOperator, setRole } from './quorum-operator.js';
import { groupStates } from './quorum-settled.js';
import { SnapshotWorld } from './quorum-snapshots.js';
import { failureText, type ScenarioOptions, type ScenarioResult } from '../tasks/scenario.js';

/** Virtual time after the last start, by which the managers must have sorted out their histories. */
const MEETING_MS = 30_000;

/** The disks of all managers at one moment. */
type Snapshots = ReadonlyMap<SimMachine, SimDisk>;

/** A swarm that has grown from one manager, and has snapshots from each of its sizes. */
export class GrownSwarm extends SnapshotWorld {
  /** The first entry is from the time with one manager. */
  readonly snapshots: Snapshots[] = [];
  readonly managers: SimMachine[] = [];

  /** @param hadSecondManager whether a manager has joined and was demoted before the first snapshot. */
  async grow(size: number, hadSecondManager: boolean): Promise<this> {
    const { cluster } = this;
    await this.#add(cluster.addManager());
    if (hadSecondManager) await this.#addAndDemote();
    for (;;) {
      await this.write(2);
      await cluster.step(3_000);
      this.snapshots.push(new Map(this.managers.map((machine) => [machine, machine.disk.copy()])));
      if (this.managers.length === size) break;
      await this.#add(cluster.addPeerManager());
    }
    await this.write(5);
    await cluster.step(3_000);
    return this;
  }

  /** Stops the manager, and gives it the disk that it had when the swarm had this many managers. */
  setBack(machine: SimMachine, size: number): void {
    const disk = this.snapshots[size - 1]?.get(machine);
    if (disk === undefined) throw new Error(`${machine.name} was not one of the first ${size} managers`);
    restoreDisk(this.cluster, machine, disk);
  }

  /** @throws Error unless one manager leads, has these secrets, and only managers that were set back have stopped. */
  async judge(secrets: readonly string[], setBack: readonly SimMachine[]): Promise<void> {
    const { cluster } = this;
    await cluster.step(MEETING_MS);
    const leaders = this.managers.filter(({ life }) => life?.node.group()?.status().role === 'leader');
    if (leaders.length !== 1) throw new Error(`${leaders.length} managers lead`);
    const stopped = this.managers.filter((machine) => !cluster.serving.includes(machine) && !setBack.includes(machine));
    if (stopped.length > 0) throw new Error(`${stopped.map(({ name }) => name).join()} stopped with a sound disk`);
    // The simulator's own choice of the leader goes by terms, which two histories do not share.
    const control = cluster.control(leaders[0]);
    const spec = { annotations: { name: 'last' }, data: Uint8Array.of(1) };
    await cluster.wait(control.createSecret({ spec }, { signal: NEVER }));
    const listed = await cluster.wait(control.listSecrets({}, { signal: NEVER }));
    const kept = listed.secrets.map((secret) => secret.spec?.annotations?.name);
    const lost = secrets.filter((name) => !kept.includes(name));
    if (lost.length > 0) throw new Error(`acknowledged secrets are lost: ${lost.join()}`);
  }

  async #add(machine: SimMachine): Promise<void> {
    await this.cluster.wait(machine.life?.node.ready ?? Promise.resolve());
    this.managers.push(machine);
  }

  async #addAndDemote(): Promise<void> {
    const { cluster } = this;
    const machine = cluster.addPeerManager();
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
    const operator = new QuorumOperator(cluster, () => cluster.leader);
    await cluster.wait(operator.insist('a demotion', setRole(machine.nodeId, NodeRole.WORKER)));
    await cluster.until(() => !cluster.serving.includes(machine), MEETING_MS, 'the end of the second manager');
    this.crash([machine]);
  }
}

/**
 * Sets a minority of the managers back to snapshots of any age, and starts the managers in any order.
 * @throws an Error with the seed and the end of the trace.
 */
export async function runOldSnapshots(options: ScenarioOptions): Promise<ScenarioResult> {
  const swarm = new GrownSwarm(options.seed);
  const { cluster, managers } = swarm;
  const random = cluster.random.fork();
  const below = (limit: number): number => randomInt(random, limit);
  try {
    const size = below(2) === 0 ? 5 : 3;
    await swarm.grow(size, below(3) === 0);
    const secrets = swarm.secrets();
    // Only the first managers have snapshots in which they are a majority, so they are chosen more often.
    const setBack = (below(3) === 0 ? shuffled(managers, random) : managers).slice(0, Math.floor(size / 2));
    for (const machine of setBack) {
      const smallest = managers.indexOf(machine) + 1;
      swarm.setBack(machine, smallest + below(2) * below(size - smallest + 1));
    }
    if (below(4) > 0) swarm.crash(managers);
    const stopped = managers.filter(({ life }) => life === undefined);
    for (const machine of shuffled(stopped, random)) {
      cluster.start(machine);
      await cluster.step(below(2) * below(6_000));
    }
    await swarm.judge(secrets, setBack);
  } catch (error) {
    throw new Error([failureText(options, cluster, error), ...groupStates(cluster)].join('\n'), { cause: error });
  }
  return { trace: cluster.trace.lines, virtualMs: cluster.clock.monotonicMs() };
}

function shuffled<T>(items: readonly T[], random: Random): readonly T[] {
  const rest = [...items];
  return items.flatMap(() => rest.splice(randomInt(random, rest.length), 1));
}
