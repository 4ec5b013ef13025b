import type { MessageInitShape } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import { Raft, RaftStream, type raftpb, type StreamRaftMessageRequestSchema } from '../../api/index.js';
import { Code, SILENT_LOGGER, SwarmError, aborted } from '../../base/index.js';
import { EMPTY_CONF_STATE, MessageType, type Message } from '../../raft/index.js';
import { createClient, type BoundService, type RpcChannel } from '../../rpc/index.js';
import { RAFT_TEXTS, type RaftReceiver } from '../group/index.js';
import { toWireMessage } from './message-codec.js';
import { raftServices } from './raft-services.js';
import { snapshotChunks } from './snapshot-chunks.js';
import { TestWorld, append, signalOf, simIdentity, snapshotOf, type TestMember } from './world.test-helper.js';

const NEVER = new AbortController().signal;
type Piece = MessageInitShape<typeof StreamRaftMessageRequestSchema>;

let world: TestWorld;
let receiver: RaftReceiver | undefined;
let one: TestMember;
let two: TestMember;
/** The result of health checks, and their number. */
let health: () => Promise<void>;
let checks: number;
const heard: bigint[] = [];
const reached: string[] = [];

beforeEach(async () => {
  world = new TestWorld();
  one = world.member(1n);
  two = world.member(2n);
  two.receiver.addresses.set(1n, one.addr);
  two.receiver.addresses.set(2n, two.addr);
  receiver = two.receiver;
  checks = 0;
  heard.length = 0;
  reached.length = 0;
  health = () => Promise.resolve();
  await two.listen(services());
});

function services(snapshotBytesMax = 1_000_000): readonly BoundService[] {
  return raftServices(
    () => receiver,
    {
      clock: world.clock,
      log: SILENT_LOGGER,
      nodeOf: (id) => (two.receiver.addresses.has(id) ? `node-${id}` : undefined),
      transport: {
        heard: (id) => void heard.push(id),
        isUnsafeCandidacy: () => false,
        reachedAt: (id, addr) => void reached.push(`${id} ${addr}`),
        checkHealth: () => {
          checks++;
          return health();
        },
      },
    },
    { snapshotBytesMax },
  );
}

const dial = (nodeId = one.nodeId): RpcChannel =>
  world.network.host(one.host).dial(two.addr, { kind: 'mutual', identity: simIdentity(nodeId) });

async function settled(call: Promise<unknown>): Promise<unknown> {
  const results: unknown[] = [];
  void call.then(
    (value) => results.push(value),
    (error: unknown) => results.push(error),
  );
  await world.until(() => results.length > 0);
  return results[0];
}

async function* each<T>(items: readonly T[]): AsyncGenerator<T> {
  for (const item of items) yield await Promise.resolve(item);
}

const stream = (...pieces: readonly Piece[]): Promise<unknown> =>
  settled(createClient(Raft, dial()).streamRaftMessage(each(pieces), { signal: NEVER }));
const batch = (messages: readonly raftpb.Message[], nodeId?: string): Promise<unknown> =>
  settled(createClient(RaftStream, dial(nodeId)).messages(each([{ messages: [...messages] }]), { signal: NEVER }));
const process = (message: raftpb.Message, nodeId?: string): Promise<unknown> =>
  settled(createClient(Raft, dial(nodeId)).processRaftMessage({ message }, { signal: NEVER }));
const pieces = (message: Message, bytes: number): Piece[] =>
  [...snapshotChunks(message, bytes)].map((chunk) => ({ message: toWireMessage(chunk) }));

/** All ways in which a message can arrive. */
const WAYS: readonly [string, (message: raftpb.Message, nodeId?: string) => Promise<unknown>][] = [
  ['ProcessRaftMessage', process],
  ['a stream of ours', (message, nodeId) => batch([message], nodeId)],
  [
    'StreamRaftMessage',
    (message, nodeId) =>
      settled(createClient(Raft, dial(nodeId)).streamRaftMessage(each([{ message }]), { signal: NEVER })),
  ],
];
const SUCCESS = { $typeName: expect.stringMatching(/Response|End/) as unknown };

describe.each(WAYS)('a message that arrives by %s', (_, send) => {
  it('is handed to the core, and its sender counts as heard of', async () => {
    const sent = append(1n, 2n, 5n);
    expect(await send(toWireMessage(sent))).toMatchObject(SUCCESS);
    expect(two.receiver.received).toEqual([sent]);
    expect(heard).toEqual([1n]);
  });

  it('is Unavailable before this manager is a member', async () => {
    receiver = undefined;
    const early = { code: Code.UNAVAILABLE, message: 'raft: node is not yet part of a raft cluster' };
    expect(await send(toWireMessage(append(1n, 2n, 5n)))).toMatchObject(early);
    receiver = two.receiver;
    two.receiver.memberId = 0n;
    expect(await send(toWireMessage(append(1n, 2n, 5n)))).toMatchObject(early);
  });

  it('is refused in the known words when the sender was removed', async () => {
    two.receiver.removed.add(1n);
    expect(await send(toWireMessage(append(1n, 2n, 5n)))).toMatchObject({
      code: Code.NOT_FOUND,
      message: RAFT_TEXTS.memberRemoved,
    });
  });

  it('is refused when the certificate is that of another node', async () => {
    expect(await send(toWireMessage(append(1n, 2n, 5n)), 'node-7')).toMatchObject({
      code: Code.PERMISSION_DENIED,
      message: 'message: from 1 is not the member that node node-7 is',
    });
    expect(two.receiver.received).toEqual([]);
    expect(heard).toEqual([]);
  });

  it('is accepted from a member that is not known yet', async () => {
    expect(await send(toWireMessage(append(8n, 2n, 5n)), 'node-8')).toMatchObject(SUCCESS);
    expect(two.receiver.received).toHaveLength(1);
  });

  it('is refused when it is malformed, with what is wrong', async () => {
    const wire = toWireMessage(append(1n, 2n, 5n));
    wire.from = 0n;
    expect(await send(wire)).toMatchObject({ code: Code.INVALID_ARGUMENT, message: expect.stringContaining('from 0') });
  });

  it('is refused with what the core says', async () => {
    two.receiver.before = () => Promise.reject(new SwarmError(Code.INVALID_ARGUMENT, 'entries have a gap'));
    expect(await send(toWireMessage(append(1n, 2n, 5n)))).toMatchObject({ message: 'entries have a gap' });
  });

  it.each<[string, Message]>([
    ['a forwarded proposal', signalOf(MessageType.MsgProp, 1n, 2n)],
    ['what is for another member', append(1n, 3n, 5n)],
  ])('is dropped without a word: %s', async (_what, message) => {
    expect(await send(toWireMessage(message), `node-${message.from}`)).toMatchObject(SUCCESS);
    expect(two.receiver.received).toEqual([]);
    expect(checks).toBe(0);
  });
});

describe('requests for votes', () => {
  const vote = (index: bigint, type: MessageType = MessageType.MsgVote) => toWireMessage(signalOf(type, 1n, 2n, index));

  it.each([MessageType.MsgVote, MessageType.MsgPreVote])('pass when the candidate answers (type %i)', async (type) => {
    await process(vote(1n, type));
    await world.until(() => two.receiver.received.length === 1);
    expect(checks).toBe(1);
  });

  it('are dropped without an error when the candidate does not answer', async () => {
    health = () => Promise.reject(new SwarmError(Code.UNAVAILABLE, 'nobody there'));
    expect(await process(vote(1n))).toMatchObject(SUCCESS);
    await world.clock.advance(100);
    expect(two.receiver.received).toEqual([]);
  });

  it('hold up nothing else while the candidate is asked, and only the newest of each type waits', async () => {
    const gate = Promise.withResolvers<void>();
    health = () => gate.promise;
    const later = signalOf(MessageType.MsgHeartbeat, 1n, 2n, 9n);
    await batch([vote(1n), vote(2n), vote(3n, MessageType.MsgPreVote), toWireMessage(later)]);
    expect(two.receiver.indexes).toEqual([9n]);
    gate.resolve();
    await world.until(() => two.receiver.received.length === 3);
    expect(two.receiver.indexes).toEqual([9n, 2n, 3n]);
    expect(checks).toBe(1);
  });

  it('check the candidate at most once a second', async () => {
    await process(vote(1n));
    await process(vote(2n));
    expect(checks).toBe(1);
    await world.clock.advance(1_000);
    health = () => Promise.reject(new Error('gone'));
    await process(vote(3n));
    await process(vote(4n));
    expect(checks).toBe(2);
    expect(two.receiver.indexes).toEqual([1n, 2n]);
  });

  it('are dropped when this manager stops during the check', async () => {
    const gate = Promise.withResolvers<void>();
    health = () => gate.promise;
    await process(vote(1n));
    receiver = undefined;
    gate.resolve();
    await world.clock.advance(10);
    expect(two.receiver.received).toEqual([]);
  });
});

describe('a snapshot in pieces', () => {
  const data = new Uint8Array(100_000).map((_, at) => at % 253);
  const snapshot = snapshotOf(1n, 2n, data);

  it.each([1, 3_000, 33_334, 99_999, 100_000])('is put together again, pieces of %i bytes', async (bytes) => {
    const whole = bytes === 1 ? snapshotOf(1n, 2n, data.slice(0, 50)) : snapshot;
    expect(await stream(...pieces(whole, bytes))).toMatchObject(SUCCESS);
    expect(two.receiver.received).toEqual([whole]);
  });

  it.each<[string, () => readonly Piece[], string]>([
    ['an empty stream', () => [], 'there is none'],
    ['a piece without a message', () => [...pieces(snapshot, 50_000), {}], 'piece 3 has no message'],
    [
      'two messages that are no snapshots',
      () => [1n, 1n].map((index) => ({ message: toWireMessage(append(1n, 2n, index)) })),
      'Raft message chunk is not of type 7 but MsgApp',
    ],
    [
      'another message after a piece',
      () => [...pieces(snapshot, 100_000), { message: toWireMessage(append(1n, 2n, 0n)) }],
      'Raft message chunk is not of type 7 but MsgApp',
    ],
    [
      'pieces of messages with other indexes',
      () => [...pieces(snapshot, 100_000), ...pieces({ ...snapshot, index: 4n }, 100_000)],
      'Raft message chunk with index 4 is different from the previously received raft message index 0',
    ],
    [
      'pieces of another term',
      () => [...pieces(snapshot, 100_000), ...pieces({ ...snapshot, term: 4n }, 100_000)],
      'term is 4 after 1',
    ],
    [
      'pieces for another member',
      () => [...pieces(snapshot, 100_000), ...pieces({ ...snapshot, to: 3n }, 100_000)],
      'to is 3 after 2',
    ],
    [
      'pieces of another snapshot',
      () => {
        const metadata = { ...snapshot.snapshot?.metadata, index: 10n } as never;
        return [...pieces(snapshot, 100_000), ...pieces({ ...snapshot, snapshot: { data, metadata } }, 100_000)];
      },
      'the snapshot ends at index 10 after 9',
    ],
    [
      'more than the allowed bytes',
      () => pieces(snapshotOf(1n, 2n, new Uint8Array(1_000_001)), 100_000),
      'more than the 1000000 bytes that are allowed',
    ],
  ])('is refused: %s', async (_, made, text) => {
    expect(await stream(...made())).toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: expect.stringContaining(text),
    });
    expect(two.receiver.received).toEqual([]);
    // A refused message must not use up the budget of the next one.
    expect(await stream(...pieces(snapshotOf(1n, 2n, new Uint8Array(900_000)), 100_000))).toMatchObject(SUCCESS);
  });

  it('from before this member joined is passed on with this member as a voter', async () => {
    const { metadata } = snapshotOf(1n, 3n, data).snapshot ?? {};
    const older = { ...snapshot, snapshot: { data, metadata: metadata as never } };
    expect(await stream(...pieces(older, 100_000))).toMatchObject(SUCCESS);
    expect(two.receiver.received[0]?.snapshot?.metadata.confState.voters).toEqual([1n, 3n, 2n]);
  });

  it('without any members is passed on without a voter', async () => {
    const { metadata } = snapshot.snapshot ?? {};
    const nobody = { ...snapshot, snapshot: { data, metadata: { ...metadata, confState: EMPTY_CONF_STATE } as never } };
    expect(await stream(...pieces(nobody, 100_000))).toMatchObject(SUCCESS);
    expect(two.receiver.received[0]?.snapshot?.metadata.confState.voters).toEqual([]);
  });

  it('that breaks off changes nothing and takes no space', async () => {
    for (let i = 0; i < 3; i++) {
      const life = new AbortController();
      const broken = async function* (): AsyncGenerator<Piece> {
        yield* pieces(snapshotOf(1n, 2n, new Uint8Array(900_000)), 300_000);
        await aborted(life.signal);
      };
      const call = createClient(Raft, dial()).streamRaftMessage(broken(), { signal: life.signal });
      world.clock.setTimer(100, () => life.abort(new SwarmError(Code.CANCELED, 'cut')));
      expect(await settled(call)).toMatchObject({ message: 'cut' });
    }
    expect(two.receiver.received).toEqual([]);
    expect(await stream(...pieces(snapshotOf(1n, 2n, new Uint8Array(900_000)), 300_000))).toMatchObject(SUCCESS);
  });
});

describe('the stream between managers of ours', () => {
  it('ends with the reason when a message is refused, after those before it', async () => {
    const wire = toWireMessage(append(1n, 2n, 6n));
    wire.to = 0n;
    const ended = await batch([toWireMessage(append(1n, 2n, 5n)), wire]);
    expect(ended).toMatchObject({ code: Code.INVALID_ARGUMENT, message: expect.stringContaining('to 0') });
    expect(two.receiver.indexes).toEqual([5n]);
  });

  it('starts with the id of this member, and is refused to a removed one', async () => {
    const hello = (raftId: bigint) => settled(createClient(RaftStream, dial()).hello({ raftId }, { signal: NEVER }));
    expect(await hello(1n)).toMatchObject({ raftId: 2n, protocol: 1 });
    receiver = undefined;
    expect(await hello(1n)).toMatchObject({ raftId: 0n, protocol: 1 });
    receiver = two.receiver;
    two.receiver.removed.add(1n);
    expect(await hello(1n)).toMatchObject({ code: Code.NOT_FOUND, message: RAFT_TEXTS.memberRemoved });
  });

  it('accepts a new address of a member only from that member, or from one that is not known yet', async () => {
    const hello = (raftId: bigint, addr = '10.0.0.7:2377', nodeId = one.nodeId) =>
      settled(createClient(RaftStream, dial(nodeId)).hello({ raftId, addr }, { signal: NEVER }));
    await hello(1n);
    await hello(1n, '10.0.0.8:2377', 'node-2');
    await hello(8n);
    await hello(1n, '0.0.0.0:2377');
    expect(reached).toEqual(['1 10.0.0.7:2377', '8 10.0.0.7:2377', `1 ${one.host}:2377`]);
    expect(await hello(1n, 'nowhere')).toMatchObject({ code: Code.INVALID_ARGUMENT });
  });
});

describe('addresses', () => {
  const resolve = (raftId: bigint) => settled(createClient(Raft, dial()).resolveAddress({ raftId }, { signal: NEVER }));

  it('are returned for members, and NotFound for others', async () => {
    expect(await resolve(1n)).toMatchObject({ addr: one.addr });
    expect(await resolve(0xabcn)).toMatchObject({ code: Code.NOT_FOUND, message: 'member abc not found' });
    receiver = undefined;
    expect(await resolve(1n)).toMatchObject({ code: Code.UNAVAILABLE });
  });
});
