import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';

import { create, toBinary, type MessageInitShape } from '@bufbuild/protobuf';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';

import { Operator, Raft, raftpb, SnapshotSchema } from '../../../src/api/index.js';
import { Code, SILENT_LOGGER } from '../../../src/base/index.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { createRpcNetwork } from '../../../src/platform/rpc/index.js';
import { createClient, type RpcChannel, type TlsIdentitySource } from '../../../src/rpc/index.js';
import { engineMajor } from '../../support/engines/engine-programs.js';
import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';
import {
  configNames,
  HOST_NETWORK_ONLY,
  init,
  join,
  localState,
  shows,
  SLOW,
  statuses,
  swarmInfo,
  TestSwarm,
  type Member,
} from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const NEVER = new AbortController().signal;
const MIB = 1024 * 1024;
const HEARTBEAT_RESP = raftpb.MessageType.MsgHeartbeatResp;

/** The leader words the refusal. Engine 28 passes on the code of its own failed call. */
function unreachable({ kind }: Member, addr: string): string {
  const isNewer = kind === 'stock' && engineMajor() > 20;
  const code = isNewer ? 'Unavailable' : 'Unknown';
  const dialing = kind === 'ours' || isNewer || kind !== 'stock' ? 'dialing:' : 'dialing';
  return `Error response from daemon: manager stopped: can't initialize raft node: rpc error: code = ${code} desc = could not connect to prospective new cluster member using its advertised address: rpc error: code = Unavailable desc = connection error: desc = "transport: Error while ${dialing} dial tcp ${addr}: connect: connection refused"`;
}

requires({ root: true, dockerd: true, netns: true, cli: true })('our managers and stock managers', () => {
  const swarm = new TestSwarm(useLab(HOST_NETWORK_ONLY), { withStock: true });
  let leaders: readonly Member[];
  let strangers: readonly Member[];

  beforeAll(async () => {
    [leaders, strangers] = await Promise.all([
      Promise.all([swarm.ours('our-leader'), swarm.stock('stock-leader')]),
      Promise.all([swarm.ours('our-stranger'), swarm.stock('stock-stranger')]),
    ]);
    for (const leader of leaders) await init(leader);
  });

  it('refuse a manager with an unreachable advertise address, with the same error', async () => {
    for (const leader of leaders) {
      const token = await leader.docker.ok(['swarm', 'join-token', '--quiet', 'manager']);
      for (const member of strangers) {
        const [host = '', port = ''] = member.addr.split(':');
        const addrs = ['--listen-addr', `${host}:${port}`, '--advertise-addr', `${host}:9`];
        expect(await member.docker.refused(['swarm', 'join', '--token', token, ...addrs, leader.addr], SLOW)).toBe(
          unreachable(leader, `${host}:9`),
        );
        expect(await localState(member)).toBe('inactive');
        await shows(leader, { [leader.name]: 'Leader' });
      }
    }
  });

  it('refuse a manager that was removed, which then reports the remedy', async () => {
    const gone = await swarm.ours('gone');
    for (const leader of leaders) {
      const second = strangers.find(({ kind }) => kind === leader.kind) as Member;
      for (const member of [second, gone]) await join(member, leader, 'manager');
      await shows(leader, { [second.name]: 'Reachable', [gone.name]: 'Reachable' });
      await gone.process.kill();
      await leader.docker.ok(['node', 'demote', gone.name], SLOW);
      await waitFor(
        'the removal',
        async () => (await leader.docker.run(['node', 'rm', '--force', gone.name])).code === 0,
        SLOW,
      );
      await gone.process.start();
      await waitFor('the removed manager to say so', async () => {
        const { LocalNodeState, Error } = await swarmInfo(gone);
        expect({ LocalNodeState, Error }).toEqual({
          LocalNodeState: 'error',
          Error:
            'this node was removed from its swarm: leave the swarm here, by force, and join again with a token of it',
        });
        return true;
      });
      expect(gone.process.program.isRunning).toBe(true);
      await shows(leader, { [leader.name]: 'Leader', [second.name]: 'Reachable' });
      await gone.docker.ok(['swarm', 'leave', '--force'], SLOW);
      await join(gone, leader, 'manager');
      await shows(gone, { [leader.name]: 'Leader', [gone.name]: 'Reachable' });
      await gone.docker.ok(['swarm', 'leave', '--force'], SLOW);
    }
  });
});

/** The TLS identity of one of our members. */
function identityOf({ swarmDir }: Member, rootPem?: string): TlsIdentitySource {
  const read = (name: string): string => readFileSync(`${swarmDir}/certificates/${name}`, 'utf8');
  // OpenSSL does not accept the key's PEM headers.
  const privateKeyPem = read('swarm-node.key').replaceAll(/^[\w-]+: .*\n+/gm, '');
  const certificatePem = read('swarm-node.crt');
  const { subject } = new X509Certificate(certificatePem);
  const part = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(subject)?.[1] ?? '';
  const peer = { nodeId: part('CN'), role: 'swarm-manager' as const, clusterId: part('O') };
  const identity = { certificatePem, privateKeyPem, rootPem: rootPem ?? read('swarm-root-ca.crt'), peer };
  return { current: () => identity, subscribe: () => ({ [Symbol.dispose]: () => undefined }) };
}

requires({ cli: true })('our manager', () => {
  const swarm = new TestSwarm(useLab());
  const network = createRpcNetwork({ clock: new SystemClock(), log: SILENT_LOGGER });
  const confState = create(raftpb.ConfStateSchema, { voters: [1n] });
  // A snapshot beyond the end of the log, but of an earlier term, is from another history and is not even read.
  const metadata = create(raftpb.SnapshotMetadataSchema, { index: 1_000n, term: 9n, confState });
  let machines: readonly Member[];
  let m1: Member;
  let m2: Member;
  let members: readonly { readonly raftId: bigint; readonly addr: string }[];
  let channel: RpcChannel;

  const idOf = (machine: Member): bigint => members.find(({ addr }) => addr === machine.addr)?.raftId ?? 0n;
  /** A message from m2 to m1, with these fields replaced. */
  const message = (fields: MessageInitShape<typeof raftpb.MessageSchema>): raftpb.Message =>
    create(raftpb.MessageSchema, { type: HEARTBEAT_RESP, from: idOf(m2), to: idOf(m1), term: 1n, ...fields });
  const send = (fields: MessageInitShape<typeof raftpb.MessageSchema>): Promise<unknown> =>
    createClient(Raft, channel)
      .processRaftMessage({ message: message(fields) }, { signal: NEVER, timeoutMs: 10_000 })
      .catch((error: unknown) => error);
  const sendPieces = (pieces: readonly MessageInitShape<typeof raftpb.MessageSchema>[]): Promise<unknown> => {
    const requests = async function* (): AsyncGenerator<{ message: raftpb.Message }> {
      for (const piece of pieces) yield await Promise.resolve({ message: message(piece) });
    };
    return createClient(Raft, channel)
      .streamRaftMessage(requests(), { signal: NEVER, timeoutMs: 20_000 })
      .catch((error: unknown) => error);
  };
  const snapshot = (data: Uint8Array): raftpb.Snapshot => create(raftpb.SnapshotSchema, { metadata, data });

  beforeAll(async () => {
    machines = await Promise.all(['m1', 'm2', 'm3'].map((name) => swarm.ours(name)));
    [m1, m2] = machines as [Member, Member, Member];
    await init(m1);
    for (const machine of machines.slice(1)) await join(machine, m1, 'manager');
    await m1.docker.ok(['config', 'create', 'kept', '-'], { stdin: 'kept' });
    channel = network.dial(m1.addr, { kind: 'mutual', identity: identityOf(m2) });
    const { self } = await createClient(Operator, channel).examine({}, { signal: NEVER });
    members = self?.seen ?? [];
    expect(idOf(m2)).not.toBe(0n);
  });
  afterAll(() => channel?.close());
  afterEach(async () => {
    for (const machine of machines) {
      expect(await statuses(machine)).toEqual({ m1: 'Leader', m2: 'Reachable', m3: 'Reachable' });
      expect(await configNames(machine)).toEqual(['kept']);
    }
  });

  it('refuses messages that one member sends with the id of another', async () => {
    for (const from of [idOf(m1), idOf(machines[2] as Member)]) {
      expect(await send({ from })).toMatchObject({
        code: Code.PERMISSION_DENIED,
        message: expect.stringMatching(/^message: from \d+ is not the member that node \w{25} is$/),
      });
    }
  });

  it('drops messages for another member or of an older term', async () => {
    expect(await send({ to: 77n })).toMatchObject({ $typeName: 'docker.swarmkit.v1.ProcessRaftMessageResponse' });
    expect(await send({ type: raftpb.MessageType.MsgVote, logTerm: 9n, index: 9_999n })).toMatchObject({
      $typeName: 'docker.swarmkit.v1.ProcessRaftMessageResponse',
    });
  });

  it.each<[string, MessageInitShape<typeof raftpb.MessageSchema>, RegExp]>([
    ['of no term', { term: 0n }, /term: must not be 0/],
    [
      'that never leave a member',
      { type: raftpb.MessageType.MsgHup },
      /type MsgHup is not one that members send each other/,
    ],
    [
      'that acknowledge what is not there',
      { type: raftpb.MessageType.MsgAppResp, index: 1_000_000n },
      /acknowledges more/,
    ],
    [
      'with a commit that is not there',
      { type: raftpb.MessageType.MsgHeartbeat, commit: 1_000_000n },
      /beyond the last/,
    ],
    ['that lack their snapshot', { type: raftpb.MessageType.MsgSnap }, /snapshot is missing or has no index/],
  ])('refuses messages %s', async (_, fields, text) => {
    expect(await send(fields)).toMatchObject({ code: Code.INVALID_ARGUMENT, message: expect.stringMatching(text) });
  });

  it('refuses snapshots that are damaged, too new, inconsistent or too large', async () => {
    const type = raftpb.MessageType.MsgSnap;
    const whole = toBinary(
      SnapshotSchema,
      create(SnapshotSchema, { store: { configs: [{ id: 'x', spec: { data: new Uint8Array(99) } }] } }),
    );
    expect(await sendPieces([{ type, snapshot: snapshot(whole.slice(0, -7)) }])).toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: expect.stringContaining('the snapshot is damaged or cut short'),
    });
    expect(await sendPieces([{ type, snapshot: snapshot(Uint8Array.from([8, 1, ...whole])) }])).toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: expect.stringContaining('version 1'),
    });
    const nobody = create(raftpb.SnapshotSchema, {
      metadata: { ...metadata, confState: create(raftpb.ConfStateSchema) },
      data: whole,
    });
    expect(await sendPieces([{ type, snapshot: nobody }])).toMatchObject({ code: Code.INVALID_ARGUMENT });
    const other = create(raftpb.SnapshotSchema, { metadata: { ...metadata, index: 2_000n }, data: whole });
    expect(
      await sendPieces([
        { type, snapshot: snapshot(whole) },
        { type, snapshot: other },
      ]),
    ).toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: expect.stringContaining('the snapshot ends at index 2000 after 1000'),
    });
    expect(await sendPieces([{ type, snapshot: snapshot(new Uint8Array(5 * MIB)) }])).toMatchObject({
      code: Code.RESOURCE_EXHAUSTED,
      message: expect.stringMatching(/^grpc: received message larger than max/),
    });
  });

  it('refuses a manager of another cluster, even at the address of a member', async () => {
    const [other, second] = await Promise.all([swarm.ours('b1'), swarm.ours('b2')]);
    await init(other);
    const root = readFileSync(`${m1.swarmDir}/certificates/swarm-root-ca.crt`, 'utf8');
    const stranger = network.dial(m1.addr, { kind: 'mutual', identity: identityOf(other, root) });
    const failure = await createClient(Raft, stranger)
      .processRaftMessage({ message: message({}) }, { signal: NEVER, timeoutMs: 10_000 })
      .catch((error: unknown) => error);
    stranger.close();
    expect(failure).toMatchObject({ code: expect.toBeOneOf([Code.UNAVAILABLE, Code.PERMISSION_DENIED]) });
    await m2.process.kill();
    const token = await other.docker.ok(['swarm', 'join-token', '-q', 'manager']);
    const flags = ['--listen-addr', m2.addr, '--advertise-addr', m2.addr];
    await second.docker.ok(['swarm', 'join', ...flags, '--token', token, other.addr]);
    await shows(m1, { m1: 'Leader', m2: 'Unreachable', m3: 'Reachable' });
    await shows(other, { b1: 'Leader', b2: 'Reachable' });
    await m1.docker.ok(['config', 'create', 'meanwhile', '-'], { stdin: 'x' });
    await m1.docker.ok(['config', 'rm', 'meanwhile']);
    expect(await configNames(second)).toEqual([]);
    await second.process.kill();
    await m2.process.start();
    await shows(m2, { m1: 'Leader', m2: 'Reachable', m3: 'Reachable' });
  });
});
