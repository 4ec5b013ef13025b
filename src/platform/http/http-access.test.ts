import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';

import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

import { NEEDS_OTHER_USERS } from '../../base/needs.test-helper.js';
import { Code } from '../../base/index.js';
import type { TlsIdentity } from '../../rpc/index.js';
import { DockerClient, type EngineTls } from '../docker-client/index.js';
import type { HttpAccess } from './http-access.js';
import { HttpServer } from './http-server.js';
import { TestRoot } from '../rpc/certificates.test-helper.js';

const NEVER = new AbortController().signal;

let server: HttpServer | undefined;
afterEach(async () => {
  vi.restoreAllMocks();
  await server?.close();
  server = undefined;
});

describe('over TLS', () => {
  let root: TestRoot;
  let identity: TlsIdentity;
  let tls: EngineTls & { readonly ca: string };

  beforeEach(async () => {
    root = await TestRoot.create();
    identity = await root.issue({ nodeId: 'localhost', role: 'swarm-manager', clusterId: 'c' });
    tls = { ca: root.pem, cert: identity.certificatePem, key: identity.privateKeyPem };
    const router = { handle: async () => ({ status: 200, headers: { 'Api-Version': '1.44' }, body: '{"a":1}' }) };
    server = await HttpServer.listen({ kind: 'tcp', host: '127.0.0.1', port: 0 }, router, undefined, { tls });
  });

  const ask = async (proof?: EngineTls): Promise<unknown> => {
    const client = new DockerClient(`tcp://localhost:${server?.port}`, proof);
    try {
      return await client.json({ method: 'GET', path: '/info' }, NEVER);
    } finally {
      client.close();
    }
  };

  test('the API accepts only clients with a certificate from its root', async () => {
    expect(await ask(tls)).toEqual({ a: 1 });
    const other = await TestRoot.create();
    const stranger = await other.issue({ nodeId: 'localhost', role: 'swarm-manager', clusterId: 'c' });
    const proof = { ca: root.pem, cert: stranger.certificatePem, key: stranger.privateKeyPem };
    await expect(ask(proof)).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    await expect(ask({ ...tls, ca: other.pem })).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    await expect(ask()).rejects.toMatchObject({ code: Code.UNAVAILABLE });
  });

  test('a port that other machines can reach is refused, unless its clients need certificates', async () => {
    const listen = async (host: string, access: HttpAccess): Promise<void> => {
      const router = { handle: async () => ({ status: 200 }) };
      const other = await HttpServer.listen({ kind: 'tcp', host, port: 0 }, router, undefined, access);
      await other.close();
    };
    const remedy = /would be root on all machines: .* add --tlsverify.* add --unauthenticated/;
    const unchecked = { cert: tls.cert, key: tls.key };
    await expect(listen('0.0.0.0', { refusesOpenPort: true })).rejects.toThrow(remedy);
    await expect(listen('0.0.0.0', { refusesOpenPort: true, tls: unchecked })).rejects.toThrow(remedy);
    await listen('0.0.0.0', { refusesOpenPort: true, tls });
    for (const host of ['127.0.0.1', 'localhost']) await listen(host, { refusesOpenPort: true });
  });

  test('the API refuses ciphers without GCM or ChaCha20', async () => {
    const old = { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA' } as const;
    const socket = connect({ ...tls, ...old, host: '127.0.0.1', port: server?.port, servername: 'localhost' });
    await expect(once(socket, 'secureConnect')).rejects.toThrow('handshake failure');
  });

  test('a client without a root does not verify the engine', async () => {
    expect(await ask({ ...tls, ca: undefined })).toEqual({ a: 1 });
  });

  test('a client may end its half of the connection and still gets the answer', async () => {
    const socket: TLSSocket = connect({ ...tls, host: '127.0.0.1', port: server?.port, servername: 'localhost' });
    socket.allowHalfOpen = true;
    socket.end('GET /info HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
    let text = '';
    for await (const chunk of socket as AsyncIterable<Buffer>) text += chunk.toString();
    expect(text).toMatch(/^HTTP\/1\.1 200 OK[^]*\{"a":1\}$/);
  });

  test('connections to an engine use TCP keepalive', async () => {
    const keepAlive = vi.spyOn(Socket.prototype, 'setKeepAlive');
    await ask(tls);
    expect(keepAlive).toHaveBeenCalledWith(true, 15_000);
  });
});

test('a socket is accessible to its owner and the given group', NEEDS_OTHER_USERS, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'http-access-'));
  try {
    const path = join(directory, 'api.sock');
    server = await HttpServer.listen({ kind: 'unix', path }, { handle: async () => ({ status: 200 }) }, undefined, {
      group: 4321,
    });
    const { mode, uid, gid } = statSync(path);
    expect({ mode: mode & 0o777, uid, gid }).toEqual({ mode: 0o660, uid: 0, gid: 4321 });
  } finally {
    rmSync(directory, { recursive: true });
  }
});
