import type { Cluster } from '../../../src/api/index.js';
import { errorText, isSwarmError } from '../../../src/base/index.js';
import { MANAGER_SUBSYSTEM, NOT_JOINED } from '../../../src/manager/index.js';
import { by, type ReadTransaction, type StoreEvent } from '../../../src/store/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import type { DiskFailure, DiskOperation, SimDisk } from '../../../src/sim/disk.js';
import type { SimMachine, StartOptions } from '../../../src/sim/machine.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';

/** Wait before a node that ended is restarted, as init systems do. */
const PAUSE_MS = 3_000;

/** Starts nodes like an operator would, and checks that nodes only end for expected reasons. */
export class StartOfNodes implements StoreWatcher {
  readonly #cluster: SimCluster;
  readonly #mayEnd: (machine: SimMachine, error: unknown) => boolean;
  /** Why a machine's node may end. */
  readonly #expected = new Map<SimMachine, string>();
  /** Disks with an injected failure. */
  readonly #failing = new WeakSet<SimDisk>();
  /** All unlock keys so far, newest last. Undefined means none. */
  readonly #keys: (Uint8Array | undefined)[] = [undefined];
  /** Number of failed attempts with unlock keys, which selects the next key. */
  readonly #tries = new Map<SimMachine, number>();
  readonly #endedMs = new Map<SimMachine, number>();
  readonly #options = new Map<SimMachine, StartOptions>();

  /** @param mayEnd whether a node may end with this error, and is only started again. */
  constructor(cluster: SimCluster, mayEnd: (machine: SimMachine, error: unknown) => boolean) {
    this.#cluster = cluster;
    this.#mayEnd = mayEnd;
  }

  /** Makes the next disk operation of this kind fail once. */
  failDisk({ disk }: SimMachine, kind: DiskOperation['kind'], failure: DiskFailure): void {
    disk.failNext(kind, failure);
    this.#failing.add(disk);
  }

  /** Allows the node to end once. */
  expectEnd(machine: SimMachine, why: string): void {
    this.#expected.set(machine, why);
  }

  /** Starts to stop a node gracefully. */
  stop(machine: SimMachine): void {
    this.#cluster.trace.note(`stop ${machine.name}`);
    this.expectEnd(machine, 'it was asked to');
    void machine.stop();
  }

  /** Starts a node with the next possible unlock key. @param options also used for later starts. */
  start(machine: SimMachine, options?: StartOptions): void {
    if (options !== undefined) this.#options.set(machine, { ...this.#options.get(machine), ...options });
    const key = this.#keys.at(-1 - ((this.#tries.get(machine) ?? 0) % this.#keys.length));
    if (machine.nodeId === '' && machine.joinOptions !== undefined) this.#nameManager(machine);
    this.#cluster.start(machine, {
      ...this.#options.get(machine),
      ...(key === undefined ? {} : { unlockKey: key }),
    });
  }

  /** Starts all nodes that are down. Those that have just ended must wait a little. */
  startAll(): void {
    const nowMs = this.#cluster.clock.monotonicMs();
    for (const machine of this.#cluster.machines.values()) {
      if (this.#isStranded(machine)) {
        this.#nameManager(machine);
        this.#cluster.crash(machine, 'process', { kind: 'kept' });
      }
      if (machine.life !== undefined || nowMs < (this.#endedMs.get(machine) ?? -PAUSE_MS) + PAUSE_MS) continue;
      this.start(machine);
    }
  }

  /** Checks nodes that have ended. @throws Error if a node ended for no expected reason. */
  check(): void {
    for (const machine of this.#cluster.machines.values()) {
      // A key may be committed while nobody leads.
      const cluster = machine.life?.node.cluster();
      if (cluster !== undefined) this.#noteKey(cluster);
      const { lastEnd } = machine;
      if (lastEnd === undefined) continue;
      machine.lastEnd = undefined;
      this.#endedMs.set(machine, this.#cluster.clock.monotonicMs());
      this.#judge(machine, lastEnd.error);
    }
  }

  #judge(machine: SimMachine, error: unknown): void {
    if (isLocked(error)) {
      const tries = (this.#tries.get(machine) ?? 0) + 1;
      if (tries > 4 * this.#keys.length) throw new Error(`${machine.name} opens with no key`, { cause: error });
      this.#tries.set(machine, tries);
      return;
    }
    const mayFail = this.#failing.has(machine.disk) || machine.disk.hasLackedSpace;
    if (mayFail && /E(IO|NOSPC)/.test(errorText(error))) return;
    // A node that never joined may have an outdated token, or find no manager.
    if (this.#expected.delete(machine) || machine.nodeId === '') return;
    if (isSwarmError(error) && error.details['kind'] === NOT_JOINED) return;
    if (this.#mayEnd(machine, error)) return;
    throw new Error(`${machine.name} ended by itself: ${errorText(error)}`, { cause: error });
  }

  /** Records the key of a new leader. */
  begin(tx: ReadTransaction): void {
    for (const cluster of tx.find('cluster', by.all())) this.#noteKey(cluster);
  }

  /**
   * Records a new key at its commit, as if an operator had requested it then. The leader may lock itself and crash
   * before any client can ask, and without a quorum no other manager can answer.
   */
  event(event: StoreEvent): void {
    if (event.kind !== 'commit' && event.table === 'cluster') this.#noteKey(event.object);
  }

  #noteKey({ unlockKeys }: Cluster): void {
    const key = unlockKeys.find(({ subsystem }) => subsystem === MANAGER_SUBSYSTEM)?.key;
    if (key === undefined || key.length === 0) return;
    const isKnown = this.#keys.some((known) => known !== undefined && Buffer.compare(known, key) === 0);
    if (!isKnown) this.#keys.push(key);
  }

  /**
   * Whether a running node knows no present manager: all that it knew were replaced or moved while it was away. Only
   * the operator can name another one, as for a stock node. A running member is found by its leader.
   */
  #isStranded({ life, nodeId }: SimMachine): boolean {
    const members = this.#cluster.leader?.life?.node.group()?.status().members;
    if (life === undefined || nodeId === '' || members === undefined) return false;
    const isDamaged = life.node.view().refusal !== undefined;
    if (!isDamaged && members.some((member) => member.nodeId === nodeId)) return false;
    const known = life.node.group()?.status().members ?? life.node.view().managers.flatMap(({ peer }) => peer ?? []);
    const others = known.filter((peer) => peer.nodeId !== nodeId);
    return others.length > 0 && !members.some(({ addr }) => others.some((peer) => peer.addr === addr));
  }

  /** Gives a node the address of a present manager, and the token for its role. */
  #nameManager(machine: SimMachine): void {
    const manager = this.#cluster.serving.find((serving) => serving !== machine);
    if (manager === undefined) return;
    const role = machine.name.startsWith('m') ? 'manager' : 'worker';
    const joinToken = this.#cluster.joinToken(role);
    machine.joinOptions = { ...machine.joinOptions, joinAddr: manager.addr, joinToken };
  }
}

function isLocked(error: unknown): boolean {
  return errorText(error).includes('node is locked');
}
