import { describe, expect, it, vi } from 'vitest';

import { NodeRole } from '../../../src/api/index.js';
import { withoutDataKeys } from '../../../src/manager/index.js';
import { forgetMembership } from '../../../src/node/forget-membership.js';
import { PRESENT, STATE_DIR, type SimMachine, type StartOptions } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { earlierProgram } from '../releases/earlier-program.js';
import { STOCK } from '../releases/stock-program.js';
import { damage, DAMAGES, recover, restoreDisk } from './log-damage.js';
import { removeNode, setRole } from './quorum-operator.js';
import { QuorumWorld } from './quorum-world.js';

const RAFT = `${STATE_DIR}/raft`;
const KEY = `${STATE_DIR}/certificates/swarm-node.key`;

class World extends QuorumWorld {
  manager(at: number): SimMachine {
    return this.managers[at] as SimMachine;
  }

  /** Restarts a manager with damaged files, and waits for its refusal. Returns its member id. */
  async break(machine: SimMachine, kind: (typeof DAMAGES)[number] = 'record', options?: StartOptions): Promise<bigint> {
    const memberId = machine.life?.node.group()?.status().memberId ?? 0n;
    this.cluster.crash(machine, 'process', { kind: 'kept' });
    await damage(machine, kind);
    const { node } = this.cluster.start(machine, options);
    await this.cluster.until(() => node.view().refusal !== undefined, 10_000, 'the refusal');
    return memberId;
  }

  /** Starts a manager, and waits until it refuses its outdated log. */
  async startOutdated(machine: SimMachine): Promise<void> {
    const { node } = this.cluster.start(machine);
    await this.cluster.until(() => node.view().logFault === 'outdated', 20_000, 'the refusal');
  }

  /** Acknowledges a service that only the leader and one follower have. The snapshots are from before. */
  async writeWithoutOne() {
    const [leader, others] = this.leaderAndOthers();
    const [follower, lagging] = others as [SimMachine, SimMachine];
    const snapshots = { leader: leader.disk.copy(), follower: follower.disk.copy() };
    await this.cluster.stop(lagging);
    await this.storeService(1);
    await this.step(2_000);
    return { leader, follower, lagging, snapshots };
  }

  services(): number {
    return this.cluster.view((tx) => tx.find('service', by.all())).length;
  }

  recover(machine: SimMachine, unlockKey?: Uint8Array): Promise<string | undefined> {
    return this.cluster.wait(recover(this.cluster, machine, unlockKey));
  }

  /** The removed member ids, once all managers agree. */
  async removed(): Promise<readonly bigint[] | undefined> {
    const isBack = ({ life }: SimMachine): boolean =>
      life?.node.control() !== undefined || life?.node.view().role === 'swarm-worker';
    await this.cluster.until(() => this.managers.every(isBack), 120_000, 'all managers serve');
    await this.settle();
    return this.cluster.leader?.life?.node.group()?.status().removed;
  }
}

async function filesOf(machine: SimMachine, raft: string): Promise<readonly string[]> {
  const disk = machine.disk.copy();
  const files = [];
  for (const part of ['wal', 'snap']) {
    for (const { name } of await disk.list(`${raft}/${part}`)) {
      files.push(name, Buffer.from(await disk.readFile(`${raft}/${part}/${name}`)).toString('base64'));
    }
  }
  return files;
}

describe('a manager with a damaged log', () => {
  it('keeps its tasks until the operator comes, and returns as a new member from each kind of damage', async () => {
    const world = await new World(1).begin(3, 0, { snapshotIntervalEntries: 5, keepEntriesForSlowFollowers: 1 });
    await world.createService(3);
    const [machine, tasks] = [world.manager(0), world.running()];
    for (const [at, kind] of DAMAGES.entries()) {
      const old = await world.break(machine, kind);
      const found = ['checksum of the header', 'a record is damaged', '.snap is damaged', 'the log is missing'][at];
      expect(machine.life?.node.view().refusal).toContain(found);
      if (at === 0) await world.step(60_000);
      const files = await filesOf(machine, RAFT);
      expect(await world.recover(machine)).toBe(`${RAFT}.damaged-${at + 1}`);
      expect(await world.recover(machine)).toBeUndefined();
      expect(await world.removed()).toContain(old);
      expect(await filesOf(machine, `${RAFT}.damaged-${at + 1}`)).toEqual(files);
      expect(world.running()).toEqual(tasks);
    }
  });

  it.each([
    ['rename', 'lost'],
    ['syncDirectory', 'lost'],
    ['syncDirectory', 'kept'],
  ] as const)('recovers by the same command after a crash at its %s (unsynced: %s)', async (step, kind) => {
    const world = await new World(2).begin(3, 0);
    const machine = world.manager(0);
    const old = await world.break(machine);
    machine.disk.intercept = (operation) => {
      const isOwn = [STATE_DIR, RAFT, `${RAFT}.damaged-1`].includes(operation.path);
      if (operation.kind === step && isOwn) world.cluster.crash(machine, 'machine', { kind });
    };
    recover(world.cluster, machine).catch(() => undefined);
    await world.cluster.until(() => machine.life === undefined, 30_000, 'the crash');
    expect(world.cluster.leader?.life?.node.group()?.status().removed).toEqual([old]);
    await world.recover(machine);
    world.cluster.start(machine);
    expect(await world.removed()).toEqual([old]);
    expect(await machine.disk.exists(`${RAFT}.damaged-1/wal`)).toBe(true);
  });

  it('returns as a new member without any log, also to a leader that has never heard from it', async () => {
    const world = await new World(7).begin(3, 0);
    const machine = world.cluster.leader as SimMachine;
    const old = machine.life?.node.group()?.status().memberId;
    await world.cluster.stop(machine);
    await machine.disk.remove(RAFT);
    await world.step(30_000);
    const [first, second] = world.managers.filter((other) => other !== machine) as [SimMachine, SimMachine];
    for (const other of [first, second]) await world.cluster.stop(other);
    for (const other of [first, second, machine]) world.cluster.start(other);
    expect(await world.removed()).toEqual([old]);
  });

  it('recovers together with a second one of five', async () => {
    const world = await new World(3).begin(5, 0);
    const [a, b] = [world.manager(0), world.manager(1)];
    const old = new Set([await world.break(a), await world.break(b)]);
    await world.cluster.wait(Promise.all([recover(world.cluster, a), recover(world.cluster, b)]));
    expect(new Set(await world.removed())).toEqual(old);
  });

  it('changes nothing as one of two, and recovers once the other has gone on by force', async () => {
    const world = await new World(4).begin(2, 0);
    const [sound, machine] = [world.manager(0), world.manager(1)];
    const old = await world.break(machine);
    const files = await filesOf(machine, RAFT);
    await expect(world.recover(machine)).rejects.toThrow(/it does not lead.*--force-new-cluster.*swarmd --restore/s);
    expect(await filesOf(machine, RAFT)).toEqual(files);
    await world.cluster.stop(sound);
    world.cluster.start(sound, { forceNewCluster: true });
    await world.recover(machine);
    expect(await world.removed()).toEqual([old]);
  });

  it('needs the unlock key if it is locked', async () => {
    const world = await new World(5).begin(3, 0, { autoLockManagers: true });
    const machine = world.manager(1);
    const unlockKey = machine.life?.node.unlockKey() as Uint8Array;
    const old = await world.break(machine, 'record', { unlockKey });
    await expect(world.recover(machine)).rejects.toThrow('locked');
    await expect(world.recover(machine, new Uint8Array(32))).rejects.toThrow('locked');
    await world.recover(machine, unlockKey);
    expect(await world.removed()).toEqual([old]);
  });

  it('can be demoted instead', async () => {
    const world = await new World(6).begin(3, 0);
    const machine = world.manager(1);
    const old = await world.break(machine);
    await world.cluster.wait(world.operator.insist('demote', setRole(machine.nodeId, NodeRole.WORKER)));
    expect(await world.removed()).toEqual([old]);
    expect(machine.life?.node.view()).toMatchObject({ role: 'swarm-worker', refusal: undefined });
    await expect(world.recover(machine)).rejects.toThrow('holds a worker');
  });

  it('loses the key of the damaged files if it is demoted before it returns', async () => {
    const world = await new World(6).begin(3, 0);
    const machine = world.manager(1);
    await world.break(machine);
    await world.cluster.stop(machine);
    await world.recover(machine);
    const keyFiles = { updateHeaders: vi.fn() };
    await forgetMembership(STATE_DIR, { disk: machine.disk.copy(), keyFiles });
    expect(keyFiles.updateHeaders).toHaveBeenCalledWith(withoutDataKeys);
  });

  it('stops waiting if it was removed from the swarm', async () => {
    const world = await new World(6).begin(3, 0);
    const machine = world.manager(1);
    const { nodeId } = machine;
    await world.break(machine);
    await world.cluster.stop(machine);
    await world.cluster.wait(world.operator.insist('demote', setRole(nodeId, NodeRole.WORKER)));
    await world.step(30_000);
    await world.cluster.wait(world.operator.insist('remove', removeNode(nodeId)));
    const { node } = world.cluster.start(machine);
    await world.step(30_000);
    expect(node.view().refusal).toBeUndefined();
  });

  it.each([
    ['stock Docker', () => STOCK],
    ['the previous release', earlierProgram],
  ])('recovers under a leader of %s', async (_, program) => {
    const world = await new World(7, program()).begin(3, 0);
    const machine = world.manager(0);
    machine.program = PRESENT;
    const old = await world.break(machine);
    await world.recover(machine);
    expect(await world.removed()).toEqual([old]);
  });
});

describe('a manager that goes back to a disk snapshot', () => {
  it('forms no quorum with one that lags, also after a restart, and returns as a new member', async () => {
    const world = await new World(11).begin(3, 0);
    const { leader, follower, lagging, snapshots } = await world.writeWithoutOne();
    const old = follower.life?.node.group()?.status().memberId;
    restoreDisk(world.cluster, follower, snapshots.follower);
    await world.startOutdated(follower);
    for (const machine of [leader, follower]) world.cluster.crash(machine, 'machine');
    world.cluster.start(lagging);
    await world.startOutdated(follower);
    await world.step(20_000);
    expect(world.cluster.leader).toBeUndefined();
    world.cluster.start(leader);
    await world.recover(follower);
    expect(await world.removed()).toEqual([old]);
    expect(world.services()).toBe(1);
  });

  it.each([1, 2, 3, 4])(
    'was the leader, and elects nobody who lacks what another has reported (seed %i)',
    async (seed) => {
      const world = await new World(seed).begin(3, 0);
      const { leader, follower, lagging, snapshots } = await world.writeWithoutOne();
      restoreDisk(world.cluster, leader, snapshots.leader);
      world.cluster.start(leader);
      await world.step(700);
      world.cluster.crash(follower, 'machine');
      world.cluster.start(lagging);
      await world.step(10_000);
      expect(world.cluster.leader).toBeUndefined();
      world.cluster.start(follower);
      expect(await world.removed()).toEqual([]);
      expect(world.services()).toBe(1);
    },
  );

  it('catches up by itself as one of two', async () => {
    const world = await new World(12).begin(2, 0);
    const snapshot = world.manager(1).disk.copy();
    await world.createService(1);
    restoreDisk(world.cluster, world.manager(1), snapshot);
    world.cluster.start(world.manager(1));
    expect(await world.removed()).toEqual([]);
    expect(world.services()).toBe(1);
  });

  it('can force a new cluster if it is the last one, and then starts as usual', async () => {
    const world = await new World(13).begin(3, 0);
    const [machine, snapshot] = [world.manager(1), world.manager(1).disk.copy()];
    await world.cluster.wait(world.cluster.addWorker().life?.node.ready ?? Promise.resolve());
    restoreDisk(world.cluster, machine, snapshot);
    await world.startOutdated(machine);
    for (const other of [world.manager(0), world.manager(2)]) world.cluster.crash(other, 'machine');
    for (const forceNewCluster of [true, false]) {
      await world.cluster.stop(machine);
      await world.cluster.wait(world.cluster.start(machine, { forceNewCluster }).node.ready);
      expect(machine.life?.node.group()?.isLeading).toBe(true);
    }
  });

  it('stops if it was the only manager at that time', async () => {
    const world = await new World(14).begin(1, 0);
    const [machine, snapshot] = [world.manager(0), world.manager(0).disk.copy()];
    for (let i = 0; i < 2; i++)
      await world.cluster.wait(world.cluster.addPeerManager().life?.node.ready ?? Promise.resolve());
    await world.settle();
    restoreDisk(world.cluster, machine, snapshot);
    await world.step(5_000);
    world.cluster.start(machine);
    await world.cluster.until(() => machine.lastEnd !== undefined, 20_000, 'its end');
    expect(machine.lastEnd?.error).toMatchObject({ message: expect.stringContaining('has lost entries') });
  });
});

it('recovery refuses a running manager, a sound log, a wrong key of the log and an empty directory', async () => {
  const world = await new World(8).begin(3, 0);
  const machine = world.manager(1);
  await expect(world.recover(machine)).rejects.toThrow('in use by a running manager');
  await world.cluster.stop(machine);
  const files = await filesOf(machine, RAFT);
  await expect(world.recover(machine)).rejects.toThrow('is not damaged');
  const key = new TextDecoder().decode(await machine.disk.readFile(KEY));
  const writeHeader = (header: string): Promise<void> =>
    machine.disk.writeFileAtomic(KEY, Buffer.from(key.replace(/^raft-dek: .*\n/m, header)), 0o600);
  await writeHeader(`raft-dek: ${Buffer.alloc(32).toString('base64')}\n`);
  await expect(world.recover(machine)).rejects.toThrow('the log cannot be decrypted');
  await writeHeader('');
  await expect(world.recover(machine)).rejects.toThrow('has no key for the log');
  await expect(world.recover(world.cluster.addHost())).rejects.toThrow('holds no node');
  expect(await filesOf(machine, RAFT)).toEqual(files);
  expect(world.cluster.leader?.life?.node.group()?.status().removed).toEqual([]);
});
