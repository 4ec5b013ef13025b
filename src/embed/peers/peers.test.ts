// Real peers in the test's process, on loopback. test/scenarios/peers has the faults.
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer as createTcpServer } from 'node:net';
import { tmpdir } from 'node:os';
import { createServer } from 'node:tls';

import { afterAll, describe, expect, it, onTestFinished } from 'vitest';

import { Code, NEVER, splitHostPort } from '../../base/index.js';
import { CryptoRandom } from '../../platform/index.js';
import { askSharedPort, preSharedKey } from '../../platform/rpc/shared-port.js';
import { freePort } from '../addresses.js';
import { inProcessExecutor, startNode, type EmbeddedNode, type NodeOptions } from '../index.js';

const secret = '0123456789abcdef';

const root = mkdtempSync(`${tmpdir()}/peers-`);
afterAll(() => rmSync(root, { recursive: true }));

function newDirectory(): string {
  return mkdtempSync(`${root}/n`);
}

async function newPeers(count: number, host = '127.0.0.1'): Promise<string[]> {
  const ports = new Set<number>();
  while (ports.size < count) ports.add(await freePort('127.0.0.1', new CryptoRandom()));
  return [...ports].map((port) => `${host}:${port}`);
}

/** The node closes with the test, also while it waits. */
function start(options: Partial<NodeOptions>): Promise<EmbeddedNode> {
  const end = new AbortController();
  const executor = inProcessExecutor(async () => undefined);
  const starting = startNode({ stateDir: newDirectory(), secret, executor, signal: end.signal, ...options });
  starting.catch(() => undefined);
  onTestFinished(async () => {
    end.abort();
    await starting.then((node) => node.close()).catch(() => undefined);
  });
  return starting;
}

describe('peers', () => {
  it('form one swarm on one machine, resume, and replace one that has lost its directory', async () => {
    const peers = await newPeers(3, 'localhost');
    const stateDir = newDirectory();
    const [a, b, c] = await Promise.all([start({ peers, stateDir }), start({ peers }), start({ peers })]);
    await a.client.configs.create({ name: 'kept', data: 'x' });
    const { id } = a;
    await a.close();
    const resumed = await start({ peers: peers.toReversed(), stateDir });
    await b.close();
    const replacement = await start({ peers });

    const nodes = await replacement.client.nodes.list();
    expect(nodes.map((node) => node.id).sort()).toEqual([id, c.id, replacement.id].sort());
    expect(nodes.map(({ managerStatus }) => managerStatus?.addr ?? '').sort()).toEqual(peers.toSorted());
    expect([resumed.id, (await replacement.client.configs.list()).length]).toEqual([id, 1]);
    await expect(start({ peers })).rejects.toThrow(/^peers: none is a free address .*address already in use/);
  }, 60_000);

  it('erase nothing when forceNewCluster stays in the options, and the list has lost a peer', async () => {
    const [a = '', b = '', c = ''] = await newPeers(3);
    const [ofA, ofC] = [newDirectory(), newDirectory()];
    const forced = { stateDir: ofA, advertise: a, forceNewCluster: true };
    await (await start({ peers: [a], stateDir: ofA })).close();
    const peers = [a, b, c];
    const [first, second, third] = await Promise.all([
      start({ ...forced, peers }),
      start({ peers, advertise: b }),
      start({ peers, advertise: c, stateDir: ofC }),
    ]);
    await first.close();
    await third.client.configs.create({ name: 'meanwhile', data: 'x' });
    await Promise.all([second.close(), third.close()]);

    void start({ peers: [a, b], advertise: b });
    await expect(start({ ...forced, peers: [a, b] })).rejects.toThrow(/^forceNewCluster: an earlier start has used it/);
    const [again] = await Promise.all([start({ ...forced, peers }), start({ peers, advertise: c, stateDir: ofC })]);
    expect(await again.client.configs.list()).toMatchObject([{ spec: { name: 'meanwhile' } }]);
  }, 120_000);

  it('erase nothing with forceNewCluster while the managers that the list leaves out are running', async () => {
    const [a = '', b = '', c = ''] = await newPeers(3);
    const peers = [a, b, c];
    const stateDir = newDirectory();
    const [first, second] = await Promise.all([
      start({ peers, advertise: a, stateDir }),
      start({ peers, advertise: b }),
      start({ peers, advertise: c }),
    ]);
    await first.close();
    await second.client.configs.create({ name: 'meanwhile', data: 'x' });

    const again = await start({ peers: [a], stateDir, forceNewCluster: true });
    expect(await again.client.configs.list()).toMatchObject([{ spec: { name: 'meanwhile' } }]);
  }, 120_000);

  it('say that their secrets differ', async () => {
    const peers = await newPeers(2);
    const starts = [start({ peers }), start({ peers, secret: `${secret}!` })];
    await expect(Promise.race(starts)).rejects.toThrow(/^secret: it is not that of 127.0.0.1:\d+: give all peers/);
  });

  it('say that their lists differ', async () => {
    const [a = '', b = '', c = ''] = await newPeers(3);
    const starts = [start({ peers: [a, b], advertise: a }), start({ peers: [a, b, c], advertise: b })];
    await expect(Promise.race(starts)).rejects.toThrow(/^peers: .* give all peers the same list$/);
  });

  it('neither ask nor believe a server that has a certificate in place of the secret', async () => {
    const stateDir = newDirectory();
    await (await start({ stateDir, secret: undefined })).close();
    const [cert, key] = ['crt', 'key'].map((kind) => readFileSync(`${stateDir}/swarm/certificates/swarm-node.${kind}`));
    let received = '';
    const pem = String(key).replace(/^[\w-]+: .*\n+/gm, '');
    const impostor = createServer({ cert, key: pem }, (socket) => {
      socket.on('error', () => undefined).on('data', (data) => (received += String(data)));
      socket.write('{}\n');
    });
    const [address = ''] = await newPeers(1);
    const front = createTcpServer((socket) =>
      socket.once('readable', () => {
        socket.read(1);
        impostor.emit('connection', socket);
      }),
    ).listen(splitHostPort(address));
    onTestFinished(() => void front.close());
    await once(front, 'listening');

    const asking = askSharedPort(address, await preSharedKey(secret), 'question', NEVER);
    await expect(asking).rejects.toMatchObject({ code: Code.UNAUTHENTICATED });
    expect(received).toBe('');
  });
});
