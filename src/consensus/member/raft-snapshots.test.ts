import { fromBinary } from '@bufbuild/protobuf';
import { afterEach, describe, expect, it } from 'vitest';
import { SnapshotSchema } from '../../api/index.js';
import { Code } from '../../base/index.js';
import { AesGcm } from '../../platform/index.js';
import { EMPTY_CONF_STATE, MessageType, type Message } from '../../raft/index.js';
import { SeededRandom } from '../../sim/index.js';
import { AuthenticatedCipher } from '../log/cipher.js';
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

describe('a snapshot from another member', () => {
  const SMALL = { snapshotIntervalEntries: 10, keptEntries: 2, segmentBytesMax: 400, growthBytes: 0 };

  /** Creates a group in which `c` will need a snapshot. Returns the message with that snapshot. */
  async function snapshotFor(): Promise<Message> {
    await groupOf(ABC, SMALL);
    await group.propose('c1');
    await group.agree(ABC, ['c1']);
    group.kill('c');
    // As long as the member was heard from recently, the leader keeps the entries that it lacks.
    await group.clock.advance(1_500);
    for (const id of ids(2, 40)) await group.propose(id);
    const { transport } = group.process('a');
    group.network.filter = ({ type }) => type !== MessageType.MsgSnap;
    await group.start('c');
    await group.clock.runUntil(() => transport.sent.some(({ type }) => type === MessageType.MsgSnap), 20_000);
    return transport.sent.findLast(({ type }) => type === MessageType.MsgSnap) as Message;
  }

  const withData = (sent: Message, data: Uint8Array): Message => ({
    ...sent,
    snapshot: { data, metadata: sent.snapshot?.metadata ?? { index: 0n, term: 0n, confState: EMPTY_CONF_STATE } },
  });

  it.each([
    ['cut short', (data: Uint8Array) => data.slice(0, -3), Code.INVALID_ARGUMENT, 'cut short'],
    ['damaged', (data: Uint8Array) => data.map((byte, at) => (at < 4 ? 0xff : byte)), Code.INVALID_ARGUMENT, 'damaged'],
    ['of a newer form', (data: Uint8Array) => Uint8Array.from([8, 1, ...data]), Code.FAILED_PRECONDITION, 'version 1'],
  ])('that is %s is refused, and nothing is lost', async (_, change, code, text) => {
    const sent = await snapshotFor();
    const { node, store } = group.process('c');
    const refused = node.receive(withData(sent, change(sent.snapshot?.data ?? new Uint8Array())));
    await expect(group.until(refused)).rejects.toMatchObject({ code, message: expect.stringContaining(text) });
    expect(store.ids).toEqual(['c1']);
    group.network.heal();
    await group.agree(ABC, ids(1, 40));
  });

  it('is one message that any reader of the protocol understands', async () => {
    const sent = await snapshotFor();
    const snapshot = fromBinary(SnapshotSchema, sent.snapshot?.data ?? new Uint8Array());
    expect(snapshot.version).toBe(0);
    expect(snapshot.store?.configs.map(({ id }) => id)).toEqual(ids(1, 40));
    expect(snapshot.membership?.members.map(({ nodeId }) => nodeId).sort()).toEqual(['node-a', 'node-b', 'node-c']);
    expect(sent.snapshot?.metadata.confState.voters).toHaveLength(3);
  });

  it('loses nothing when its receiver crashes at any moment', async () => {
    for (let killAt = 0; killAt < 40; killAt++) {
      await snapshotFor();
      const { disk } = group.machine('c');
      let operations = 0;
      const dead = new Promise<void>(() => undefined);
      disk.intercept = () => (operations++ < killAt ? undefined : dead);
      group.network.heal();
      await group.clock.advance(1_500);
      disk.intercept = undefined;
      group.kill('c', { kind: 'random', random: new SeededRandom(killAt) });
      await group.start('c');
      await group.agree(ABC, ids(1, 40));
      await group.propose('after');
      await group.agree(ABC, [...ids(1, 40), 'after']);
      await group.stopAll();
    }
  });

  it('is sent to each of several, and again when one was lost', async () => {
    await groupOf(ABC, SMALL);
    for (const name of ['b', 'c']) group.kill(name);
    await group.start('b');
    await group.elected();
    const leader = group.leader();
    for (const id of ids(1, 60)) await group.propose(id);
    group.kill(leader === 'a' ? 'b' : 'a');
    let dropped = 0;
    group.network.filter = ({ type }) => type !== MessageType.MsgSnap || dropped++ >= 2;
    for (const name of ABC) if (group.machine(name).process === undefined) await group.start(name);
    await group.agree(ABC, ids(1, 60));
  });

  it('fails a proposal that its receiver made as leader and could not write', async () => {
    await groupOf(ABC, SMALL);
    const { node, store } = group.process('a');
    let release: () => void = () => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    group.machine('a').disk.intercept = ({ path }) => (path.includes('/wal/') ? held : undefined);
    const proposed = proposeCreation(node, store, 'c1').then(
      () => 'committed',
      () => 'lost',
    );
    await group.clock.runUntil(() => node.status().committedIndex === node.status().lastIndex, 5_000);
    group.network.isolate('a:2377', ['b:2377', 'c:2377']);
    await group.clock.runUntil(() => !node.isLeading && group.findLeader() !== undefined, 20_000);
    for (const id of ids(2, 40)) await group.propose(id);
    group.network.heal();
    await group.clock.runUntil(() => node.status().lastIndex === group.node(group.leader()).status().lastIndex, 20_000);
    release();
    await group.agree(ABC, ids(1, 40));
    expect(await group.until(proposed, 5_000)).toBe('lost');
  });

  it('is not needed by a follower that is only a little behind', async () => {
    await groupOf(ABC, { ...SMALL, keptEntries: 0 });
    group.network.faults = { loss: 0, duplicates: 0, delayMs: [5, 30] };
    for (const id of ids(1, 60)) await group.propose(id);
    await group.agree(ABC, ids(1, 60));
    const sent = group.process('a').transport.sent.filter(({ type }) => type === MessageType.MsgSnap);
    expect(sent).toHaveLength(0);
  });

  it('is sent to a member whose missing entries are no longer in memory', async () => {
    await groupOf(ABC, { memoryBytesMax: 5_000, snapshotIntervalEntries: 0 });
    group.kill('c');
    for (const id of ids(1, 100)) await group.propose(id);
    await group.start('c');
    await group.agree(ABC, ids(1, 100));
    const sent = group.process('a').transport.sent.filter(({ type }) => type === MessageType.MsgSnap);
    expect(sent.length).toBeGreaterThan(0);
  });
});

describe('a new group by force', () => {
  it('continues alone with everything that the member had, at its new address', async () => {
    await groupOf(ABC);
    for (const id of ids(1, 20)) await group.propose(id);
    await group.agree(ABC, ids(1, 20));
    const removed = ['a', 'b'].map((name) => group.node(name).memberId);
    for (const name of ABC) group.kill(name);
    const { node, store } = await group.start('c', { forceNewCluster: true, addr: 'new:1' });
    expect(node.status()).toMatchObject({ isLeading: true, members: [{ nodeId: 'node-c', addr: 'new:1' }] });
    expect(new Set(node.status().removed)).toEqual(new Set(removed));
    expect(store.ids).toEqual(ids(1, 20));
    await group.propose('more');
    await group.stop('c');
    const again = await group.start('c', { addr: 'new:1' });
    expect(again.store.ids).toEqual([...ids(1, 20), 'more']);
    expect(again.node.status()).toMatchObject({ isLeading: true, members: [{ nodeId: 'node-c' }] });
    await group.join('d');
    await group.clock.runUntil(() => group.isCaughtUp('d'), 10_000);
  });

  it('keeps what may have been acknowledged elsewhere', async () => {
    await groupOf(ABC);
    group.kill('b');
    const { node, store } = group.process('a');
    // The follower never learns that the entry is committed.
    group.network.filter = ({ type, commit, to }) =>
      to !== group.node('c').memberId || type === MessageType.MsgApp || commit === 0n;
    await group.until(proposeCreation(node, store, 'acknowledged'));
    group.kill('a');
    group.kill('c');
    const forced = await group.start('c', { forceNewCluster: true });
    expect(forced.store.ids).toEqual(['acknowledged']);
  });

  it('cannot be made by a member that was removed', async () => {
    await groupOf(ABC);
    const { memberId } = group.node('c').status();
    const { ended } = group.process('c');
    await group.until(group.node('a').removeMember(memberId, NEVER));
    await group.until(ended);
    group.machine('c').process = undefined;
    group.network.listen('c:2377', undefined);
    const forced = await group.start('c', { forceNewCluster: true });
    expect(await group.until(forced.ended)).toMatchObject({ details: { kind: 'removed' } });
    group.machine('c').process = undefined;
  });
});

describe('a new encryption key', () => {
  const random = new SeededRandom(5);
  const cipherOf = (fill: number) =>
    new AuthenticatedCipher({ dek: new Uint8Array(32).fill(fill) }, { aead: new AesGcm(), random });

  it('encrypts everything after its rotation', async () => {
    group = new TestGroup(1, { segmentBytesMax: 600, growthBytes: 0 });
    group.machine('a').cipher = cipherOf(1);
    await group.bootstrap('a');
    for (const id of ids(1, 10)) await group.propose(id);
    const rotated = group.until(group.node('a').rotateKey(new Uint8Array(32).fill(2), NEVER));
    for (const id of ids(11, 15)) await group.propose(id);
    await rotated;
    await group.propose('c16');
    await group.stop('a');
    group.machine('a').cipher = cipherOf(2);
    const { store } = await group.start('a');
    expect(store.ids).toEqual(ids(1, 16));
    await group.stop('a');
    group.machine('a').cipher = cipherOf(1);
    await expect(group.start('a')).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION });
  });

  it('makes the old one unnecessary, even when a follower is behind', async () => {
    group = new TestGroup(1, { segmentBytesMax: 600, growthBytes: 0 });
    group.machine('a').cipher = cipherOf(1);
    await group.grow(ABC);
    let release: () => void = () => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    group.machine('c').disk.intercept = ({ kind }) => (kind === 'sync' ? held : undefined);
    for (const id of ids(1, 20)) await group.propose(id);
    await group.until(group.node('a').rotateKey(new Uint8Array(32).fill(2), NEVER));
    release();
    await group.agree(ABC, ids(1, 20));
    await group.stop('a');
    group.machine('a').cipher = cipherOf(2);
    expect((await group.start('a')).store.ids).toEqual(ids(1, 20));
  });

  it('completes its rotation when a snapshot brings the missing entries', async () => {
    group = new TestGroup(1, { snapshotIntervalEntries: 10, keptEntries: 2, segmentBytesMax: 600, growthBytes: 0 });
    group.machine('c').cipher = cipherOf(1);
    await group.grow(ABC);
    const { node } = group.process('c');
    const { node: leader, store } = group.process('a');
    const proposed = proposeCreation(leader, store, 'c1');
    await group.clock.runUntil(() => node.status().lastIndex === leader.status().lastIndex, 5_000);
    group.network.isolate('c:2377', ['a:2377', 'b:2377']);
    expect(node.status().appliedIndex).toBeLessThan(node.status().lastIndex);
    await group.until(proposed);
    const rotated = node.rotateKey(new Uint8Array(32).fill(2), NEVER);
    await group.clock.advance(1_500);
    for (const id of ids(2, 40)) await group.propose(id);
    group.network.heal();
    await group.agree(ABC, ids(1, 40));
    await group.until(rotated, 5_000);
  });

  it('is tried again when the snapshot cannot be made', async () => {
    group = new TestGroup(1);
    group.machine('a').cipher = cipherOf(1);
    await group.bootstrap('a');
    await group.propose('c1');
    const { disk } = group.machine('a');
    let failures = 0;
    disk.intercept = ({ kind, path }) => {
      if (kind === 'write' && path.includes('/snap/') && failures++ < 1) throw new Error('no space');
    };
    await group.until(group.node('a').rotateKey(new Uint8Array(32).fill(2), NEVER));
    expect(failures).toBeGreaterThan(1);
    expect(group.node('a').status().snapshotIndex).toBe(3n);
  });

  it('must have the right length', async () => {
    group = new TestGroup(1);
    group.machine('a').cipher = cipherOf(1);
    await group.bootstrap('a');
    await expect(group.node('a').rotateKey(new Uint8Array(5), NEVER)).rejects.toMatchObject({
      code: Code.INVALID_ARGUMENT,
    });
  });
});
