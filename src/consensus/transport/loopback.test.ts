import { once } from 'node:events';
import * as net from 'node:net';
import { create } from '@bufbuild/protobuf';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { until } from '../../../test/support/networks/network-fixtures.js';
import { RaftMemberSchema } from '../../api/index.js';
import { SILENT_LOGGER } from '../../base/index.js';
import { HealthServer } from '../../manager/health/index.js';
import { createRpcNetwork } from '../../platform/rpc/index.js';
import { TestIdentity, TestRoot } from '../../platform/rpc/certificates.test-helper.js';
import { MessageType } from '../../raft/index.js';
import type { RpcNetwork, RpcServer } from '../../rpc/index.js';
import { SimClock } from '../../sim/index.js';
import { PeerTransport } from './peer-transport.js';
import { raftServices } from './raft-services.js';
import { FakeReceiver, RecordingListener, append, signalOf, snapshotOf } from './world.test-helper.js';

/** Two managers over HTTP/2 and TLS on the loopback interface. Only time is virtual. */
let clock: SimClock;
let network: RpcNetwork;
let identities: readonly TestIdentity[];
let receiver: FakeReceiver;
let listener: RecordingListener;
let transport: PeerTransport;
const servers: RpcServer[] = [];
const cleanups: (() => void)[] = [];

beforeEach(async () => {
  clock = new SimClock();
  network = createRpcNetwork({ clock, log: SILENT_LOGGER });
  const root = await TestRoot.create();
  identities = await Promise.all(
    ['node-1', 'node-2'].map(
      async (nodeId) => new TestIdentity(await root.issue({ nodeId, role: 'swarm-manager', clusterId: 'cluster-1' })),
    ),
  );
  receiver = new FakeReceiver(2n);
  receiver.addresses.set(1n, '127.0.0.1:1');
  listener = new RecordingListener();
  transport = new PeerTransport(
    {},
    { network, identity: identityOf(1), clock, log: SILENT_LOGGER, memberId: () => 1n },
  );
  transport.start(listener);
});
afterEach(async () => {
  await transport.close(0);
  for (const cleanup of cleanups.splice(0)) cleanup();
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

function identityOf(id: number): TestIdentity {
  const identity = identities[id - 1];
  if (identity === undefined) throw new Error(`there is no node ${id}`);
  return identity;
}

async function listen(program: 'ours' | 'stock', addr = '127.0.0.1:0'): Promise<string> {
  const health = new HealthServer();
  health.set('Raft', 'serving');
  const deps = { clock, log: SILENT_LOGGER, transport, nodeOf: () => 'node-1' };
  const services = raftServices(() => receiver, deps).slice(0, program === 'ours' ? 2 : 1);
  const authorization = { clusterId: 'cluster-1', isRevoked: () => false };
  const server = await network.listen(addr, {
    services: [health.service(), ...services],
    tls: { identity: identityOf(2), authorization },
  });
  servers.push(server);
  return server.addr;
}

const connect = (addr: string): void =>
  transport.setPeers([create(RaftMemberSchema, { raftId: 2n, nodeId: 'node-2', addr })]);

/** Advances time until the condition holds. */
async function pass(condition: () => boolean): Promise<void> {
  for (let i = 0; !condition(); i++) {
    if (i > 2_000) throw new Error('the condition did not come to hold');
    await clock.advance(20);
    let turns = 0;
    await until(() => ++turns > 20);
  }
}

describe.each(['ours', 'stock'] as const)('over HTTP/2 and TLS, to a member whose program is %s', (program) => {
  it('messages and snapshots arrive complete, and each snapshot is answered', async () => {
    connect(await listen(program));
    const sent = Array.from({ length: 200 }, (_, at) => append(1n, 2n, BigInt(at), 2_000));
    transport.send(sent);
    await until(() => receiver.received.length === 200);
    expect(receiver.received).toEqual(sent);
    expect(transport.peer(2n)).toEqual({ program, reachable: true });
    const data = new Uint8Array(12_000_000).map((_, at) => at % 251);
    transport.send([snapshotOf(1n, 2n, data), signalOf(MessageType.MsgHeartbeat, 1n, 2n)]);
    await until(() => listener.count('snapshot 2 finish') === 1);
    const types = receiver.received.slice(200).map(({ type }) => type);
    // The heartbeat overtook the snapshot.
    expect(types).toEqual([MessageType.MsgHeartbeat, MessageType.MsgSnap]);
    expect(Buffer.compare(receiver.received.at(-1)?.snapshot?.data ?? new Uint8Array(0), data)).toBe(0);
  });

  it('a server that restarts is found again', async () => {
    const addr = await listen(program);
    connect(addr);
    transport.send([append(1n, 2n, 1n)]);
    await until(() => receiver.received.length === 1);
    await servers.pop()?.close();
    await pass(() => !transport.peer(2n).reachable);
    expect(listener.count('unreachable 2')).toBe(1);
    await listen(program, addr);
    await pass(() => transport.peer(2n).reachable);
    transport.send([append(1n, 2n, 2n)]);
    await until(() => receiver.received.length === 2);
  });

  it('what waits is sent before the end', async () => {
    connect(await listen(program));
    transport.send(Array.from({ length: 50 }, (_, at) => append(1n, 2n, BigInt(at))));
    await transport.close(16_000);
    expect(receiver.received.length).toBe(50);
    expect(listener.count('unreachable 2')).toBe(0);
  });
});

it('a server that accepts connections and never says anything counts as unreachable after 2 s', async () => {
  const sockets: net.Socket[] = [];
  const silent = net.createServer((socket) => sockets.push(socket.on('error', () => undefined)));
  silent.listen(0, '127.0.0.1');
  await once(silent, 'listening');
  cleanups.push(() => {
    for (const socket of sockets) socket.destroy();
    silent.close();
  });
  connect(`127.0.0.1:${(silent.address() as net.AddressInfo).port}`);
  transport.send([append(1n, 2n, 1n)]);
  await until(() => sockets.length === 1);
  expect(listener.told).toEqual([]);
  await clock.advance(2_000);
  await until(() => listener.count('unreachable 2') === 1);
});

it('a member that stops reading is detected, and an incomplete batch is ignored', async () => {
  const relay = await startRelay(await listen('ours'));
  cleanups.push(relay.close);
  connect(relay.addr);
  transport.send([append(1n, 2n, 1n)]);
  await until(() => receiver.received.length === 1);
  relay.fallSilent();
  transport.send(Array.from({ length: 40 }, (_, at) => append(1n, 2n, BigInt(at), 400_000)));
  await pass(() => listener.count('unreachable 2') === 1);
  expect(transport.peer(2n).reachable).toBe(false);
  const before = receiver.received.length;
  relay.close();
  let turns = 0;
  await until(() => ++turns > 1_000);
  expect(receiver.received.length).toBe(before);
});

/** Starts a relay that forwards bytes until it is told to hold them all back. */
async function startRelay(addr: string): Promise<{ addr: string; fallSilent: () => void; close: () => void }> {
  const sockets: net.Socket[] = [];
  const port = Number(addr.split(':').at(-1));
  let isSilent = false;
  const relay = net.createServer((near) => {
    if (isSilent) {
      sockets.push(near.on('error', () => undefined).pause());
      return;
    }
    const far = net.connect(port, '127.0.0.1');
    for (const socket of [near, far]) sockets.push(socket.on('error', () => undefined));
    near.on('data', (bytes) => far.write(bytes));
    far.on('data', (bytes) => near.write(bytes));
    near.on('close', () => far.destroy());
    far.on('close', () => near.destroy());
  });
  relay.listen(0, '127.0.0.1');
  await once(relay, 'listening');
  return {
    addr: `127.0.0.1:${(relay.address() as net.AddressInfo).port}`,
    fallSilent: () => {
      isSilent = true;
      for (const socket of sockets) socket.pause();
    },
    close: () => {
      for (const socket of sockets) socket.destroy();
      relay.close();
    },
  };
}
