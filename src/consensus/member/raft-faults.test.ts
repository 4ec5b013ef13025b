import { create } from '@bufbuild/protobuf';
import { afterEach, describe, expect, it } from 'vitest';
import { RaftMemberSchema, ServiceSchema } from '../../api/index.js';
import { Code, type SwarmError } from '../../base/index.js';
import { confChangeEntry, EMPTY_CONF_STATE, message, MessageType } from '../../raft/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { by, MemoryStore } from '../../store/index.js';
import { PlainCipher } from '../log/cipher.js';
import { SegmentLog } from '../log/segment-log.js';
import { proposeCreation } from './fakes.test-helper.js';
import { ids, NEVER } from './member.test-helper.js';
import { TestGroup } from './raft-group.test-helper.js';

let group: TestGroup;

afterEach(async () => {
  for (const name of group?.running ?? []) group.machine(name).disk.intercept = undefined;
  await group?.stopAll();
});

async function groupOf(names: readonly string[], options: ConstructorParameters<typeof TestGroup>[1] = {}) {
  group = new TestGroup(1, options);
  await group.grow(names);
  return group;
}

const ABC = ['a', 'b', 'c'];
const ADDRESSES = ABC.map((name) => `${name}:2377`);
const othersOf = (name: string): readonly string[] => ADDRESSES.filter((addr) => addr !== `${name}:2377`);

describe('a leader that is cut off', () => {
  it('steps down within an election timeout or two, and fails what it could not commit', async () => {
    await groupOf(ABC);
    await group.propose('kept');
    const { node, store } = group.process('a');
    group.network.isolate('a:2377', othersOf('a'));
    const lost = Promise.allSettled(ids(1, 3).map((id) => proposeCreation(node, store, id)));
    const startedMs = group.clock.monotonicMs();
    for (const result of await group.until(lost)) {
      expect(result).toMatchObject({
        status: 'rejected',
        reason: {
          code: Code.UNAVAILABLE,
          message: 'raft: failed to process the request: node lost leader status',
        },
      });
    }
    expect(group.clock.monotonicMs() - startedMs).toBeLessThan(2_500);
    expect(node.status()).toMatchObject({ isLeading: false });
    await group.clock.advance(2_000);
    expect(node.status()).toMatchObject({ leaderId: 0n, hasLostQuorum: false });
    await group.clock.advance(4_000);
    expect(node.status()).toMatchObject({ leaderId: 0n, hasLostQuorum: true });
    const leader = await group.elected();
    await group.propose('new');
    group.network.heal();
    await group.agree(ABC, ['kept', 'new']);
    expect(leader).not.toBe('a');
    expect(node.status().hasLostQuorum).toBe(false);
  });

  it('is reported as a silent leader by the others until its heartbeats arrive again', async () => {
    await groupOf(ABC);
    const isSilent = (): boolean => group.node('b').status().isLeaderSilent;
    await group.clock.advance(1_000);
    expect(isSilent()).toBe(false);
    group.network.isolate('a:2377', othersOf('a'));
    await group.clock.advance(400);
    expect(isSilent()).toBe(true);
    expect(group.node('a').status()).toMatchObject({ role: 'leader', isLeaderSilent: false });
    group.network.heal();
    await group.clock.advance(200);
    expect(isSilent()).toBe(false);
  });

  it('is given up by a new member that has heard it, but has no log and so cannot campaign', async () => {
    await groupOf(['a']);
    group.network.filter = ({ type }) => type !== MessageType.MsgApp;
    await group.join('b');
    await group.clock.advance(300);
    const { memberId } = group.node('a').status();
    expect(group.node('b').status()).toMatchObject({ leaderId: memberId, lastIndex: 0n });
    group.network.isolate('a:2377', ['b:2377']);
    await group.clock.advance(8_000);
    expect(group.node('b').status()).toMatchObject({ leaderId: 0n, hasLostQuorum: true });
    group.network.filter = () => true;
    group.network.heal();
    await group.elected();
    await group.propose('later');
    await group.agree(['a', 'b'], ['later']);
    expect(group.node('b').status()).toMatchObject({ leaderId: memberId, hasLostQuorum: false });
  });

  it('acknowledges what was committed before, however late that is applied', async () => {
    await groupOf(ABC);
    const { node, store } = group.process('a');
    // The acknowledgements of the others commit the entry. The leader loses contact only afterwards.
    const { disk } = group.machine('a');
    let release: () => void = () => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    disk.intercept = ({ kind }) => (kind === 'sync' ? held : undefined);
    const acknowledged = proposeCreation(node, store, 'c1');
    await group.clock.advance(50);
    expect(node.status().committedIndex).toBe(node.status().lastIndex);
    group.network.isolate('a:2377', othersOf('a'));
    await group.clock.advance(2_500);
    expect(node.status().isLeading).toBe(false);
    disk.intercept = undefined;
    release();
    expect(await group.until(acknowledged)).toBe(node.status().lastIndex);
    group.network.heal();
    await group.agree(ABC, ['c1']);
  });

  it('does not disturb the others when it comes back', async () => {
    await groupOf(ABC);
    group.network.isolate('c:2377', othersOf('c'));
    await group.clock.advance(30_000);
    const { term } = group.node('a').status();
    group.network.heal();
    await group.clock.advance(5_000);
    expect(group.leader()).toBe('a');
    expect(group.node('a').status().term).toBe(term);
    expect(group.node('c').status()).toMatchObject({ term, hasLostQuorum: false });
  });
});

describe('a leader', () => {
  it('sends entries to followers before its own disk has synced them', async () => {
    await groupOf(ABC);
    const { node, store } = group.process('a');
    const { disk } = group.machine('a');
    let release: () => void = () => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    disk.intercept = ({ kind }) => (kind === 'sync' ? held : undefined);
    const proposed = proposeCreation(node, store, 'c1');
    await group.clock.runUntil(() => group.process('b').store.ids.includes('c1'), 5_000);
    release();
    await group.until(proposed);
  });

  it('hands over when its disk hangs for three seconds, while the others have stored the entry', async () => {
    await groupOf(ABC);
    const { node, store } = group.process('a');
    const { disk } = group.machine('a');
    let release: () => void = () => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    disk.intercept = ({ kind }) => (kind === 'sync' ? held : undefined);
    proposeCreation(node, store, 'c1').catch(() => undefined);
    await group.clock.advance(2_900);
    expect(node.status().role).toBe('leader');
    await group.clock.runUntil(() => node.status().role !== 'leader', 5_000);
    expect(await group.elected()).not.toBe('a');
    release();
  });

  it('accepts requests only after it has applied all entries that it found', async () => {
    await groupOf(ABC);
    await group.propose('c1');
    group.kill('a');
    group.network.filter = ({ type }) => type !== MessageType.MsgAppResp;
    const roles = () => ['b', 'c'].filter((name) => group.node(name).status().role === 'leader');
    await group.clock.runUntil(() => roles().length > 0, 20_000);
    const { node, store } = group.process(roles()[0] as string);
    await group.clock.advance(500);
    expect(node.status()).toMatchObject({ role: 'leader', isLeading: false });
    await expect(proposeCreation(node, store, 'early')).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    await expect(node.readBarrier(NEVER)).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    await expect(node.addMember({ nodeId: 'n', addr: 'n:1' }, NEVER)).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
    });
    group.network.heal();
    await group.clock.runUntil(() => node.status().isLeading, 10_000);
    expect(node.status().appliedIndex).toBe(node.status().lastIndex);
  });

  it('takes stock timing while a member runs stock', async () => {
    await groupOf(ABC);
    const { memberId } = group.node('c').status();
    for (const id of ABC.map((name) => group.node(name).memberId)) group.network.programs.set(id, 'ours');
    group.network.programs.set(memberId, 'stock');
    await group.clock.advance(2_000);
    group.kill('a');
    await group.clock.advance(9_000);
    expect(group.findLeader()).toBeUndefined();
    await group.elected(30_000);
    expect(
      group
        .node('b')
        .status()
        .members.find(({ nodeId }) => nodeId === 'node-c')?.program,
    ).toBe('stock');
  });
});

describe('a follower whose process was suspended', () => {
  it('does not stand for election for the ticks that it missed', async () => {
    group = new TestGroup(1);
    const held = { ms: 0 };
    const { clock } = group;
    group.machine('c').clock = {
      nowMs: () => clock.nowMs() + held.ms,
      monotonicMs: () => clock.monotonicMs() + held.ms,
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
    };
    await group.grow(ABC);
    const { term } = group.node('a').status();
    held.ms += 60_000;
    await clock.advance(5_000);
    expect(group.leader()).toBe('a');
    expect(group.node('c').status()).toMatchObject({ term, role: 'follower' });
  });
});

describe('reads', () => {
  it('share rounds of heartbeats', async () => {
    await groupOf(ABC);
    const { node, transport } = group.process('a');
    const before = transport.sent.filter(({ type }) => type === MessageType.MsgHeartbeat).length;
    await group.until(Promise.all(Array.from({ length: 200 }, () => node.readBarrier(NEVER))));
    const rounds = transport.sent.filter(({ type }) => type === MessageType.MsgHeartbeat).length - before;
    expect(rounds).toBeLessThan(10);
  });

  it('need no heartbeats in a group of one member', async () => {
    await groupOf(['a']);
    await group.node('a').readBarrier(NEVER);
    expect(group.process('a').transport.sent).toEqual([]);
  });

  it('end when their caller aborts them', async () => {
    await groupOf(ABC);
    group.network.isolate('a:2377', othersOf('a'));
    const controller = new AbortController();
    const read = group.node('a').readBarrier(controller.signal);
    controller.abort(new Error('timed out'));
    await expect(read).rejects.toThrow('timed out');
  });

  it('fail when leadership goes to another', async () => {
    await groupOf(ABC);
    group.network.filter = ({ type }) => type !== MessageType.MsgHeartbeatResp;
    const read = group.node('a').readBarrier(NEVER);
    const failed = expect(read).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    await group.until(group.node('a').transferLeadership(NEVER));
    await failed;
  });
});

describe('handing over', () => {
  it('goes to the reachable member whose log is longest', async () => {
    await groupOf(ABC);
    group.network.block('a:2377', 'b:2377');
    for (const id of ids(1, 3)) await group.propose(id);
    await group.until(group.node('a').transferLeadership(NEVER));
    expect(await group.elected()).toBe('c');
  });

  it('needs another member', async () => {
    await groupOf(['a']);
    await expect(group.node('a').transferLeadership(NEVER)).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION });
  });

  it('is refused to unknown members and on followers, and does nothing to the leader itself', async () => {
    await groupOf(ABC);
    await expect(group.node('a').transferLeadership(NEVER, 7n)).rejects.toMatchObject({ code: Code.NOT_FOUND });
    await expect(group.node('b').transferLeadership(NEVER)).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION });
    await group.node('a').transferLeadership(NEVER, group.node('a').memberId);
    expect(group.leader()).toBe('a');
  });

  it('is given up after an election timeout, and proposals are refused meanwhile', async () => {
    await groupOf(ABC);
    const { node, store } = group.process('a');
    group.network.filter = ({ type }) => type !== MessageType.MsgTimeoutNow;
    const given = expect(group.until(node.transferLeadership(NEVER))).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    await expect(proposeCreation(node, store, 'x')).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    await given;
    await group.propose('c1');
    expect(group.leader()).toBe('a');
  });
});

describe('a member', () => {
  it('stops when a message breaks an invariant of the core, and keeps its log', async () => {
    await groupOf(ABC);
    for (const id of ids(1, 3)) await group.propose(id);
    await group.agree(ABC, ids(1, 3));
    const { node, ended } = group.process('c');
    const { term, lastIndex } = node.status();
    const joint = confChangeEntry({ transition: 2, changes: [{ type: 0, nodeId: 77n }], context: new Uint8Array(0) });
    // Entering a second joint configuration before leaving the first one breaks an invariant.
    const entries = [1n, 2n].map((at) => ({ ...joint, Term: term + 1n, Index: lastIndex + at }));
    const fields = { to: node.memberId, from: group.node('b').memberId, term: term + 1n };
    const bad = { ...fields, logTerm: term, index: lastIndex, entries, commit: lastIndex + 2n };
    await node.receive(message(MessageType.MsgApp, bad));
    expect(await group.until(ended)).toMatchObject({ code: Code.INTERNAL, message: expect.stringContaining('joint') });
    const { disk } = group.machine('c');
    const log = await SegmentLog.open(
      { directory: '/state/raft/wal' },
      { disk, random: new SeededRandom(1), cipher: new PlainCipher() },
    );
    expect(log?.lastIndex).toBe(lastIndex + 2n);
    await log?.close();
    group.machine('c').process = undefined;
  });

  it('continues to work after random messages', async () => {
    await groupOf(ABC);
    await group.propose('c1');
    const random = new SeededRandom(3);
    const pick = (limit: number): number => Math.floor(random.float() * limit);
    const members = ABC.map((name) => group.node(name).memberId);
    const small = (): bigint => BigInt(pick(14));
    for (let round = 0; round < 4_000; round++) {
      const { node } = group.process(ABC[pick(3)] as string);
      const from = pick(5) === 0 ? small() : (members[pick(3)] as bigint);
      const index = small();
      const entries = Array.from({ length: pick(3) }, (_, at) => ({
        Term: small(),
        Index: index + BigInt(at + (pick(9) === 0 ? pick(4) : 1)),
        Type: 0 as const,
        Data: new Uint8Array(0),
      }));
      const metadata = { index: small(), term: small(), confState: { ...EMPTY_CONF_STATE, voters: members } };
      const fields = {
        to: pick(9) === 0 ? small() : node.memberId,
        from,
        // No later term: the next test covers terms without a leader.
        term: small() % 4n,
        logTerm: small() % 4n,
        index,
        entries,
        commit: BigInt(pick(5)),
        reject: pick(2) === 0,
        rejectHint: small(),
        context: new Uint8Array(pick(2) * 8),
        ...(pick(3) === 0 ? { snapshot: { data: new Uint8Array(pick(2)), metadata } } : {}),
      };
      const type = pick(26) as MessageType;
      // These would be accepted, as from a leader of this term. Certificates protect against that.
      if ([MessageType.MsgApp, MessageType.MsgSnap, MessageType.MsgAppResp].includes(type as never)) continue;
      await node.receive(message(type, fields)).catch((error: SwarmError) => {
        expect([Code.INVALID_ARGUMENT, Code.FAILED_PRECONDITION], `${type} ${error.message}`).toContain(error.code);
      });
      if (round % 50 === 0) await group.clock.advance(100);
    }
    await group.clock.advance(5_000);
    await group.elected();
    await group.propose('c2');
    await group.agree(ABC, ['c1', 'c2']);
  });

  it('votes once in a term, even when it loses power in between', async () => {
    await groupOf(ABC);
    group.network.isolate('c:2377', othersOf('c'));
    await group.clock.advance(5_000);
    const term = group.node('c').status().term + 1n;
    const { memberId: to, lastIndex: index } = { ...group.node('c').status() };
    const logTerm = group.node('a').status().term;
    const ask = async (from: bigint): Promise<boolean | undefined> => {
      const { node, transport } = group.process('c');
      await node.receive(message(MessageType.MsgVote, { to, from, term, index, logTerm }));
      await group.clock.advance(20);
      const answer = transport.sent.findLast((sent) => sent.type === MessageType.MsgVoteResp && sent.to === from);
      return answer === undefined ? undefined : !answer.reject;
    };
    const [a, b] = [group.node('a').memberId, group.node('b').memberId];
    expect(await ask(a)).toBe(true);
    group.kill('c');
    await group.start('c');
    expect(group.node('c').status().term).toBe(term);
    expect(await ask(b)).toBe(false);
    expect(await ask(a)).toBe(true);
  });

  it('refuses messages after it has stopped', async () => {
    await groupOf(ABC);
    const { node } = group.process('c');
    const { memberId } = node;
    await group.stop('c');
    const late = message(MessageType.MsgHeartbeat, { to: memberId, from: 7n, term: 1n });
    await expect(node.receive(late)).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    expect(node.memberId).toBe(0n);
    expect(node.addressOf(memberId)).toBeUndefined();
  });
});

describe('the status of a member', () => {
  it('is reported only when leader, members or reachability change', async () => {
    await groupOf(ABC);
    const { node } = group.process('b');
    await group.clock.advance(1_000);
    let told = 0;
    using subscription = node.subscribe(() => void told++);
    expect(node.status()).toBe(node.status());
    await group.clock.advance(5_000);
    const quiet = told;
    await group.clock.advance(5_000);
    expect(told).toBe(quiet);
    group.kill('a');
    await group.elected();
    await group.clock.advance(1_000);
    expect(told).toBeGreaterThan(quiet);
    subscription[Symbol.dispose]();
    const last = told;
    await group.start('a');
    await group.clock.advance(5_000);
    expect(told).toBe(last);
  });

  it('shows which members are reachable, and how far they have replicated', async () => {
    await groupOf(ABC);
    group.kill('c');
    await group.clock.advance(1_500);
    const { members, lastIndex } = group.node('a').status();
    const seen = new Map(members.map((one) => [one.nodeId, one]));
    expect(seen.get('node-a')).toMatchObject({ reachable: true, matchIndex: lastIndex, program: 'ours' });
    expect(seen.get('node-b')).toMatchObject({ reachable: true, matchIndex: lastIndex });
    expect(seen.get('node-c')).toMatchObject({ reachable: false });
    expect(
      group
        .node('b')
        .status()
        .members.find(({ nodeId }) => nodeId === 'node-c')?.reachable,
    ).toBe(false);
  });

  it('comes with performance figures', async () => {
    await groupOf(['a']);
    await group.propose('c1');
    expect(group.node('a').figures()).toEqual({ syncMedianMs: 0, syncMaxMs: 0, proposalsWaiting: 0 });
  });
});

describe('the real store in a group', () => {
  it('undoes writes that were lost with leadership', async () => {
    const clock = new SimClock();
    const store = new MemoryStore({}, { clock });
    group = new TestGroup(1);
    await group.grow(ABC);
    const { node } = group.process('a');
    store.setProposer(node);
    group.network.isolate('a:2377', othersOf('a'));
    const service = create(ServiceSchema, { id: 's', spec: { annotations: { name: 's' } } });
    const error = await group.until(
      store.update((tx) => tx.create('service', service)).catch((thrown: SwarmError) => thrown),
    );
    expect(error).toMatchObject({ code: Code.UNAVAILABLE });
    expect(store.view((tx) => tx.find('service', by.all()))).toEqual([]);
  });
});

describe('a log', () => {
  it('of a member that joined and heard of nobody yet is no new group', async () => {
    group = new TestGroup(1);
    await group.start('b', { start: () => Promise.resolve({ kind: 'join', raftId: 5n, members: [] }) });
    await group.stop('b');
    const { node } = await group.start('b');
    await group.clock.advance(20_000);
    expect(node.status()).toMatchObject({ memberId: 5n, isLeading: false, members: [], lastIndex: 0n });
  });

  it('without entries is replaced if its node was demoted and promoted again', async () => {
    group = new TestGroup(1);
    await group.start('b', { start: () => Promise.resolve({ kind: 'join', raftId: 5n, members: [] }) });
    await group.stop('b');
    await group.start('b', { start: () => Promise.resolve({ kind: 'join', raftId: 6n, members: [] }) });
    await group.stop('b');
    const { node } = await group.start('b');
    expect(node.status()).toMatchObject({ memberId: 6n, lastIndex: 0n });
  });

  it('is continued even when its member is told to join another group', async () => {
    await groupOf(ABC);
    await group.propose('c1');
    group.kill('c');
    const member = create(RaftMemberSchema, { raftId: 9n, nodeId: 'x', addr: 'x:1' });
    await group.start('c', { start: () => Promise.resolve({ kind: 'join', raftId: 9n, members: [member] }) });
    await group.agree(ABC, ['c1']);
  });
});
