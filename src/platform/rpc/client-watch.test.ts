import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { setImmediate } from 'node:timers/promises';
import { afterEach, describe, expect, it } from 'vitest';

import { until } from '../../../test/support/networks/network-fixtures.js';
import { Dispatcher } from '../../api/index.js';
import { NEVER, onAbort, SILENT_LOGGER } from '../../base/index.js';
import { bindService, createClient } from '../../rpc/index.js';
import { SimClock } from '../../sim/index.js';
import { createRpcNetwork, dialControlSocket } from './index.js';
import { TestIdentity, TestRoot } from './certificates.test-helper.js';

/** Their windows together hold more than the buffers of a TCP connection. */
const CALLS = 16;
const FILLER = 'x'.repeat(64 * 1024);
const PEER = { nodeId: 'manager-1', role: 'swarm-manager', clusterId: 'cluster-1' } as const;

const WAYS = ['the control socket with TLS', 'the control socket without TLS', 'TCP'] as const;

const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).toReversed()) await end();
});

/** A server whose calls send without end, and a client that reaches it through a relay. */
async function begin(way: (typeof WAYS)[number]) {
  const clock = new SimClock();
  const identity = new TestIdentity(await (await TestRoot.create()).issue(PEER));
  const directory = mkdtempSync(`${tmpdir()}/clients-`);
  ends.push(() => rmSync(directory, { recursive: true }));
  const calls = { open: 0, sent: 0 };
  const service = bindService(Dispatcher, {
    session: async function* ({ sessionId }, { signal }) {
      calls.open++;
      onAbort(signal, () => calls.open--);
      yield { sessionId };
      if (sessionId === 'quiet') await once(signal, 'abort');
      for (; !signal.aborted; calls.sent++) yield { sessionId: FILLER };
    },
  });
  const network = createRpcNetwork({ clock, log: SILENT_LOGGER });
  const tls = { identity, authorization: { clusterId: PEER.clusterId, isRevoked: () => false } };
  const server = await (way === 'TCP'
    ? network.listen('127.0.0.1:0', { services: [service], tls })
    : network.listenSocket(`${directory}/server`, [service], () => PEER, identity));
  const relay = await relayTo(server.addr, `${directory}/relay`);
  const deps = { clock: new SimClock(), log: SILENT_LOGGER };
  const channel = {
    TCP: () => createRpcNetwork(deps).dial(relay.addr, { kind: 'mutual', identity }),
    'the control socket with TLS': () => dialControlSocket(relay.addr, deps),
    'the control socket without TLS': () => createRpcNetwork(deps).dialSocket(relay.addr),
  }[way]();
  ends.push(async () => {
    channel.close();
    relay.cut();
    await Promise.all([server.close(), clock.advance(1_000)]);
  });
  const call = async (sessionId: string): Promise<void> => {
    for await (const reply of createClient(Dispatcher, channel).session({ sessionId }, { signal: NEVER })) void reply;
  };
  return {
    calls,
    relay,
    open: async (kind: 'quiet' | 'heavy') => {
      for (let at = 0; at < CALLS; at++) call(kind).catch(() => undefined);
      await until(() => calls.open === CALLS && (kind === 'quiet' || calls.sent > 400));
    },
    /** Lets time pass on the server, and gives the sockets their turns in between. */
    pass: async (seconds: number) => {
      for (let second = 0; second < seconds; second++) {
        for (let turn = 0; turn < 50; turn++) await setImmediate();
        await clock.advance(1_000);
      }
    },
  };
}

async function relayTo(addr: string, path: string) {
  const isLocal = addr.startsWith('/');
  const sockets: Socket[] = [];
  const server = createServer((near) => {
    const far = connect(isLocal ? { path: addr } : { host: '127.0.0.1', port: Number(addr.split(':')[1]) });
    sockets.push(near, far);
    for (const socket of [near, far]) socket.on('error', () => undefined);
    near.pipe(far).pipe(near);
  });
  await once(server.listen(isLocal ? { path } : { host: '127.0.0.1', port: 0 }), 'listening');
  ends.push(() => server.close());
  return {
    addr: isLocal ? path : `127.0.0.1:${(server.address() as AddressInfo).port}`,
    freeze: () => sockets.forEach((socket) => socket.unpipe().pause()),
    cut: () => sockets.forEach((socket) => socket.destroy()),
  };
}

describe.each(WAYS)('the calls of a client at %s', (way) => {
  it.each([
    ['quiet', 0],
    ['heavy', 0],
    ['heavy', 3],
  ] as const)('end when it goes away during %s output, after %i seconds without reading', async (kind, seconds) => {
    const { calls, relay, open, pass } = await begin(way);
    await open(kind);
    relay.freeze();
    await pass(seconds);
    expect(calls.open).toBe(CALLS);
    relay.cut();
    await pass(15);
    expect(calls.open).toBe(0);
  });

  it('continue while both sides have nothing to say', async () => {
    const { calls, open, pass } = await begin(way);
    await open('quiet');
    await pass(200);
    expect(calls.open).toBe(CALLS);
  });

  it(`${way === 'TCP' ? 'end' : 'go on'} when it neither reads nor answers`, async () => {
    const { calls, relay, open, pass } = await begin(way);
    await open('heavy');
    relay.freeze();
    await pass(50);
    expect(calls.open).toBe(CALLS);
    await pass(30);
    expect(calls.open).toBe(way === 'TCP' ? 0 : CALLS);
  });
});
