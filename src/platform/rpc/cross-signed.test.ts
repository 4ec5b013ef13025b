import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import * as http2 from 'node:http2';
import * as tls from 'node:tls';

import { afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';

import { outcome } from '../../../test/support/networks/network-fixtures.js';
import { Dispatcher } from '../../api/index.js';
import { Code, SILENT_LOGGER } from '../../base/index.js';
import { parseCertificates } from '../../ca/certificate.js';
import { issueLocally } from '../../ca/cluster-root.js';
import { keyPem, parsePrivateKey } from '../../ca/keys.js';
import { RootCa } from '../../ca/root-ca.js';
import { createRootCa } from '../../ca/signing.js';
import { toX509, x509 } from '../../ca/x509.js';
import { bindService, createClient, type PeerIdentity, type RpcServer, type TlsIdentity } from '../../rpc/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { WEB_CRYPTO } from '../crypto/crypto.js';
import { isChain } from './cross-signed.js';
import { createRpcNetwork } from './index.js';
import { TestIdentity } from './certificates.test-helper.js';

const NEVER = new AbortController().signal;
const DEPS = { crypto: WEB_CRYPTO, random: new SeededRandom(1) };
const MANAGER: PeerIdentity = { nodeId: 'm1', role: 'swarm-manager', clusterId: 'c1' };
const WORKER: PeerIdentity = { nodeId: 'w1', role: 'swarm-worker', clusterId: 'c1' };

interface Root {
  readonly root: RootCa;
  readonly keyPem: string;
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Signs the new root with the old one as a stock manager does: copies every extension and adds none. */
async function stockCrossSigned(old: Root, next: Root): Promise<string> {
  const [root] = parseCertificates(next.root.bundle, 'x');
  const key = await parsePrivateKey(WEB_CRYPTO, bytes(old.keyPem), 'x');
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: toX509(root).serialNumber,
      subject: toX509(root).subject,
      issuer: toX509(root).issuer,
      notBefore: toX509(root).notBefore,
      notAfter: toX509(root).notAfter,
      publicKey: toX509(root).publicKey,
      signingKey: key.signingKey,
      signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
      extensions: toX509(root).extensions,
    },
    WEB_CRYPTO,
  );
  return `${certificate.toString('pem')}\n`;
}

describe('peers during a root rotation led by a stock manager', () => {
  let old: Root;
  let other: Root;
  let issue: (peer: PeerIdentity, nowMs?: number) => Promise<TlsIdentity>;
  let server: RpcServer;
  let serverIdentity: TestIdentity;
  const callers: string[] = [];

  beforeAll(async () => {
    const nowMs = Date.now();
    const create = (): Promise<Root> => createRootCa(DEPS, nowMs - 10 * 24 * 3_600_000);
    const next = await create();
    old = await create();
    other = await create();
    const cross = bytes(await stockCrossSigned(old, next));
    const material = {
      bundle: old.root.bundle,
      intermediates: cross,
      signing: { certificate: cross, key: bytes(next.keyPem) },
    };
    const signer = await RootCa.load(DEPS, material, nowMs);
    issue = async (peer, issuedMs = nowMs) => {
      const { pair } = await issueLocally(signer, peer, { ...DEPS, nowMs: issuedMs, validityMs: 3_600_000 });
      return {
        certificatePem: pair.certificatePem,
        privateKeyPem: keyPem(pair.key),
        rootPem: old.root.bundlePem,
        peer,
      };
    };
  });

  beforeEach(async () => {
    callers.length = 0;
    serverIdentity = new TestIdentity(await issue(MANAGER));
    server = await createRpcNetwork({ clock: new SimClock(), log: SILENT_LOGGER }).listen('127.0.0.1:0', {
      services: [
        bindService(Dispatcher, {
          heartbeat: async (_request, { peer }) => {
            callers.push(peer?.nodeId ?? '');
            return {};
          },
        }),
      ],
      tls: { identity: serverIdentity, authorization: { clusterId: 'c1', isRevoked: () => false } },
    });
  });
  afterEach(() => server.close());

  const call = (identity: TlsIdentity): Promise<unknown> => {
    const network = createRpcNetwork({ clock: new SimClock(), log: SILENT_LOGGER });
    const channel = network.dial(server.addr, { kind: 'mutual', identity: new TestIdentity(identity) });
    return createClient(Dispatcher, channel)
      .heartbeat({}, { signal: NEVER })
      .catch((error: unknown) => error)
      .finally(() => channel.close());
  };

  it('trust each other, although OpenSSL does not verify the chain', async () => {
    await call(await issue(WORKER));
    expect(callers).toEqual(['w1']);
  });

  it('are refused where another root is trusted, on either side', async () => {
    const trusting = { ...(await issue(WORKER)), rootPem: other.root.bundlePem };
    expect(await call(trusting)).toMatchObject({ code: Code.UNAVAILABLE });
    serverIdentity.set({ ...(await issue(MANAGER)), rootPem: other.root.bundlePem });
    expect(await call(await issue(WORKER))).toMatchObject({ code: Code.PERMISSION_DENIED });
    expect(callers).toEqual([]);
  });

  it('are refused with an expired certificate', async () => {
    const ended = await issue(WORKER, Date.now() - 5 * 24 * 3_600_000);
    expect(await call(ended)).toMatchObject({ code: Code.PERMISSION_DENIED });
    serverIdentity.set(await issue(MANAGER, Date.now() - 5 * 24 * 3_600_000));
    expect(await call(await issue(WORKER))).toMatchObject({ code: Code.UNAVAILABLE });
  });

  it('are refused as servers with a worker’s certificate, or that of another cluster', async () => {
    for (const peer of [WORKER, { ...MANAGER, clusterId: 'c2' }]) {
      serverIdentity.set(await issue(peer));
      expect(await call(await issue(WORKER))).toMatchObject({ code: Code.UNAVAILABLE });
    }
    expect(callers).toEqual([]);
  });

  it('need a chain whose every link holds', async () => {
    const { certificatePem, rootPem } = await issue(WORKER);
    const chain = parseCertificates(certificatePem, 'x').map(({ pem }) => new X509Certificate(pem).raw);
    const [leaf = Buffer.alloc(0), between = Buffer.alloc(0)] = chain;
    const trust = { rootPem, role: 'client', nowMs: Date.now() } as const;
    expect(isChain(leaf, between, trust)).toBe(true);
    expect(isChain(leaf, new X509Certificate(old.root.bundlePem).raw, trust)).toBe(false);
    expect(isChain(between, leaf, trust)).toBe(false);
    expect(isChain(leaf, between, { ...trust, nowMs: Date.now() + 2 * 3_600_000 })).toBe(false);
    expect(isChain(leaf, between, { ...trust, rootPem: other.root.bundlePem })).toBe(false);
  });

  it('speak HTTP/2 even without ALPN, as stock nodes do after a renewal', async () => {
    const { certificatePem, privateKeyPem } = await issue(WORKER);
    const [host = '', port = ''] = server.addr.split(':');
    const socket = tls.connect({
      host,
      port: Number(port),
      cert: certificatePem,
      key: privateKeyPem,
      rejectUnauthorized: false,
    });
    await once(socket, 'secureConnect');
    expect(socket.alpnProtocol).toBe(false);
    const session = http2.connect(`https://${server.addr}`, { createConnection: () => socket });
    session.on('error', () => undefined);
    await new Promise<void>((resolve, reject) => {
      session.ping((error) => (error === null ? resolve() : reject(error)));
    });
    session.destroy();
  });

  it('are called even if they do not negotiate ALPN as servers', async () => {
    const { certificatePem, privateKeyPem } = await issue(MANAGER);
    const streams: string[] = [];
    const raw = http2.createServer();
    raw.on('stream', (stream, headers) => {
      streams.push(String(headers[':path']));
      stream.respond({ ':status': 200, 'content-type': 'application/grpc', 'grpc-status': '12' }, { endStream: true });
    });
    const silent = tls.createServer({ cert: certificatePem, key: privateKeyPem }, (socket) => {
      socket.alpnProtocol = 'h2';
      raw.emit('connection', socket);
    });
    silent.listen(0, '127.0.0.1');
    await once(silent, 'listening');
    const network = createRpcNetwork({ clock: new SimClock(), log: SILENT_LOGGER });
    const { port } = silent.address() as { port: number };
    const identity = new TestIdentity(await issue(WORKER));
    const channel = network.dial(`127.0.0.1:${port}`, { kind: 'mutual', identity });
    expect(await outcome(createClient(Dispatcher, channel).heartbeat({}, { signal: NEVER }))).toMatchObject({
      code: Code.UNIMPLEMENTED,
    });
    expect(streams).toEqual(['/docker.swarmkit.v1.Dispatcher/Heartbeat']);
    channel.close();
    silent.close();
  });
});
