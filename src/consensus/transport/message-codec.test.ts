import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { StreamRaftMessageRequestSchema, raftpb } from '../../api/index.js';
import { Code } from '../../base/index.js';
import { MessageType, isLocalType, message, type Entry, type Message } from '../../raft/index.js';
import { outcome } from '../../../test/support/networks/network-fixtures.js';
import { fromWireMessage, messageTypeName, toWireMessage } from './message-codec.js';

const uint64 = fc.oneof(fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }), fc.bigInt({ min: 0n, max: 300n }));
const memberId = fc.bigInt({ min: 1n, max: 2n ** 63n });
const bytes = fc.uint8Array({ maxLength: 40 });
const remoteTypes = Object.values(MessageType).filter((type) => !isLocalType(type));

const entry = fc.record({ Term: uint64, Index: uint64, Type: fc.constantFrom(0, 1, 2), Data: bytes });
const snapshot = fc.record({
  data: bytes,
  metadata: fc.record({
    index: uint64.map((index) => index || 1n),
    term: uint64,
    confState: fc.record({
      voters: fc.array(uint64, { maxLength: 4 }),
      learners: fc.array(uint64, { maxLength: 4 }),
      votersOutgoing: fc.array(uint64, { maxLength: 4 }),
      learnersNext: fc.array(uint64, { maxLength: 4 }),
      autoLeave: fc.boolean(),
    }),
  }),
});
const anyMessage: fc.Arbitrary<Message> = fc
  .record({
    type: fc.constantFrom(...remoteTypes),
    to: memberId,
    from: memberId,
    term: uint64,
    logTerm: uint64,
    index: uint64,
    entries: fc.array(entry as fc.Arbitrary<Entry>, { maxLength: 5 }),
    commit: uint64,
    vote: uint64,
    snapshot: fc.option(snapshot, { nil: undefined }),
    reject: fc.boolean(),
    rejectHint: uint64,
    context: bytes,
    responses: fc.constant([]),
  })
  .map((fields) => (fields.type === MessageType.MsgSnap ? fields : { ...fields, snapshot: fields.snapshot }))
  .filter((fields) => fields.type !== MessageType.MsgSnap || fields.snapshot !== undefined);

const overTheWire = (wire: raftpb.Message): raftpb.Message => {
  const request = create(StreamRaftMessageRequestSchema, { message: wire });
  const received = fromBinary(
    StreamRaftMessageRequestSchema,
    toBinary(StreamRaftMessageRequestSchema, request),
  ).message;
  if (received === undefined) throw new Error('the message was lost');
  return received;
};

const refusal = (wire: raftpb.Message | undefined): Promise<{ code: Code; message: string }> =>
  outcome(Promise.resolve().then(() => fromWireMessage(wire)));

describe('the codec of raft messages', () => {
  it('loses nothing of any message on the way to another member and back', () => {
    fc.assert(
      fc.property(anyMessage, (sent) => {
        expect(fromWireMessage(overTheWire(toWireMessage(sent)))).toEqual(sent);
      }),
      { numRuns: 500 },
    );
  });

  it('answers any bytes with a message or InvalidArgument', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (random) => {
        let wire: raftpb.Message;
        try {
          wire = fromBinary(raftpb.MessageSchema, random);
        } catch {
          return;
        }
        try {
          const read = fromWireMessage(wire);
          expect(remoteTypes).toContain(read.type);
        } catch (error) {
          expect(error).toMatchObject({ code: Code.INVALID_ARGUMENT });
        }
      }),
      { numRuns: 2_000 },
    );
  });

  it('shares the bytes of entries and snapshots instead of copying them', () => {
    const Data = Uint8Array.of(1, 2, 3);
    const data = Uint8Array.of(4, 5);
    const metadata = {
      index: 7n,
      term: 2n,
      confState: { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
    };
    const sent = message(MessageType.MsgSnap, {
      from: 1n,
      to: 2n,
      entries: [{ Term: 1n, Index: 2n, Type: 0, Data }],
      snapshot: { data, metadata },
    });
    const wire = toWireMessage(sent);
    expect(wire.entries[0]?.Data).toBe(Data);
    expect(wire.snapshot?.data).toBe(data);
    expect(fromWireMessage(wire).entries[0]?.Data).toBe(Data);
    expect(fromWireMessage(wire).snapshot?.data).toBe(data);
  });

  it('spells out numbers that are 0, as members written in Go do', () => {
    const heartbeat = toWireMessage(message(MessageType.MsgHeartbeat, { from: 1n, to: 2n, term: 3n }));
    expect(Buffer.from(toBinary(raftpb.MessageSchema, heartbeat)).toString('hex')).toBe(
      '080810021801200328003000400050005800',
    );
  });

  it('ignores the empty snapshot that older members send with every message', () => {
    const wire = toWireMessage(message(MessageType.MsgHeartbeat, { from: 1n, to: 2n }));
    wire.snapshot = create(raftpb.SnapshotSchema, { metadata: { confState: {}, index: 0n, term: 0n } });
    expect(fromWireMessage(overTheWire(wire)).snapshot).toBeUndefined();
  });

  it.each(
    Object.values(MessageType)
      .filter(isLocalType)
      .map((type) => [messageTypeName(type), type] as const),
  )('neither sends nor takes %s, which is for threads of one machine', async (name, type) => {
    expect(() => toWireMessage(message(type, { from: 1n, to: 2n }))).toThrow(name);
    const wire = create(raftpb.MessageSchema, { type: type as unknown as raftpb.MessageType, from: 1n, to: 2n });
    expect(await refusal(wire)).toMatchObject({ code: Code.INVALID_ARGUMENT, message: expect.stringContaining(name) });
  });

  it.each<[string, raftpb.Message | undefined, string]>([
    ['nothing', undefined, 'there is none'],
    ['an empty message', create(raftpb.MessageSchema), 'type MsgHup'],
    ['a type of the future', unknownType(), 'type MsgHup'],
    ['no sender', heartbeatOf({ from: 0n }), 'from 0 is not'],
    ['no receiver', heartbeatOf({ to: 0n }), 'to 0 is not'],
    ['a local thread as sender', heartbeatOf({ from: 2n ** 64n - 1n }), `from ${2n ** 64n - 1n} is not`],
    ['a local thread as receiver', heartbeatOf({ to: 2n ** 64n - 2n }), `to ${2n ** 64n - 2n} is not`],
    ['responses', heartbeatOf({ responses: [heartbeatOf({})] }), 'responses'],
    ['a snapshot message without one', heartbeatOf({ type: raftpb.MessageType.MsgSnap }), 'snapshot is missing'],
    ['an entry of an unknown type', unknownEntry(), 'entry 5 is of an unknown type'],
  ])('refuses %s and says why', async (_, wire, text) => {
    expect(await refusal(wire)).toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: expect.stringMatching(new RegExp(`^message: malformed raft message: .*${text}`)),
    });
  });
});

/** A heartbeat with these fields. They are assigned, because the defaults are on the prototype. */
function heartbeatOf(fields: Partial<raftpb.Message>): raftpb.Message {
  const heartbeat = create(raftpb.MessageSchema, { type: raftpb.MessageType.MsgHeartbeat, from: 1n, to: 2n });
  return Object.assign(heartbeat, fields);
}

function unknownType(): raftpb.Message {
  return fromBinary(raftpb.MessageSchema, Uint8Array.of(0x08, 99, 0x10, 2, 0x18, 1));
}

function unknownEntry(): raftpb.Message {
  return fromBinary(raftpb.MessageSchema, Uint8Array.of(0x08, 3, 0x10, 2, 0x18, 1, 0x3a, 4, 0x08, 9, 0x18, 5));
}
