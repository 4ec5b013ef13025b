import { describe, expect, it } from 'vitest';

import { NodeRole } from '../../../src/api/index.js';
import { STATE_DIR, type SimMachine } from '../../../src/sim/machine.js';
import { activate, changeCluster, setRole } from './quorum-operator.js';
import { QuorumWorld } from './quorum-world.js';

const CALL = { signal: new AbortController().signal };
const SEEDS = Array.from({ length: Number(process.env['SIM_SEEDS'] ?? 3) }, (_, i) => i + 1);

/** Maximum time without a leader after a crash. Our managers detect it within one or two seconds. */
const ELECTION_MS_MAX = 3_000;

describe('a cluster of several managers', () => {
  it.each(SEEDS)('has another leader soon after the leader dies, and disturbs no task (seed %i)', async (seed) => {
    const world = await new QuorumWorld(seed).begin(3, 3);
    await world.createService(3);
    const [leader] = world.leaderAndOthers();
    const before = world.running();
    const elsewhere = before.filter((id) => !leader.executor.running().includes(id));
    const isSilent = seed % 2 === 0;
    world.cluster.crash(leader, isSilent ? 'machine' : 'process', { kind: 'kept' });
    const hasNewLeader = (): boolean => world.cluster.leader !== undefined && world.cluster.leader !== leader;
    await world.timeUntil(hasNewLeader, ELECTION_MS_MAX, 'another leader');
    // The new leader asks all nodes to report again. Agents that were connected to or through the old one do so at
    // once.
    await world.step(500);
    const isBack = ({ nodeId }: SimMachine): boolean => world.stateOf(nodeId) === 'READY';
    const others = [...world.cluster.machines.values()].filter((machine) => machine !== leader);
    // After a silent crash, connected agents only notice when a heartbeat is not answered.
    await world.timeUntil(() => others.every(isBack), isSilent ? 16_000 : 3_000, 'the other nodes report again');
    await world.step(6_000);
    expect(world.running().filter((id) => elsewhere.includes(id))).toEqual(elsewhere.toSorted());
    world.cluster.start(leader);
    await world.settle();
  });

  it.each(SEEDS)('demotes its leader within seconds (seed %i)', async (seed) => {
    const world = await new QuorumWorld(seed).begin(3, 1);
    const [leader] = world.leaderAndOthers();
    await world.cluster.wait(world.operator.insist('demote', setRole(leader.nodeId, NodeRole.WORKER)));
    const isWorker = (): boolean => {
      const view = leader.life?.node.view();
      return view?.role === 'swarm-worker' && !view.hasManager;
    };
    await world.timeUntil(isWorker, 5_000, 'it is a worker');
    await world.settle();
    // The log has secrets of the whole cluster, and its key is in a header of the node key.
    expect(await leader.disk.exists(`${STATE_DIR}/raft`)).toBe(false);
    const key = await world.cluster.wait(leader.disk.readFile(`${STATE_DIR}/certificates/swarm-node.key`));
    expect(new TextDecoder().decode(key)).not.toContain('raft-dek');
    await world.cluster.wait(world.operator.insist('promote', setRole(leader.nodeId, NodeRole.MANAGER)));
    await world.timeUntil(() => leader.life?.node.control() !== undefined, 5_000, 'it is a manager again');
    await world.settle();
  });

  it.each([0, 2_000, 4_000])('promotes its former leader, even if that is stuck for %i ms', async (holdMs) => {
    const world = await new QuorumWorld(14).begin(2, 2);
    const [leader, [other]] = world.leaderAndOthers();
    if (other === undefined) throw new Error('no other manager');
    await world.cluster.wait(world.operator.insist('demote', setRole(leader.nodeId, NodeRole.WORKER)));
    await world.settle();
    await world.cluster.wait(world.operator.insist('promote', setRole(leader.nodeId, NodeRole.MANAGER)));
    const members = (): number | undefined => other.life?.node.group()?.status().members.length;
    await world.timeUntil(() => members() === 2, 5_000, 'it joins');
    // From now on, an election needs both managers.
    leader.holdDisk(holdMs);
    await world.timeUntil(() => leader.life?.node.control() !== undefined, 15_000, 'it is a manager again');
    await world.settle();
  });

  it('takes back no demoted manager that learns of its removal late and stops slowly', async () => {
    const world = await new QuorumWorld(12).begin(3, 0);
    const [leader, [near, far]] = world.leaderAndOthers();
    if (near === undefined || far === undefined) throw new Error('no other managers');
    const members = (): readonly string[] =>
      (leader.life?.node.group()?.status().members ?? []).map(({ nodeId }) => nodeId);
    world.cluster.network.partition([far.host], [leader.host, near.host]);
    for (const { name, nodeId } of [far, near]) {
      await world.cluster.wait(world.operator.insist(`demote ${name}`, setRole(nodeId, NodeRole.WORKER)));
      await world.timeUntil(() => !members().includes(nodeId), 20_000, `${name} leaves the group`);
    }
    far.holdDisk(4_000);
    world.cluster.network.heal();
    await world.step(5_000);
    // A member that is about to forget its log would cost the leader its majority permanently.
    expect(members()).toEqual([leader.nodeId]);
    await world.settle();
    expect(far.life?.node.view()).toMatchObject({ role: 'swarm-worker', hasManager: false });
  });

  it('takes back no demoted manager that restarts with its old certificate', async () => {
    const world = await new QuorumWorld(13).begin(2, 0);
    const [leader, [other]] = world.leaderAndOthers();
    if (other === undefined) throw new Error('no other manager');
    const group = () => leader.life?.node.group()?.status();
    await world.cluster.wait(world.operator.insist('demote', setRole(other.nodeId, NodeRole.WORKER)));
    await world.timeUntil(() => group()?.members.length === 1, 5_000, 'it leaves the group');
    world.cluster.crash(other, 'process', { kind: 'kept' });
    await world.cluster.wait(other.disk.remove(`${STATE_DIR}/raft`));
    world.cluster.start(other);
    await world.settle();
    expect(other.life?.node.view()).toMatchObject({ role: 'swarm-worker', hasManager: false });
    expect(group()?.removed).toHaveLength(1);
  });

  it('takes in a second manager that starts so slowly that the first one stops leading', async () => {
    const world = await new QuorumWorld(14).begin(1, 0);
    const [leader] = world.leaderAndOthers();
    const group = () => leader.life?.node.group()?.status();
    const joiner = world.cluster.addPeerManager();
    await world.timeUntil(() => group()?.members.length === 2, 10_000, 'it joins');
    joiner.diskSlowness = 500;
    await world.timeUntil(() => group()?.isLeading === false, 10_000, 'the first one stops leading');
    joiner.diskSlowness = 1;
    await world.settle();
  });

  it.each([0, 1, 5])('takes in a second manager that was killed %i ms after it had joined', async (delayMs) => {
    const world = await new QuorumWorld(14).begin(1, 0);
    const [leader] = world.leaderAndOthers();
    const joiner = world.cluster.addPeerManager();
    const hasJoined = (): boolean => leader.life?.node.group()?.status().members.length === 2;
    await world.timeUntil(hasJoined, 10_000, 'it joins');
    await world.step(delayMs);
    world.cluster.crash(joiner, 'process', { kind: 'kept' });
    await world.step(5_000);
    world.cluster.start(joiner, joiner.joinOptions);
    await world.settle();
    expect(hasJoined()).toBe(true);
  });

  it('lets no node that joins while it is demoted become a worker before it has left the group', async () => {
    const world = await new QuorumWorld(14).begin(1, 1);
    const [leader] = world.leaderAndOthers();
    const [joiner] = world.cluster.workers;
    if (joiner === undefined) throw new Error('no worker');
    const { nodeId } = joiner;
    await world.cluster.wait(world.operator.insist('promote', setRole(nodeId, NodeRole.MANAGER)));
    await world.timeUntil(() => joiner.life?.node.view().hasManager === true, 10_000, 'it starts its manager');
    // It joins while the leader is still writing the demotion.
    leader.diskSlowness = 500;
    const demotion = world.operator.insist('demote', setRole(nodeId, NodeRole.WORKER));
    const isWorker = (): boolean => world.cluster.view((tx) => tx.get('node', nodeId))?.role === NodeRole.WORKER;
    await world.timeUntil(isWorker, 30_000, 'it is a worker');
    expect(leader.life?.node.group()?.status()).toMatchObject({ members: [{ nodeId: leader.nodeId }] });
    expect(leader.life?.node.group()?.status().removed).toHaveLength(1);
    leader.diskSlowness = 1;
    await world.cluster.wait(demotion);
    await world.settle();
  });

  it('has a new leader without an election timeout when the old one is stopped', async () => {
    const world = await new QuorumWorld(4).begin(3, 2);
    const [leader] = world.leaderAndOthers();
    void leader.stop();
    const hasNewLeader = (): boolean => world.cluster.leader !== undefined && world.cluster.leader !== leader;
    expect(await world.timeUntil(hasNewLeader, 1_000, 'another leader')).toBeLessThan(500);
    await world.cluster.until(() => leader.life === undefined, 10_000, 'the end');
    expect(leader.lastEnd?.error).toBeUndefined();
    world.cluster.start(leader);
    await world.settle();
  });

  it('loses no change that is forwarded to a leader which crashes and restarts at once', async () => {
    const timing = { mode: 'stock' } as const;
    const world = await new QuorumWorld(10).begin(3, 0, { timing });
    const [leader, [other]] = world.leaderAndOthers();
    world.cluster.crash(leader, 'process', { kind: 'kept' });
    leader.diskSlowness = 50;
    world.cluster.start(leader, { timing });
    const created: Promise<string | undefined>[] = [];
    for (let i = 0; i < 100; i++) {
      const spec = { annotations: { name: `config-${i}` }, data: new Uint8Array(1) };
      const creation = world.cluster.control(other).createConfig({ spec }, CALL);
      created.push(
        creation.then(
          ({ config }) => config?.id,
          () => undefined,
        ),
      );
      await world.cluster.step(25);
    }
    leader.diskSlowness = 1;
    await world.settle();
    const acknowledged = (await Promise.all(created)).filter((id) => id !== undefined);
    expect(acknowledged).not.toEqual([]);
    const lost = acknowledged.filter((id) => world.cluster.view((tx) => tx.get('config', id)) === undefined);
    expect(lost).toEqual([]);
  });

  it('accepts a manager that has lost its log as a new member', async () => {
    const world = await new QuorumWorld(5).begin(3, 1);
    const [, [victim]] = world.leaderAndOthers();
    if (victim === undefined) throw new Error('no other manager');
    const before = victim.life?.node.group()?.status().memberId;
    world.cluster.crash(victim, 'process', { kind: 'kept' });
    await world.cluster.wait(victim.disk.remove(`${STATE_DIR}/raft`));
    world.cluster.start(victim);
    await world.settle();
    const after = victim.life?.node.group()?.status();
    expect(after?.memberId).not.toBe(before);
    expect(after?.removed).toContain(before);
    expect(after?.members).toHaveLength(3);
  });

  it('finds a manager that has a new address', async () => {
    const world = await new QuorumWorld(6).begin(3, 1);
    const [leader, [other]] = world.leaderAndOthers();
    for (const machine of [other, leader]) {
      if (machine === undefined) throw new Error('no other manager');
      world.cluster.crash(machine, 'process', { kind: 'kept' });
      machine.host = `${machine.host}0`;
      world.cluster.start(machine, { advertiseRemoteApi: machine.addr });
      await world.settle();
      const members = world.cluster.leader?.life?.node.group()?.status().members;
      expect(members?.map(({ addr }) => addr)).toContain(machine.addr);
    }
    expect(world.cluster.leader?.life?.node.group()?.status().removed).toEqual([]);
  });

  it('elects a leader from two managers, even if one has a new address', async () => {
    const world = await new QuorumWorld(11).begin(3, 1);
    const [leader, [moved]] = world.leaderAndOthers();
    if (moved === undefined) throw new Error('no other manager');
    world.cluster.crash(leader, 'machine', { kind: 'kept' });
    world.cluster.crash(moved, 'process', { kind: 'kept' });
    moved.host = `${moved.host}0`;
    world.cluster.start(moved, { advertiseRemoteApi: moved.addr });
    await world.settle();
    const members = world.cluster.leader?.life?.node.group()?.status().members;
    expect(members?.map(({ addr }) => addr)).toContain(moved.addr);
  });

  it.each([0, 5, 10, 15, 20, 25, 30, 35, 40])(
    'accepts a manager that was killed while it joined, at its disk operation %i',
    async (operations) => {
      const world = await new QuorumWorld(100 + operations).begin(2, 0);
      const joiner = world.cluster.addPeerManager();
      const random = world.cluster.random.fork();
      world.cluster.crashAtDiskOperation(joiner, operations, 'machine', { kind: 'random', random });
      await world.step(5_000);
      joiner.atDiskOperation(undefined);
      if (joiner.life === undefined) world.cluster.start(joiner);
      await world.settle();
      expect(world.cluster.leader?.life?.node.group()?.status().members).toHaveLength(3);
    },
  );

  it('accepts a manager that was killed while it joined, and whose only known manager was demoted since', async () => {
    const world = await new QuorumWorld(13).begin(3, 0);
    const [leader] = world.leaderAndOthers();
    const group = leader.life?.node.group();
    const joiner = world.cluster.addPeerManager();
    // Its agent would learn about the other managers.
    joiner.executor.stopEngine('kept');
    await world.timeUntil(() => group?.status().members.length === 4, 5_000, 'it is a member');
    world.cluster.crash(joiner, 'process', { kind: 'kept' });
    await world.cluster.wait(world.operator.insist('demote', setRole(leader.nodeId, NodeRole.WORKER)));
    await world.timeUntil(() => leader.life?.node.view().hasManager === false, 5_000, 'it is a worker');
    world.cluster.start(joiner);
    joiner.executor.startEngine();
    await world.settle();
    expect(joiner.life?.node.view().hasManager).toBe(true);
  });

  it('keeps the tasks of a promoted node that is unreachable as a manager', async () => {
    const world = await new QuorumWorld(10).begin(3, 0);
    const worker = world.cluster.addWorker({ advertiseRemoteApi: '10.9.9.9:2377' });
    await world.settle();
    await world.createService(4);
    await world.cluster.wait(world.operator.insist('promote', setRole(worker.nodeId, NodeRole.MANAGER)));
    await world.step(40_000);
    expect(worker.lastEnd).toBeUndefined();
    expect(world.stateOf(worker.nodeId)).toBe('READY');
    world.cluster.crash(worker, 'process', { kind: 'kept' });
    world.cluster.start(worker, { advertiseRemoteApi: worker.addr });
    await world.settle();
    expect(world.cluster.leader?.life?.node.group()?.status().members).toHaveLength(4);
  });

  it.each([4, 6, 7, 8, 9, 10, 11, 12, 13, 14])(
    'keeps a manager usable that was killed during its demotion, at its disk operation %i',
    async (operations) => {
      const world = await new QuorumWorld(200 + operations).begin(3, 0);
      const [, [demoted]] = world.leaderAndOthers();
      const life = demoted?.life;
      if (demoted === undefined || life === undefined) throw new Error('no other manager');
      const random = world.cluster.random.fork();
      const subscription = life.node.subscribe(() => {
        if (life.node.view().hasManager) return;
        subscription[Symbol.dispose]();
        world.cluster.crashAtDiskOperation(demoted, operations, 'machine', { kind: 'random', random });
      });
      await world.cluster.wait(world.operator.insist('demote', setRole(demoted.nodeId, NodeRole.WORKER)));
      await world.step(5_000);
      demoted.atDiskOperation(undefined);
      if (demoted.life === undefined) world.cluster.start(demoted);
      await world.settle();
      await world.cluster.wait(world.operator.insist('promote', setRole(demoted.nodeId, NodeRole.MANAGER)));
      await world.settle();
      expect(world.cluster.leader?.life?.node.group()?.status().members).toHaveLength(3);
    },
  );

  it.each(SEEDS)('goes on from one manager when the others are gone for good (seed %i)', async (seed) => {
    const world = await new QuorumWorld(seed).begin(3, 3);
    await world.createService(6);
    const [leader, others] = world.leaderAndOthers();
    // Every survivor has all acknowledged changes, because the cluster was idle for a while.
    const survivor = seed % 2 === 0 ? leader : (others[0] ?? leader);
    for (const machine of world.managers) {
      world.cluster.crash(machine, 'machine', { kind: 'kept' });
      if (machine !== survivor) world.cluster.forget(machine);
    }
    const lost = world.managers.filter((machine) => machine !== survivor).map(({ nodeId }) => nodeId);
    await world.step(seed * 2_000);
    world.rules.beginAnew();
    const life = world.cluster.start(survivor, { forceNewCluster: true });
    await world.cluster.wait(life.node.ready);
    expect(world.cluster.leader).toBe(survivor);
    expect(
      life.node
        .group()
        ?.status()
        .members.map(({ nodeId }) => nodeId),
    ).toEqual([survivor.nodeId]);
    const peer = world.cluster.addPeerManager();
    await world.cluster.wait(peer.life?.node.ready ?? Promise.resolve());
    await world.step(30_000);
    for (const nodeId of lost) {
      const remove = (): Promise<unknown> => world.cluster.control().removeNode({ nodeId, force: true }, CALL);
      await world.cluster.wait(world.operator.insist('remove', remove));
    }
    await world.settle();
    expect(world.running()).toHaveLength(6);
  });

  it('opens with its unlock key, even if the key was changed while it was down', async () => {
    const world = await new QuorumWorld(8).begin(3, 1);
    const lock = changeCluster((spec) => ({
      ...spec,
      encryptionConfig: { $typeName: 'docker.swarmkit.v1.EncryptionConfig', autoLockManagers: true },
    }));
    const keyOf = (): Uint8Array => world.cluster.leader?.life?.node.cluster()?.unlockKeys[0]?.key ?? new Uint8Array();
    await world.cluster.wait(world.operator.insist('lock', lock));
    await world.settle();
    const [, [other]] = world.leaderAndOthers();
    if (other === undefined) throw new Error('no other manager');
    const oldKey = keyOf();
    world.cluster.crash(other, 'machine', { kind: 'lost' });
    const rotate = changeCluster((spec) => spec, { managerUnlockKey: true });
    await world.cluster.wait(world.operator.insist('another key', rotate));
    world.cluster.start(other);
    await world.cluster.until(() => other.life === undefined, 10_000, 'it stays locked');
    expect(other.lastEnd?.error).toMatchObject({ message: expect.stringContaining('node is locked') });
    world.cluster.start(other, { unlockKey: oldKey });
    await world.settle();
    world.cluster.crash(other, 'machine', { kind: 'lost' });
    world.cluster.start(other, { unlockKey: keyOf() });
    await world.settle();
  });

  it('refuses requests to a leader without a majority, and elects another leader', async () => {
    const world = await new QuorumWorld(9).begin(3, 1);
    const [leader, others] = world.leaderAndOthers();
    const hosts = others.map(({ host }) => host);
    world.cluster.network.partition(
      [leader.host],
      [...world.cluster.machines.values()].map(({ host }) => host).filter((host) => host !== leader.host),
    );
    const stale = world.cluster.control(leader).listNodes({}, { ...CALL, timeoutMs: 30_000 });
    await expect(world.cluster.wait(stale)).rejects.toThrow();
    await world.step(5_000);
    expect(hosts).toContain(world.cluster.leader?.host);
    world.cluster.network.heal();
    await world.cluster.wait(world.operator.insist('activate', activate(leader.nodeId)));
    await world.settle();
  });
});
