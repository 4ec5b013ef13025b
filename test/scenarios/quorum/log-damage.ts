import { NodeRole } from '../../../src/api/index.js';
import { errorText, NEVER, randomInt, SILENT_LOGGER } from '../../../src/base/index.js';
import { nodeRemoved } from '../../../src/manager/index.js';
import { recoverManager } from '../../../src/node/recover.js';
import { SIM_AEAD } from '../../../src/sim/aead.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { SIM_CRYPTO } from '../../../src/sim/crypto.js';
import type { SimDisk } from '../../../src/sim/disk.js';
import { STATE_DIR, type Life, type SimMachine } from '../../../src/sim/machine.js';
import { SeededRandom } from '../../../src/sim/random.js';

/** Share of steps that damage a log, of checks at which the operator gives the command, and of commands that crash. */
const DAMAGE_SHARE = 0.15;
const COMMAND_SHARE = 0.25;
const CRASH_SHARE = 0.3;

/** Share of steps that set a manager back to a snapshot of its disk. */
const RESTORE_SHARE = 0.3;

export const DAMAGES = ['header', 'record', 'snapshots', 'no segments'] as const;

/** Damages the files of a stopped manager. The last two kinds need a snapshot; without one, a record is damaged. */
export async function damage({ disk }: SimMachine, kind: (typeof DAMAGES)[number]): Promise<void> {
  const filesIn = async (directory: string): Promise<readonly string[]> =>
    (await disk.list(directory)).map(({ name }) => `${directory}/${name}`).filter((path) => !path.endsWith('.tmp'));
  const flip = async (path: string, offset: number): Promise<void> => {
    const bytes = Uint8Array.from(await disk.readFile(path));
    bytes[offset] = ~(bytes[offset] ?? 0);
    await disk.writeFileAtomic(path, bytes, 0o600);
  };
  const [segments, snapshots] = [await filesIn(`${STATE_DIR}/raft/wal`), await filesIn(`${STATE_DIR}/raft/snap`)];
  if (kind === 'snapshots' && snapshots.length > 0) for (const path of snapshots) await flip(path, 90);
  else if (kind === 'no segments' && snapshots.length > 0) for (const path of segments) await disk.remove(path);
  else await flip(segments[0] ?? '', kind === 'header' ? 20 : 90);
  await disk.syncDirectory(`${STATE_DIR}/raft/wal`);
}

/** Runs `swarmd recover` on a machine. It ends with the node that runs there. */
export function recover(cluster: SimCluster, machine: SimMachine, unlockKey?: Uint8Array): Promise<string | undefined> {
  const deps = {
    disk: machine.disk,
    clock: machine.life?.clock ?? cluster.clock,
    network: cluster.network.host(machine.host),
    random: new SeededRandom(1),
    log: SILENT_LOGGER,
    crypto: SIM_CRYPTO,
    aead: SIM_AEAD,
  };
  return recoverManager({ stateDir: STATE_DIR, ...(unlockKey === undefined ? {} : { unlockKey }) }, deps, NEVER);
}

/** Ends the node, and gives its machine an earlier disk. */
export function restoreDisk(cluster: SimCluster, machine: SimMachine, snapshot: SimDisk): void {
  if (machine.life !== undefined) cluster.crash(machine, 'process', { kind: 'kept' });
  cluster.trace.note(`${machine.name} goes back to a disk snapshot`);
  machine.disk = snapshot.copy();
}

async function keyOn(disk: SimDisk): Promise<string> {
  return new TextDecoder().decode(await disk.copy().readFile(`${STATE_DIR}/certificates/swarm-node.key`));
}

/**
 * Damages the logs of a minority of the managers, or sets them back to disk snapshots. Answers their refusals like an
 * operator.
 */
export class LogDamage {
  readonly #cluster: SimCluster;
  readonly #start: (machine: SimMachine) => void;
  readonly #random: SeededRandom;
  /** Ids of all members that were damaged. */
  readonly #retired = new Set<bigint>();
  /** Machines that are not back yet. */
  readonly #open = new Set<SimMachine>();
  /** Nodes beside which the command runs. */
  readonly #busy = new Map<Life, SimMachine>();
  /** Disk snapshots, each with the members of its time. */
  readonly #snapshots = new Map<SimMachine, { readonly disk: SimDisk; readonly members: string }>();
  /** Members that were set back, and have neither refused their log nor caught up with this index. */
  readonly #restored = new Map<SimMachine, { readonly memberId: bigint; readonly lastIndex: bigint }>();
  #roleChanges = 0;

  constructor(cluster: SimCluster, start: (machine: SimMachine) => void, seed: number) {
    this.#cluster = cluster;
    this.#start = start;
    this.#random = new SeededRandom(~seed >>> 0);
  }

  /** While true, a manager that is lost, or fails to finish its join, could cost the quorum permanently. */
  get isOpen(): boolean {
    return this.#open.size > 0;
  }

  /** Until a change of role is stored, the size of the quorum is unknown. */
  pauseFor(roleChange: Promise<unknown>): Promise<unknown> {
    this.#roleChanges++;
    return roleChange.finally(() => this.#roleChanges--);
  }

  async happen(): Promise<void> {
    if (this.#roleChanges > 0) return;
    if (this.#random.float() >= DAMAGE_SHARE) return this.#snapshotOrRestore();
    const choices = this.#dispensable();
    const machine = choices[randomInt(this.#random, choices.length)];
    const memberId = machine?.life?.node.group()?.status().memberId;
    if (machine === undefined || memberId === undefined || machine.disk.isFull) return;
    const kind = DAMAGES[randomInt(this.#random, DAMAGES.length)] ?? 'record';
    this.#cluster.crash(machine, 'process', { kind: 'kept' });
    this.#cluster.trace.note(`damage ${machine.name}: ${kind}`);
    await damage(machine, kind);
    this.#retired.add(memberId);
    this.#open.add(machine);
    this.#start(machine);
  }

  /** A snapshot with other members or keys is replaced: it may be beyond what a manager can detect or recover from. */
  async #snapshotOrRestore(): Promise<void> {
    for (const machine of this.#dispensable()) {
      const status = machine.life?.node.group()?.status();
      if (status === undefined || machine.disk.isFull) continue;
      const members = status.members.map(({ raftId, addr }) => `${raftId}@${addr}`).join();
      const snapshot = this.#snapshots.get(machine);
      if (snapshot?.members !== members || (await keyOn(snapshot.disk)) !== (await keyOn(machine.disk))) {
        this.#snapshots.set(machine, { disk: machine.disk.copy(), members });
      } else if (this.#random.float() < RESTORE_SHARE / status.members.length) {
        restoreDisk(this.#cluster, machine, snapshot.disk);
        this.#restored.set(machine, status);
        this.#open.add(machine);
        return this.#start(machine);
      }
    }
  }

  #followRestored(): void {
    for (const [machine, { memberId, lastIndex }] of this.#restored) {
      const node = machine.life?.node;
      if (node?.view().refusal !== undefined) this.#retired.add(memberId);
      else if ((node?.group()?.status().appliedIndex ?? 0n) < lastIndex) continue;
      this.#restored.delete(machine);
    }
  }

  /** A node ends, and is started again, if the command still holds the lock of its log. */
  excusesEnd(machine: SimMachine, error: unknown): boolean {
    return this.#open.has(machine) && errorText(error).includes('raft is in use by another process');
  }

  /** Gives the command now and then. @throws Error if a member that was damaged takes part again. */
  check(): void {
    this.#followRestored();
    for (const [life, machine] of this.#busy) {
      if (life.ended === undefined) continue;
      // The command has ended with the clock of its node. Only a kill frees its lock.
      this.#cluster.crash(machine, 'process', { kind: 'kept' });
      this.#busy.delete(life);
    }
    for (const machine of this.#cluster.machines.values()) {
      const { life, name } = machine;
      const memberId = life?.node.group()?.status().memberId;
      if (this.#retired.has(memberId ?? 0n)) throw new Error(`${name} is member ${memberId} again, without its log`);
      if (memberId !== undefined && !this.#restored.has(machine)) this.#open.delete(machine);
      const refusal = life?.node.view().refusal;
      if (life === undefined || refusal === undefined || refusal === nodeRemoved().message) continue;
      if (!this.#open.has(machine)) throw new Error(`${name} refuses a log that nobody has damaged`);
      if (!this.#busy.has(life) && this.#random.float() < COMMAND_SHARE) void this.#command(machine, life);
    }
  }

  async #command(machine: SimMachine, life: Life): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    this.#busy.set(life, machine);
    if (random.float() < CRASH_SHARE) {
      cluster.crashAtDiskOperation(machine, randomInt(random, 40), 'machine', { kind: 'random', random });
    }
    const outcome = await recover(cluster, machine, life.node.unlockKey()).catch(errorText);
    cluster.trace.note(`recover ${machine.name}: ${outcome}`);
    this.#busy.delete(life);
  }

  /** The managers without which the sound ones are a quorum, also in the view of one that lags. */
  #dispensable(): readonly SimMachine[] {
    const { leader, serving } = this.#cluster;
    const status = leader?.life?.node.group()?.status();
    if (status === undefined || status.isChanging) return [];
    const isWanted = ({ nodeId }: SimMachine): boolean =>
      this.#cluster.view((tx) => tx.get('node', nodeId))?.spec?.desiredRole === NodeRole.MANAGER;
    const sound = serving.filter(
      (one) => isWanted(one) && one.life?.node.group()?.status().appliedIndex === status.lastIndex,
    );
    // A manager that joins counts toward the quorum before it can vote.
    const joining = [...this.#cluster.machines.values()].filter(
      (one) => one.nodeId === '' || (isWanted(one) && status.members.every(({ nodeId }) => nodeId !== one.nodeId)),
    );
    return (sound.length - 1) * 2 > status.members.length + joining.length ? sound : [];
  }
}
