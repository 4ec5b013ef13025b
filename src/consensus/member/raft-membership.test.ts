import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { afterEach, describe, expect, it } from 'vitest';
import { RaftMemberSchema, SnapshotSchema } from '../../api/index.js';
import { Code } from '../../base/index.js';
import { ConfChangeType, EMPTY_CONF_STATE, MessageType, type ConfChange, type ConfChangeV2 } from '../../raft/index.js';
import { ids, NEVER } from './member.test-helper.js';
import { changeMembership, fromClusterSnapshot, type Membership, NO_MEMBERS, toClusterSnapshot } from './membership.js';
import { TestGroup } from './raft-group.test-helper.js';

let group: TestGroup;

afterEach(async () => {
  await group?.stopAll();
});

async function groupOf(names: readonly string[], options: ConstructorParameters<typeof TestGroup>[1] = {}) {
  group = new TestGroup(1, options);
  await group.grow(names);
  return group;
}

const ABC = ['a', 'b', 'c'];

describe('the second member of a group', () => {
  const known = () => group.until(group.node('a').secondMember());

  it('is known while nobody leads, so that it can join again without its log', async () => {
    await groupOf(['a', 'b']);
    const { memberId } = group.node('b').status();
    expect(await known()).toBeUndefined();
    group.kill('b');
    await group.clock.advance(30_000);
    expect(await known()).toMatchObject({ raftId: memberId, nodeId: 'node-b' });
  });

  it('is not known where a third may be or have been a member: it may have votes and entries that others lack', async () => {
    await groupOf(['a', 'b']);
    group.kill('b');
    const third = group.node('a').addMember({ nodeId: 'n', addr: 'n:1' }, NEVER);
    third.catch(() => undefined);
    await group.clock.advance(30_000);
    expect(await known()).toBeUndefined();
    await group.stopAll();
    await groupOf(ABC);
    await group.until(group.node('a').removeMember(group.node('c').memberId, NEVER));
    for (const name of ['b', 'c']) group.kill(name);
    await group.clock.advance(30_000);
    expect(group.node('a').status().members).toHaveLength(2);
    expect(await known()).toBeUndefined();
  });
});

describe('adding a member', () => {
  it('gives it a random id of 63 bits, and the address that was asked for', async () => {
    await groupOf(['a']);
    const added = await group.until(group.node('a').addMember({ nodeId: 'n', addr: 'n:1' }, NEVER));
    expect(added).toMatchObject({ nodeId: 'n', addr: 'n:1', leader: false, reachable: false });
    expect(added.raftId).toBeGreaterThan(0n);
    expect(added.raftId).toBeLessThanOrEqual(2n ** 63n);
  });

  it('tells it who the members are before its log does, so that it can answer them', async () => {
    await groupOf(['a']);
    group.network.isolate('b:2377', ['a:2377']);
    await group.join('b');
    expect(group.node('b').status().lastIndex).toBe(0n);
    expect(group.node('b').addressOf(group.node('a').memberId)).toBe('a:2377');
    group.network.heal();
  });

  it('counts as in progress until its outcome is known, even if the caller gives up', async () => {
    await groupOf(ABC);
    for (const name of ['b', 'c']) group.kill(name);
    const caller = new AbortController();
    const added = group.node('a').addMember({ nodeId: 'n', addr: 'n:1' }, caller.signal);
    const outcome = expect(added).rejects.toThrow('gone');
    await group.clock.advance(20);
    caller.abort(new Error('gone'));
    await outcome;
    expect(group.node('a').status()).toMatchObject({ isLeading: true, isChanging: true });
    await group.clock.advance(30_000);
    expect(group.node('a').status()).toMatchObject({ isLeading: false, isChanging: false });
  });

  it('only updates the address of a node that is a member already', async () => {
    await groupOf(ABC);
    const { memberId } = group.node('b').status();
    const updated = await group.until(group.node('a').addMember({ nodeId: 'node-b', addr: 'elsewhere:1' }, NEVER));
    expect(updated).toMatchObject({ raftId: memberId, addr: 'elsewhere:1' });
    expect(group.node('a').status().members).toHaveLength(3);
    expect(group.node('a').addressOf(memberId)).toBe('elsewhere:1');
    const before = group.node('a').status().lastIndex;
    await group.until(group.node('a').addMember({ nodeId: 'node-b', addr: 'elsewhere:1' }, NEVER));
    expect(group.node('a').status().lastIndex).toBe(before);
  });

  it('accepts a new node at the address of an old member that is down', async () => {
    await groupOf(ABC);
    group.kill('c');
    await group.clock.advance(1_500);
    const added = await group.until(group.node('a').addMember({ nodeId: 'node-c2', addr: 'c:2377' }, NEVER));
    expect(added).toMatchObject({ nodeId: 'node-c2', addr: 'c:2377' });
    expect(group.node('a').status().members).toHaveLength(4);
  });

  it('accepts two members that come back with swapped addresses', async () => {
    await groupOf([...ABC, 'd', 'e']);
    const members = ['b', 'c'].map((name) => group.node(name).memberId);
    for (const name of ['b', 'c']) group.kill(name);
    await group.clock.advance(1_500);
    await group.until(group.node('a').addMember({ nodeId: 'node-b', addr: 'c:2377' }, NEVER));
    await group.until(group.node('a').addMember({ nodeId: 'node-c', addr: 'b:2377' }, NEVER));
    expect(members.map((id) => group.node('a').addressOf(id))).toEqual(['c:2377', 'b:2377']);
  });

  it.each([
    ['an address where another node answers', { nodeId: 'n', addr: 'b:2377' }, Code.ALREADY_EXISTS, 'b:2377'],
    ['no address', { nodeId: 'n', addr: '' }, Code.INVALID_ARGUMENT, 'addr'],
    ['no node', { nodeId: '', addr: 'n:1' }, Code.INVALID_ARGUMENT, 'nodeId'],
  ])('refuses %s, and changes nothing', async (_, member, code, text) => {
    await groupOf(ABC);
    const before = group.node('a').status().lastIndex;
    await expect(group.node('a').addMember(member, NEVER)).rejects.toMatchObject({
      code,
      message: expect.stringContaining(text),
    });
    expect(group.node('a').status().lastIndex).toBe(before);
  });

  it('is for the leader alone', async () => {
    await groupOf(ABC);
    await expect(group.node('b').addMember({ nodeId: 'n', addr: 'n:1' }, NEVER)).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: 'raft: failed to process the request: node lost leader status',
    });
  });

  it('waits for the previous change, and then completes', async () => {
    await groupOf(['a']);
    const node = group.node('a');
    // Two additions at once would need both new members for their quorum. So each is added when the last one runs.
    const first = node.addMember({ nodeId: 'node-b', addr: 'b:2377' }, NEVER);
    const { raftId } = await group.until(first);
    const second = node.addMember({ nodeId: 'n2', addr: 'n2:1' }, NEVER);
    await group.clock.advance(50);
    await group.start('b', {
      start: () => Promise.resolve({ kind: 'join', raftId, members: node.status().members as never }),
    });
    await group.until(second);
    expect(node.status().members).toHaveLength(3);
  });

  it('ends when its caller aborts it', async () => {
    await groupOf(['a']);
    const node = group.node('a');
    await group.until(node.addMember({ nodeId: 'gone', addr: 'gone:1' }, NEVER));
    const controller = new AbortController();
    const adding = node.addMember({ nodeId: 'n', addr: 'n:1' }, controller.signal);
    await group.clock.advance(10);
    controller.abort(new Error('timed out'));
    await expect(adding).rejects.toThrow('timed out');
  });
});

describe('removing a member', () => {
  it('is refused when too few reachable ones would remain', async () => {
    await groupOf(ABC);
    const { memberId: b } = group.node('b').status();
    const { memberId: c } = group.node('c').status();
    group.kill('c');
    await group.clock.advance(1_500);
    const node = group.node('a');
    expect(node.canRemoveMember(b)).toBe(false);
    expect(node.canRemoveMember(c)).toBe(true);
    await expect(node.removeMember(b, NEVER)).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: 'raft: member cannot be removed, because removing it may result in loss of quorum',
    });
    await group.until(node.removeMember(c, NEVER));
    expect(node.status().members).toHaveLength(2);
  });

  it('lets reads continue that waited for it alone', async () => {
    await groupOf(['a', 'b']);
    const node = group.node('a');
    group.network.filter = ({ type }) => type !== MessageType.MsgHeartbeatResp;
    const read = node.readBarrier(NEVER);
    await group.until(node.removeMember(group.node('b').status().memberId, NEVER), 500);
    await group.until(read, 500);
  });

  it('is refused for the last one', async () => {
    await groupOf(['a']);
    const { memberId } = group.node('a').status();
    expect(group.node('a').canRemoveMember(memberId)).toBe(false);
    await expect(group.node('a').removeMember(memberId, NEVER)).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
    });
  });

  it('is refused for an unknown one, and at followers', async () => {
    await groupOf(ABC);
    await expect(group.node('a').removeMember(7n, NEVER)).rejects.toMatchObject({ code: Code.NOT_FOUND });
    const { memberId } = group.node('c').status();
    await expect(group.node('b').removeMember(memberId, NEVER)).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
    });
  });

  it('hands over first when the leader is to go, and leaves it to the next one', async () => {
    await groupOf(ABC);
    const { memberId } = group.node('a').status();
    await expect(group.until(group.node('a').removeMember(memberId, NEVER))).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
    });
    const leader = await group.elected();
    expect(leader).not.toBe('a');
    const { ended } = group.process('a');
    await group.until(group.node(leader).removeMember(memberId, NEVER));
    expect(await group.until(ended)).toMatchObject({ details: { kind: 'removed' } });
    group.machine('a').process = undefined;
    expect(group.node(leader).isRemoved(memberId)).toBe(true);
    expect(
      group
        .node(leader)
        .status()
        .members.map(({ nodeId }) => nodeId),
    ).not.toContain('node-a');
  });

  it('is noticed by a member that was away, as soon as somebody tells it', async () => {
    await groupOf(ABC);
    const { memberId } = group.node('c').status();
    group.kill('c');
    await group.clock.advance(1_500);
    await group.until(group.node('a').removeMember(memberId, NEVER));
    const { ended } = await group.start('c');
    expect(await group.until(ended)).toMatchObject({
      code: Code.NOT_FOUND,
      message: 'raft: member was removed from the cluster',
      details: { kind: 'removed' },
    });
    group.machine('c').process = undefined;
  });

  it('leaves a group that can elect its newest member, even if a member whose vote it needs was away', async () => {
    await groupOf(ABC);
    group.kill('c');
    await group.join('d');
    await group.clock.runUntil(() => group.isCaughtUp('d'), 10_000);
    await group.until(group.node('a').removeMember(group.node('b').memberId, NEVER));
    group.machine('b').process = undefined;
    group.kill('a');
    await group.start('c');
    expect(await group.elected()).toBe('d');
  });

  it('of the second one leaves a member that can restart at once', async () => {
    await groupOf(['a', 'b']);
    const { ended } = group.process('b');
    void group.node('a').removeMember(group.node('b').memberId, NEVER);
    expect(await group.until(ended)).toMatchObject({ details: { kind: 'removed' } });
    group.machine('b').process = undefined;
    group.kill('a');
    await group.start('a');
    expect(await group.elected()).toBe('a');
  });

  it('is remembered over restarts, and by snapshots', async () => {
    await groupOf(ABC, { snapshotIntervalEntries: 10, keptEntries: 1, segmentBytesMax: 400, growthBytes: 0 });
    const { memberId } = group.node('c').status();
    await group.until(group.node('a').removeMember(memberId, NEVER));
    group.machine('c').process = undefined;
    for (const id of ids(1, 40)) await group.propose(id);
    for (const name of ['a', 'b']) group.kill(name);
    for (const name of ['a', 'b']) await group.start(name);
    await group.elected();
    expect(group.node('a').status().removed).toEqual([memberId]);
    expect(group.node('a').isRemoved(memberId)).toBe(true);
  });

  it('is included in a snapshot that is sent at that moment', async () => {
    await groupOf(['a', 'b', 'c', 'd', 'e'], { memoryBytesMax: 5_000 });
    const { memberId: b } = group.node('b');
    const { memberId: e } = group.node('e');
    const { node, transport } = group.process('a');
    // The leader does not know which entries b has, and no longer has those in memory that b may lack.
    group.network.block('b:2377', 'a:2377');
    for (const id of ids(1, 60)) await group.propose(id);
    let release: () => void = () => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    group.machine('a').disk.intercept = ({ path }) => (path.includes('/wal/') ? held : undefined);
    const change = node.status().lastIndex + 1n;
    const isCommitted = (): boolean => node.status().committedIndex >= change;
    group.network.filter = ({ type, to }) => to !== b || type !== MessageType.MsgApp || !isCommitted();
    const removed = node.removeMember(e, NEVER);
    // The others commit the change, then the connection to b is lost. Only after that does the leader's own disk
    // finish.
    await group.clock.advance(100);
    expect(node.status().committedIndex).toBe(change);
    release();
    await group.until(removed);
    group.machine('e').process = undefined;
    // The leader tells the others, which b does not hear.
    await group.clock.advance(100);
    group.network.heal();
    await group.clock.runUntil(() => group.isCaughtUp('b'), 20_000);
    const sent = transport.sent.filter(({ type, to }) => type === MessageType.MsgSnap && to === b);
    expect(sent.length).toBeGreaterThan(0);
    for (const { snapshot } of sent) {
      const { membership } = fromBinary(SnapshotSchema, snapshot?.data ?? new Uint8Array());
      const members = membership?.members.map(({ raftId }) => raftId);
      expect(new Set(snapshot?.metadata.confState.voters)).toEqual(new Set(members));
    }
  });

  it('of a node lets it come back under another id', async () => {
    await groupOf(ABC);
    const { memberId } = group.node('c').status();
    await group.until(group.node('a').removeMember(memberId, NEVER));
    group.machines.delete('c');
    await group.join('c');
    await group.clock.runUntil(() => group.isCaughtUp('c'), 10_000);
    expect(group.node('c').memberId).not.toBe(memberId);
  });
});

describe('an address', () => {
  it('that changed is recorded by its member once that leads', async () => {
    await groupOf(ABC);
    const b = group.node('b').memberId;
    group.kill('b');
    await group.start('b', { addr: 'b:9999' });
    group.network.listen('b:2377', group.node('b'));
    await group.clock.runUntil(() => group.isCaughtUp('b'), 20_000);
    await group.until(group.node('a').transferLeadership(NEVER, b));
    await group.clock.runUntil(() => group.node('c').addressOf(b) === 'b:9999', 20_000);
    expect(group.node('b').addressOf(b)).toBe('b:9999');
  });

  it('without a host is the recorded one, even if the member reads that only after its start', async () => {
    await groupOf(['a', 'b'], { snapshotIntervalEntries: 20, keptEntries: 5, segmentBytesMax: 500, growthBytes: 0 });
    for (const id of ids(1, 50)) await group.propose(id);
    await group.join('c');
    group.network.filter = ({ type, entries }) => type !== MessageType.MsgApp || entries.length === 0;
    // The snapshot is older than the change that added this member.
    await group.clock.runUntil(() => group.node('c').status().lastIndex > 0n, 20_000);
    const c = group.node('c').memberId;
    group.kill('c');
    await group.start('c', { addr: '0.0.0.0:2377' });
    group.network.listen('c:2377', group.node('c'));
    expect(
      group
        .node('c')
        .status()
        .members.map(({ raftId }) => raftId),
    ).not.toContain(c);
    group.network.heal();
    await group.clock.runUntil(() => group.isCaughtUp('c'), 20_000);
    expect(group.node('c').addr).toBe('c:2377');
    await group.until(group.node('a').transferLeadership(NEVER, c));
    await group.agree(ABC, ids(1, 50));
    expect(ABC.map((name) => group.node(name).addressOf(c))).toEqual(ABC.map(() => 'c:2377'));
  });
});

describe('a committed membership change', () => {
  const member = (raftId: bigint, nodeId = `n${raftId}`) => create(RaftMemberSchema, { raftId, nodeId, addr: 'x:1' });
  const change = (type: ConfChange['type'], nodeId: bigint, nodeName?: string): ConfChange => ({
    id: 1n,
    type,
    nodeId,
    context: toBinary(RaftMemberSchema, member(nodeId, nodeName)),
  });
  const { ConfChangeAddNode: ADD, ConfChangeRemoveNode: REMOVE, ConfChangeUpdateNode: UPDATE } = ConfChangeType;
  const LEARNER = ConfChangeType.ConfChangeAddLearnerNode;
  const two: Membership = [1n, 2n].reduce<Membership>((state, id) => after(state, change(ADD, id)), NO_MEMBERS);

  function after(before: Membership, made: ConfChange | ConfChangeV2): Membership {
    const outcome = changeMembership(before, made);
    return 'after' in outcome ? outcome.after : expect.fail(outcome.refused);
  }

  it.each([
    ['adds one that is there', change(ADD, 2n)],
    ['updates one that is not there', change(UPDATE, 9n)],
    ['updates one into another node', change(UPDATE, 2n, 'other')],
    ['removes one that is not there', change(REMOVE, 9n)],
    ['cannot be read', { ...change(ADD, 3n), context: Uint8Array.of(0xff) }],
  ])('has no effect when it %s', (_, made) => {
    expect(changeMembership(two, made)).toHaveProperty('refused');
  });

  it('has no effect when it adds a removed member, or removes the last one', () => {
    const one = after(two, change(REMOVE, 2n));
    expect(one.removed).toEqual(new Set([2n]));
    expect(changeMembership(one, change(ADD, 2n))).toHaveProperty('refused');
    expect(changeMembership(one, change(REMOVE, 1n))).toHaveProperty('refused');
  });

  it('may have the newer format, with several members and learners', () => {
    const { context } = change(ADD, 3n);
    const several: ConfChangeV2 = {
      transition: 0,
      context,
      changes: [
        { type: ADD, nodeId: 3n },
        { type: LEARNER, nodeId: 4n },
        { type: REMOVE, nodeId: 2n },
      ],
    };
    const next = after(two, several);
    expect([...next.members.keys()]).toEqual([1n, 3n, 4n]);
    expect(next.learners).toEqual(new Set([4n]));
    expect(next.members.get(3n)?.addr).toBe('x:1');
    expect(after(next, change(ADD, 4n)).learners.size).toBe(0);
    expect(after(two, { transition: 0, context: new Uint8Array(0), changes: [] })).toEqual(two);
  });

  it('is kept by snapshots', () => {
    const state = after(after(two, change(REMOVE, 1n)), change(LEARNER, 5n));
    const kept = fromClusterSnapshot(toClusterSnapshot(state), { ...EMPTY_CONF_STATE, learners: [5n] }.learners);
    expect(kept.members.size).toBe(2);
    expect(kept.removed).toEqual(new Set([1n]));
    expect(kept.learners).toEqual(new Set([5n]));
  });
});
