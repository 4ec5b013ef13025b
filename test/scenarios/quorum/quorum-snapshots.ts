import { NEVER, randomInt } from '../../../src/base/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { recover, restoreDisk } from './log-damage.js';
import { groupStates, quorumProblems } from './quorum-settled.js';
import { failureText, type ScenarioOptions, type ScenarioResult } from '../tasks/scenario.js';

/** Virtual time within which a connected majority must store a change. */
const PROGRESS_MS_MAX = 30_000;
const SETTLE_MS_MAX = 120_000;

/** What happens between the older snapshots and the newer ones. */
export interface Gap {
  readonly secrets: number;
  readonly elections: number;
  /** Stops all managers for the older snapshots. Both histories may then begin the same term at the same index. */
  readonly isOffline?: boolean;
}

/** Managers that all go back to disk snapshots: a majority to older ones, and the rest to newer ones. */
export class SnapshotWorld {
  readonly cluster: SimCluster;
  older: readonly SimMachine[] = [];
  newer: readonly SimMachine[] = [];
  /** Names of the secrets that were acknowledged since the restore. */
  #stored: string[] = [];
  #written = 0;

  constructor(seed: number) {
    this.cluster = new SimCluster({ seed });
  }

  get all(): readonly SimMachine[] {
    return [...this.cluster.machines.values()];
  }

  get refusing(): readonly SimMachine[] {
    return this.all.filter(({ life }) => life?.node.view().refusal !== undefined);
  }

  /** Leaves all managers restored and stopped. */
  async restore(managers: number, { secrets, elections, isOffline = false }: Gap): Promise<this> {
    const { cluster } = this;
    for (let i = 0; i < managers; i++) {
      const { life } = i === 0 ? cluster.addManager() : cluster.addPeerManager();
      await cluster.wait(life?.node.ready ?? Promise.resolve());
    }
    await cluster.step(10_000);
    const older = [...this.all];
    const minority = Math.floor(managers / 2);
    this.newer = older.splice(randomInt(cluster.random, managers - minority + 1), minority);
    this.older = older;
    const disks = older.map((machine) => ({ machine, disk: machine.disk.copy() }));
    if (isOffline) this.restart(this.all);
    await this.write(Math.floor(secrets / 2));
    for (let i = 0; i < elections; i++) {
      await this.write(1);
      this.restart([cluster.manager]);
    }
    await this.write(Math.ceil(secrets / 2));
    await cluster.step(5_000);
    this.crash(this.all);
    for (const { machine, disk } of disks) restoreDisk(cluster, machine, disk);
    this.#stored = [];
    return this;
  }

  crash(machines: readonly SimMachine[]): void {
    for (const machine of machines) if (machine.life) this.cluster.crash(machine, 'process', { kind: 'kept' });
  }

  restart(machines: readonly SimMachine[]): void {
    this.crash(machines);
    for (const machine of machines) this.cluster.start(machine);
  }

  /** Stores secrets. @throws Error if the swarm makes no progress. */
  async write(count: number): Promise<void> {
    const { clock } = this.cluster;
    for (let i = 0; i < count; i++) {
      const untilMs = clock.monotonicMs() + PROGRESS_MS_MAX;
      while (!(await this.#tryWrite())) {
        if (clock.monotonicMs() > untilMs) throw new Error(`no change was stored within ${PROGRESS_MS_MAX} ms`);
        await this.cluster.step(250);
      }
    }
  }

  async #tryWrite(): Promise<boolean> {
    const { cluster } = this;
    if (cluster.leader?.life === undefined) return false;
    const spec = { annotations: { name: `secret-${this.#written++}` }, data: Uint8Array.of(1) };
    const call = cluster.control().createSecret({ spec }, { signal: NEVER });
    if ((await cluster.wait(call.catch(() => undefined))) === undefined) return false;
    this.#stored.push(spec.annotations.name);
    return true;
  }

  secrets(): readonly string[] {
    return this.cluster.view((tx) => tx.find('secret', by.all())).map(({ spec }) => spec?.annotations?.name ?? '');
  }

  /** Waits until the managers with the newer snapshots have stopped. @throws Error if another one has. */
  async untilNewerRefuse(): Promise<void> {
    const hasDiverged = ({ life }: SimMachine): boolean => life?.node.view().logFault === 'diverged';
    await this.cluster.until(() => this.newer.every(hasDiverged), PROGRESS_MS_MAX, 'the other history stops');
    if (this.refusing.length > this.newer.length) throw new Error('a manager of the majority has stopped');
  }

  /** Recovers the managers that have stopped. All must then agree, and survive the loss of their leader. */
  async recover(): Promise<void> {
    for (const machine of this.refusing) await this.cluster.wait(recover(this.cluster, machine));
    await this.settle();
    this.crash([this.cluster.manager]);
    await this.write(1);
    const kept = this.secrets();
    const lost = this.#stored.filter((name) => !kept.includes(name));
    if (lost.length > 0) throw new Error(`acknowledged secrets are lost: ${lost.join()}`);
  }

  async settle(): Promise<void> {
    const { cluster } = this;
    for (let ms = 0; cluster.serving.length < this.all.length || quorumProblems(cluster).length > 0; ms += 1_000) {
      if (ms > SETTLE_MS_MAX) throw new Error(`not settled: ${quorumProblems(cluster).join('; ')}`);
      await cluster.step(1_000);
    }
  }
}

/**
 * Restores all managers from snapshots of different times, and starts the older ones first.
 * @throws an Error with the seed and the end of the trace.
 */
export async function runQuorumSnapshots(options: ScenarioOptions): Promise<ScenarioResult> {
  const world = new SnapshotWorld(options.seed);
  const { cluster } = world;
  const random = cluster.random.fork();
  const below = (limit: number): number => randomInt(random, limit);
  try {
    const gap = { secrets: 1 + below(30), elections: below(2) * below(4), isOffline: below(3) === 0 };
    await world.restore(below(3) === 0 ? 5 : 3, gap);
    world.restart(world.older);
    await (below(3) === 0 ? meetDuringElection : meetLater)(world, below);
    await world.recover();
  } catch (error) {
    throw new Error([failureText(options, cluster, error), ...groupStates(cluster)].join('\n'), { cause: error });
  }
  return { trace: cluster.trace.lines, virtualMs: cluster.clock.monotonicMs() };
}

/** The majority has a history of its own, which must win. */
async function meetLater(world: SnapshotWorld, below: (limit: number) => number): Promise<void> {
  const { cluster } = world;
  await world.write(1 + below(2) * below(40));
  await cluster.step(below(2_000));
  world.restart(world.newer);
  for (let faults = below(4); faults > 0; faults--) {
    await cluster.step(below(4_000));
    if (below(3) === 0) world.crash(world.newer);
    world.restart(below(2) === 0 ? [cluster.manager] : world.all.filter(() => below(2) === 0));
    await world.write(1 + below(2) * below(40));
  }
  world.restart(world.newer.filter(({ life }) => life === undefined));
  await world.untilNewerRefuse();
}

/** The first entries of the majority may not be committed yet, so either history may win. */
async function meetDuringElection(world: SnapshotWorld, below: (limit: number) => number): Promise<void> {
  const { cluster } = world;
  const isElected = ({ life }: SimMachine): boolean => life?.node.group()?.status().role === 'leader';
  if (below(3) > 0) await cluster.until(() => world.older.some(isElected), PROGRESS_MS_MAX, 'an election');
  else await cluster.step(below(2_000));
  await cluster.step(below(25));
  world.restart(below(2) === 0 ? world.all : world.newer);
  await world.write(1);
  await cluster.step(PROGRESS_MS_MAX);
}
