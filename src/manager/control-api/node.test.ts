import { describe, expect, it } from 'vitest';

import {
  NodeRole,
  NodeSpec_Availability,
  NodeSpec_Membership,
  NodeStatus_State,
  RaftMemberStatus_Reachability,
  TaskState,
  timestampFromMs,
  type Node,
} from '../../api/index.js';
import { Code } from '../../base/index.js';
import { LONE_LEADER_STATUS, type GroupMember } from '../../consensus/group/index.js';
import { TRANSACTION_BYTES_MAX } from '../../store/index.js';
import { fakeClock } from '../../store/log.test-helper.js';
import { EXPIRED_CERTIFICATE_GRACE_MS } from './blacklist.js';
import type { GroupView } from './deps.js';
import { testCertificate } from './certificates.test-helper.js';
import { CALL, NOW_MS, bytes, cluster, failure, fixture, node, task, type Fixture } from './fixture.test-helper.js';

const member = (nodeId: string, changes: Partial<GroupMember> = {}): GroupMember => ({
  nodeId,
  raftId: 7n,
  addr: '10.0.0.1:2377',
  leader: false,
  reachable: true,
  program: 'ours',
  matchIndex: undefined,
  ...changes,
});

const raftOf = (members: readonly GroupMember[], canRemove = true): GroupView => ({
  status: () => ({ ...LONE_LEADER_STATUS, memberId: 7n, leaderId: 7n, members }),
  canRemoveMember: () => canRemove,
});

const manager = (id: string): Node => node(id, { spec: { desiredRole: NodeRole.MANAGER }, role: NodeRole.MANAGER });

async function withNodes(f: Fixture, ...nodes: readonly Node[]): Promise<Fixture> {
  await f.put('cluster', cluster());
  for (const object of nodes) await f.put('node', object);
  return f;
}

function demote(f: Fixture, nodeId: string): Promise<unknown> {
  const nodeVersion = f.get('node', nodeId)!.meta!.version!;
  return f.control.updateNode({ nodeId, nodeVersion, spec: { desiredRole: NodeRole.WORKER } }, CALL);
}

describe('promotion', () => {
  it('sets the desired role, and leaves the role to others', async () => {
    const f = await withNodes(fixture({ raft: raftOf([member('m1')]) }), manager('m1'), node('w1'));
    const nodeVersion = f.get('node', 'w1')!.meta!.version!;
    await f.control.updateNode({ nodeId: 'w1', nodeVersion, spec: { desiredRole: NodeRole.MANAGER } }, CALL);
    expect(f.get('node', 'w1')).toMatchObject({ role: NodeRole.WORKER, spec: { desiredRole: NodeRole.MANAGER } });
  });
});

describe('reading nodes', () => {
  it('shows the raft status of managers without storing it', async () => {
    const raft = raftOf([member('m1', { leader: true })]);
    const f = await withNodes(fixture({ raft }), manager('m1'), node('w1'));
    const managerStatus = { raftId: 7n, addr: '10.0.0.1:2377', leader: true, reachability: 2 };
    expect((await f.control.getNode({ nodeId: 'm1' }, CALL)).node?.managerStatus).toMatchObject(managerStatus);
    const { nodes } = await f.control.listNodes({}, CALL);
    expect(nodes[0]?.managerStatus).toMatchObject(managerStatus);
    expect(nodes[1]).toBe(f.get('node', 'w1'));
    expect(f.get('node', 'm1')?.managerStatus).toBeUndefined();
  });

  it('shows the current raft status, and none for nodes that are not members', async () => {
    let members = [member('m1', { leader: true }), member('m2', { raftId: 8n, reachable: false })];
    const raft = { ...raftOf([]), status: () => raftOf(members).status() };
    const stored = (id: string, role: NodeRole): Node =>
      node(id, { role, managerStatus: { raftId: 9n, addr: 'old', leader: true } });
    const f = await withNodes(fixture({ raft }), stored('m1', NodeRole.MANAGER), stored('m2', NodeRole.MANAGER));
    await f.put('node', stored('w1', NodeRole.WORKER));
    const shown = async () =>
      (await f.control.listNodes({}, CALL)).nodes.map(({ managerStatus: status }) =>
        status === undefined
          ? undefined
          : [status.raftId, status.leader, RaftMemberStatus_Reachability[status.reachability]],
      );
    expect(await shown()).toEqual([[7n, true, 'REACHABLE'], [8n, false, 'UNREACHABLE'], undefined]);
    expect((await f.control.getNode({ nodeId: 'w1' }, CALL)).node?.managerStatus).toBeUndefined();
    members = [member('m1'), member('m2', { raftId: 8n, leader: true })];
    expect(await shown()).toEqual([[7n, false, 'REACHABLE'], [8n, true, 'REACHABLE'], undefined]);
  });

  it('selects by the role that nodes have, and by membership', async () => {
    const f = await withNodes(
      fixture({ raft: raftOf([member('m1')]) }),
      manager('m1'),
      node('w1', { spec: { desiredRole: NodeRole.MANAGER, membership: NodeSpec_Membership.ACCEPTED } }),
    );
    const ids = async (filters: object) => (await f.control.listNodes({ filters }, CALL)).nodes.map(({ id }) => id);
    expect(await ids({ roles: [NodeRole.MANAGER] })).toEqual(['m1']);
    expect(await ids({ roles: [NodeRole.WORKER] })).toEqual(['w1']);
    expect(await ids({ roles: [NodeRole.WORKER, NodeRole.MANAGER] })).toEqual(['m1', 'w1']);
    expect(await ids({ memberships: [NodeSpec_Membership.ACCEPTED] })).toEqual(['w1']);
    expect(await ids({ roles: [NodeRole.MANAGER], memberships: [NodeSpec_Membership.ACCEPTED] })).toEqual([]);
  });

  it('needs an id that exists', async () => {
    const { control } = fixture();
    const without = (fields: string) => ({
      code: Code.INVALID_ARGUMENT,
      message: `invalid argument: ${fields} must be given`,
    });
    const invalid = without('node_id, node_version, spec');
    const missing = { code: Code.NOT_FOUND, message: 'node n1 not found' };
    expect(await failure(control.getNode({}, CALL))).toEqual(without('node_id'));
    expect(await failure(control.getNode({ nodeId: 'n1' }, CALL))).toEqual(missing);
    expect(await failure(control.removeNode({}, CALL))).toEqual(without('node_id'));
    expect(await failure(control.removeNode({ nodeId: 'n1' }, CALL))).toEqual(missing);
    const nodeVersion = { index: 1n };
    expect(await failure(control.updateNode({ nodeVersion, spec: {} }, CALL))).toEqual(invalid);
    expect(await failure(control.updateNode({ nodeId: 'n1', spec: {} }, CALL))).toEqual(invalid);
    expect(await failure(control.updateNode({ nodeId: 'n1', nodeVersion }, CALL))).toEqual(invalid);
    expect(await failure(control.updateNode({ nodeId: 'n1', nodeVersion, spec: {} }, CALL))).toEqual(missing);
  });
});

describe('updateNode', () => {
  it('refuses unknown enum values', async () => {
    const f = await withNodes(fixture(), node('w1'));
    const unknown = 7 as never;
    const nodeVersion = f.get('node', 'w1')!.meta!.version!;
    const message = (spec: NonNullable<Parameters<typeof f.control.updateNode>[0]['spec']>) =>
      failure(f.control.updateNode({ nodeId: 'w1', nodeVersion, spec }, CALL));
    expect(await message({ availability: unknown })).toEqual({
      code: Code.INVALID_ARGUMENT,
      message: 'availability: 7 is unknown; allowed are 0 (ACTIVE), 1 (PAUSE), 2 (DRAIN)',
    });
    expect((await message({ desiredRole: unknown }))?.message).toMatch(/^desired_role: 7 is unknown/);
    expect((await message({ membership: unknown }))?.message).toMatch(/^membership: 7 is unknown/);
  });

  it('replaces the spec and nothing else', async () => {
    const f = await withNodes(fixture(), node('w1', { status: { state: NodeStatus_State.READY } }));
    const nodeVersion = f.get('node', 'w1')!.meta!.version!;
    const spec = { annotations: { name: '', labels: { a: 'b' } }, availability: NodeSpec_Availability.DRAIN };
    const { node: updated } = await f.control.updateNode({ nodeId: 'w1', nodeVersion, spec }, CALL);
    expect(updated?.spec).toMatchObject(spec);
    expect(updated?.status?.state).toBe(NodeStatus_State.READY);
    expect(updated).toBe(f.get('node', 'w1'));
    expect(await failure(f.control.updateNode({ nodeId: 'w1', nodeVersion, spec }, CALL))).toEqual({
      code: Code.UNKNOWN,
      message: 'update out of sequence',
    });
  });

  it('does not demote the last manager', async () => {
    const f = await withNodes(fixture({ raft: raftOf([member('m1')]) }), manager('m1'), node('w1'));
    expect(await failure(demote(f, 'm1'))).toEqual({
      code: Code.FAILED_PRECONDITION,
      message: 'attempting to demote the last manager of the swarm',
    });
  });

  it('does not count a manager whose demotion is in progress', async () => {
    const leaving = node('m2', { spec: { desiredRole: NodeRole.WORKER }, role: NodeRole.MANAGER });
    const f = await withNodes(fixture({ raft: raftOf([member('m1'), member('m2')]) }), manager('m1'), leaving);
    expect((await failure(demote(f, 'm1')))?.message).toBe('attempting to demote the last manager of the swarm');
  });

  it('demotes a promoted node that has not joined the raft group', async () => {
    const f = await withNodes(fixture({ raft: raftOf([member('m2')], false) }), manager('m1'), manager('m2'));
    expect(await failure(demote(f, 'm1'))).toBeUndefined();
    expect(f.get('node', 'm1')?.spec?.desiredRole).toBe(NodeRole.WORKER);
  });

  it('does not demote a manager where raft cannot be asked', async () => {
    const f = await withNodes(fixture(), manager('m1'), manager('m2'));
    expect(await failure(demote(f, 'm1'))).toEqual({
      code: Code.NOT_FOUND,
      message: "can't find manager in raft memberlist",
    });
  });

  it('does not demote where the quorum would be lost', async () => {
    const raft = raftOf([member('m1'), member('m2')], false);
    const f = await withNodes(fixture({ raft }), manager('m1'), manager('m2'));
    expect(await failure(demote(f, 'm1'))).toEqual({
      code: Code.FAILED_PRECONDITION,
      message: "can't remove member from the raft: this would result in a loss of quorum",
    });
  });

  it('demotes a manager when the quorum remains, and drains one that stays a manager', async () => {
    const f = await withNodes(fixture({ raft: raftOf([member('m1'), member('m2')]) }), manager('m1'), manager('m2'));
    expect(await failure(demote(f, 'm1'))).toBeUndefined();
    const nodeVersion = f.get('node', 'm2')!.meta!.version!;
    const spec = { desiredRole: NodeRole.MANAGER, availability: NodeSpec_Availability.DRAIN };
    expect(await failure(f.control.updateNode({ nodeId: 'm2', nodeVersion, spec }, CALL))).toBeUndefined();
  });
});

describe('removeNode', () => {
  const ready = (id: string): Node => node(id, { status: { state: NodeStatus_State.READY } });

  it('refuses a node that is ready, unless forced', async () => {
    const f = await withNodes(fixture(), ready('w1'));
    expect(await failure(f.control.removeNode({ nodeId: 'w1' }, CALL))).toEqual({
      code: Code.FAILED_PRECONDITION,
      message: "node w1 is not down and can't be removed",
    });
    expect(f.get('node', 'w1')).toBeDefined();
    await f.control.removeNode({ nodeId: 'w1', force: true }, CALL);
    expect(f.get('node', 'w1')).toBeUndefined();
  });

  it.each([false, true])('refuses a member of the raft group (force %s)', async (force) => {
    const demoted = node('m2', { role: NodeRole.MANAGER });
    const f = await withNodes(fixture({ raft: raftOf([member('m1'), member('m2')]) }), manager('m1'), demoted);
    for (const nodeId of ['m1', 'm2']) {
      expect(await failure(f.control.removeNode({ nodeId, force }, CALL))).toEqual({
        code: Code.FAILED_PRECONDITION,
        message: `node ${nodeId} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
      });
    }
  });

  it('refuses a manager when the raft status is not available, but not one that left the group', async () => {
    const f = await withNodes(fixture(), manager('m1'));
    expect(await failure(f.control.removeNode({ nodeId: 'm1', force: true }, CALL))).toEqual({
      code: Code.FAILED_PRECONDITION,
      message: 'node m1 is a manager but cannot access node information from the raft memberlist',
    });
    const g = await withNodes(fixture({ raft: raftOf([]) }), manager('m1'));
    expect(await failure(g.control.removeNode({ nodeId: 'm1' }, CALL))).toBeUndefined();
  });

  it('refuses the certificate from then on, until its expiry', async () => {
    const expiryMs = NOW_MS + 90 * 24 * 3_600_000;
    const { certificate } = await testCertificate({ expiryMs });
    const f = await withNodes(fixture(), node('w1', { certificate: { certificate } }), node('w2'));
    await f.put('node', node('w3', { certificate: { certificate: bytes('not a certificate') } }));
    for (const nodeId of ['w1', 'w2', 'w3']) await f.control.removeNode({ nodeId }, CALL);
    const entries = f.get('cluster', 'c1')!.blacklistedCertificates;
    expect(Object.keys(entries).sort()).toEqual(['w1', 'w2', 'w3']);
    expect(entries['w1']?.expiry).toEqual(timestampFromMs(expiryMs));
    expect(entries['w2']?.expiry).toBeUndefined();
    expect(entries['w3']?.expiry).toBeUndefined();
  });

  it('drops refused certificates that expired long ago', async () => {
    const f = fixture();
    const expiry = (ms: number) => ({ expiry: timestampFromMs(ms) });
    const edge = NOW_MS - EXPIRED_CERTIFICATE_GRACE_MS;
    await f.put(
      'cluster',
      cluster({ blacklistedCertificates: { old: expiry(edge - 1), kept: expiry(edge), ever: {} } }),
    );
    await f.put('node', node('w1'));
    await f.control.removeNode({ nodeId: 'w1' }, CALL);
    expect(Object.keys(f.get('cluster', 'c1')!.blacklistedCertificates).sort()).toEqual(['ever', 'kept', 'w1']);
  });

  it('orphans the tasks that had not ended, in the same transaction', async () => {
    const f = await withNodes(fixture(), node('w1'));
    const states = [TaskState.ASSIGNED, TaskState.RUNNING, TaskState.COMPLETE, TaskState.FAILED];
    for (const state of states) await f.put('task', task(`t${state}`, { nodeId: 'w1', status: { state } }));
    await f.put('task', task('none', { nodeId: 'w1' }));
    await f.put('task', task('elsewhere', { nodeId: 'w2', status: { state: TaskState.RUNNING } }));
    const before = f.store.version;
    await f.control.removeNode({ nodeId: 'w1' }, CALL);
    expect(f.store.version).toBe(before + 1n);
    const stateOf = (id: string) => f.get('task', id)?.status?.state;
    expect(states.map((state) => stateOf(`t${state}`))).toEqual([
      TaskState.ORPHANED,
      TaskState.ORPHANED,
      TaskState.COMPLETE,
      TaskState.FAILED,
    ]);
    expect(stateOf('none')).toBe(TaskState.ORPHANED);
    expect(stateOf('elsewhere')).toBe(TaskState.RUNNING);
    expect(f.get('task', `t${TaskState.RUNNING}`)?.status).toMatchObject({
      message: 'Task belonged to a node that has been deleted',
      timestamp: timestampFromMs(NOW_MS),
    });
  });

  it('removes a node with more tasks than a transaction holds', async () => {
    const f = await withNodes(fixture(), node('w1'));
    await f.store.batch((batch) => {
      for (let at = 0; at < 1000; at++) batch.update((tx) => tx.create('task', task(`t${at}`, { nodeId: 'w1' })));
    });
    await f.control.removeNode({ nodeId: 'w1' }, CALL);
    expect(f.get('node', 'w1')).toBeUndefined();
    const { tasks } = await f.control.listTasks({ filters: { nodeIds: ['w1'] } }, CALL);
    expect(tasks.filter(({ status }) => status?.state === TaskState.ORPHANED)).toHaveLength(1000);
  });

  it('removes a node with tasks that are too large for one transaction', async () => {
    const f = await withNodes(fixture(), node('w1'));
    const env = ['x'.repeat(TRANSACTION_BYTES_MAX / 2)];
    const spec = { runtime: { case: 'container' as const, value: { env } } };
    for (const id of ['t1', 't2', 't3']) await f.put('task', task(id, { nodeId: 'w1', spec }));
    await f.control.removeNode({ nodeId: 'w1' }, CALL);
    expect(f.get('node', 'w1')).toBeUndefined();
    expect(f.get('task', 't3')?.status?.state).toBe(TaskState.ORPHANED);
  });

  it('says what to do when new tasks keep coming to the node', async () => {
    let made = 0;
    let isAdding = false;
    const addTasks = (): Promise<void> =>
      f.store.update((tx) => {
        isAdding = false;
        for (let count = 0; count < 100; count++) tx.create('task', task(`t${made++}`, { nodeId: 'w1' }));
      });
    // The handler reads the clock whenever it orphans tasks.
    const nowMs = (): number => {
      if (!isAdding) queueMicrotask(() => void addTasks());
      isAdding = true;
      return NOW_MS;
    };
    const f = await withNodes(fixture({ clock: { ...fakeClock(), nowMs } }), node('w1'));
    await addTasks();
    expect(await failure(f.control.removeNode({ nodeId: 'w1' }, CALL))).toEqual({
      code: Code.FAILED_PRECONDITION,
      message: 'node w1 keeps getting new tasks: drain it before you remove it',
    });
  });

  it('orphans nothing of a node that may not be removed', async () => {
    const f = await withNodes(fixture(), ready('w1'));
    await f.store.batch((batch) => {
      for (let at = 0; at < 100; at++) batch.update((tx) => tx.create('task', task(`t${at}`, { nodeId: 'w1' })));
    });
    const before = f.store.save();
    expect((await failure(f.control.removeNode({ nodeId: 'w1' }, CALL)))?.code).toBe(Code.FAILED_PRECONDITION);
    expect(f.store.save()).toEqual(before);
  });

  it('fails where there is no cluster object', async () => {
    const f = fixture();
    await f.put('node', node('w1'));
    expect(await failure(f.control.removeNode({ nodeId: 'w1' }, CALL))).toEqual({
      code: Code.INTERNAL,
      message: 'could not fetch cluster object',
    });
    expect(f.get('node', 'w1')).toBeDefined();
  });
});
