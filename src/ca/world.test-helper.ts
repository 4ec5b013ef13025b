import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { create } from '@bufbuild/protobuf';

import { CA, ClusterSchema, ClusterSpecSchema, durationFromMs, NodeCA, type Cluster } from '../api/index.js';
import { Code, SwarmError, type Logger } from '../base/index.js';
import {
  createClient,
  LocalChannel,
  type BoundService,
  type Credentials,
  type PeerIdentity,
  type RpcChannel,
  type RpcNetwork,
} from '../rpc/index.js';
import { SIM_CRYPTO } from '../sim/crypto.js';
import { SeededRandom, SimClock, SimDisk } from '../sim/index.js';
import { MemoryStore } from '../store/index.js';
import { CaServer } from './ca-server.js';
import { createRootCaMessage, issueLocally } from './cluster-root.js';
import type { HttpsClient, HttpsTarget } from './external-ca.js';
import { KeyFiles } from './key-files.js';
import { generateKey } from './keys.js';
import { createCsr } from './node-csr.js';
import { loadSigner, type RootCa } from './root-ca.js';
import { SecurityConfig, type Credentials as SwarmCredentials } from './security-config.js';
import { createRootCa, localSigner } from './signing.js';
import { toX509, x509 } from './x509.js';

/** Common parts of the tests. The clock only moves when a test advances it. */
export function testWorld(seed = 1) {
  const clock = new SimClock();
  const random = new SeededRandom(seed);
  const disk = new SimDisk();
  const deps = { crypto: SIM_CRYPTO, random };
  const keyFiles = (unlockKey?: Uint8Array): KeyFiles =>
    new KeyFiles({ directory: '/c', ...(unlockKey === undefined ? {} : { unlockKey }) }, { ...deps, disk });
  return { clock, random, disk, deps, crypto: SIM_CRYPTO, keyFiles };
}

export const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
export const bytes = (value: string): Uint8Array => new TextEncoder().encode(value);

export const MANAGER: PeerIdentity = { nodeId: 'm1', role: 'swarm-manager', clusterId: 'c1' };
export const WORKER: PeerIdentity = { nodeId: 'w1', role: 'swarm-worker', clusterId: 'c1' };

/** A network within this process. An address without services is unreachable. */
class FakeNetwork implements RpcNetwork {
  readonly servers = new Map<string, readonly BoundService[]>();
  readonly dialed: { readonly addr: string; readonly credentials: Credentials }[] = [];
  open = 0;

  dial(addr: string, credentials: Credentials): RpcChannel {
    this.dialed.push({ addr, credentials });
    const services = this.servers.get(addr);
    const self = (): PeerIdentity | undefined =>
      credentials.kind === 'mutual' ? credentials.identity.current().peer : undefined;
    const channel = new LocalChannel(services ?? [], self);
    this.open++;
    const unreachable = (): never => {
      throw new SwarmError(Code.UNAVAILABLE, `${addr} cannot be reached`);
    };
    return {
      unary: async (method, request, options) =>
        services === undefined ? unreachable() : channel.unary(method, request, options),
      serverStream: (method, request, options) => channel.serverStream(method, request, options),
      clientStream: (method, requests, options) => channel.clientStream(method, requests, options),
      bidiStream: (method, requests, options) => channel.bidiStream(method, requests, options),
      close: () => {
        this.open--;
        channel.close();
      },
    };
  }

  dialSocket(): RpcChannel {
    throw new Error('not used here');
  }

  listen(): Promise<never> {
    throw new Error('not used here');
  }

  listenSocket(): Promise<never> {
    throw new Error('not used here');
  }
}

/** Records log messages. */
export class FakeLog implements Logger {
  readonly lines: string[] = [];
  readonly #add = (_fields: unknown, message: string): void => void this.lines.push(message);
  debug = this.#add;
  info = this.#add;
  warn = this.#add;
  error = this.#add;
  child(): Logger {
    return this;
  }
}

/** Runs openssl in a temporary directory with these files. `@name` in the arguments is the path of a file there. */
export function openssl(args: readonly string[], files: Readonly<Record<string, string | Uint8Array>> = {}): string {
  const directory = mkdtempSync(join(tmpdir(), 'ca-test-'));
  try {
    for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
    const paths = args.map((arg) => (arg.startsWith('@') ? join(directory, arg.slice(1)) : arg));
    return execFileSync('openssl', paths, { stdio: ['ignore', 'pipe', 'pipe'] }).toString();
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Creates a root at the clock's current time. */
export async function newRoot(world: ReturnType<typeof testWorld>): Promise<{ root: RootCa; keyPem: string }> {
  return createRootCa(world.deps, world.clock.nowMs());
}

/** A running CA with one cluster in its store. `stop` ends it and waits. */
export async function testCa(
  options: { readonly withCluster?: boolean; readonly seed?: number; readonly external?: boolean } = {},
) {
  const world = testWorld(options.seed);
  const store = new MemoryStore({}, { clock: world.clock });
  const log = new FakeLog();
  const { root, keyPem: rootKey } = await newRoot(world);
  const rootCa = createRootCaMessage(root, rootKey, { random: world.random, fips: false });
  const cluster = create(ClusterSchema, {
    id: 'c1',
    spec: { annotations: { name: 'default' }, caConfig: { nodeCertExpiry: durationFromMs(90 * 24 * 3_600_000) } },
    rootCa,
    VXLANUDPPort: 4789,
  });
  if (options.withCluster !== false) await store.update((tx) => tx.create('cluster', cluster));
  const services = externalCas(world);
  const own = await issueLocally(root, MANAGER, { ...world.deps, nowMs: world.clock.nowMs() });
  const external = options.external === true ? { external: services.external(root, own) } : {};
  const server = new CaServer({ clusterId: 'c1' }, { ...world.deps, store, clock: world.clock, log, ...external });
  let stopper = new AbortController();
  const start = (): Promise<void> => server.run(stopper.signal);
  const running = { done: Promise.resolve() };
  const network = new FakeNetwork();
  network.servers.set('m1:2377', server.services());
  return {
    ...world,
    store,
    log,
    root,
    rootKey,
    rootCa,
    cluster,
    server,
    /** For other components with the same store. */
    sharedDeps: () => ({ ...world.deps, store, clock: world.clock, log }),
    services,
    specWith: (externalCas: readonly { readonly url: string; readonly caCert?: Uint8Array }[]) =>
      create(ClusterSpecSchema, { annotations: { name: 'default' }, caConfig: { externalCas: [...externalCas] } }),
    network,
    tokens: { worker: rootCa.joinTokens?.worker ?? '', manager: rootCa.joinTokens?.manager ?? '' },
    async start(): Promise<void> {
      stopper = new AbortController();
      running.done = start();
      await world.clock.settle();
    },
    async stop(): Promise<void> {
      stopper.abort(new Error('stopped'));
      await running.done;
    },
    /** Clients of both services, for a caller with this certificate. */
    as(peer: PeerIdentity | undefined) {
      const channel = new LocalChannel(server.services(), () => peer);
      return { ca: createClient(CA, channel), nodeCa: createClient(NodeCA, channel) };
    },
    updateCluster: (change: (cluster: Cluster) => Cluster) =>
      store.update((tx) => {
        const present = tx.get('cluster', 'c1');
        if (present !== undefined) tx.update('cluster', change(present));
      }),
    node: (id: string) => store.view((tx) => tx.get('node', id)),
    async csr(): Promise<Uint8Array> {
      return bytes(await createCsr(world.crypto, await generateKey(world.crypto)));
    },
  };
}

/** Replaces the response of a signing service. */
type Answer = (
  request: Readonly<Record<string, unknown>>,
) => { readonly status: number; readonly body: string } | undefined;

interface Service {
  readonly ca: { readonly root: RootCa; readonly keyPem: string };
  readonly answer: Answer | undefined;
  /** An additional root that clients may use to verify the service, during a rotation. */
  readonly trusts: RootCa | undefined;
}

/** Signing services within this process that speak CFSSL's protocol. Each has its own root. */
export function externalCas(world: ReturnType<typeof testWorld>) {
  const services = new Map<string, Service>();
  const requests: Record<string, unknown>[] = [];
  const probed: string[] = [];
  const find = ({ url, rootsPem }: HttpsTarget): Service => {
    const service = services.get(url);
    const vouching = service === undefined ? [] : [service.ca.root, service.trusts];
    if (
      service === undefined ||
      !vouching.some((root) => root !== undefined && rootsPem.includes(root.bundlePem.trim()))
    ) {
      throw new SwarmError(Code.UNAVAILABLE, `${url} cannot be reached or trusted`);
    }
    return service;
  };
  const https: HttpsClient = {
    async postJson(target, body) {
      const { ca, answer } = find(target);
      const request = JSON.parse(body) as Record<string, unknown>;
      requests.push(request);
      const { status, body: text } = answer?.(request) ?? { status: 200, body: await signed(world, ca, request) };
      return { status, body: bytes(text) };
    },
    async probe(target) {
      probed.push(target.url);
      find(target);
    },
  };
  return {
    requests,
    probed,
    /** Adds a service and returns its URL. */
    add(ca: Service['ca'], options: { readonly answer?: Answer; readonly trusts?: RootCa } = {}): string {
      const url = `https://ca${services.size}.example.com/api/v1/cfssl/sign`;
      services.set(url, { ca, answer: options.answer, trusts: options.trusts });
      return url;
    },
    external: (root: RootCa, credentials: SwarmCredentials) => ({
      https,
      identity: new SecurityConfig(root, credentials),
    }),
  };
}

async function signed(
  world: ReturnType<typeof testWorld>,
  { root, keyPem }: Service['ca'],
  request: Record<string, unknown>,
): Promise<string> {
  const csr = bytes(String(request['certificate_request']));
  const nowMs = world.clock.nowMs();
  const certificate = await (request['profile'] === 'CA'
    ? signedRoot(world, { root, keyPem }, csr)
    : localSigner(root, world.deps).sign({ csr, subject: subjectOf(request), validityMs: 24 * 3_600_000, nowMs }));
  return JSON.stringify({ success: true, result: { certificate }, errors: [], messages: [] });
}

function subjectOf({ subject }: Record<string, unknown>): PeerIdentity {
  const { CN, names } = subject as { CN: string; names: { O: string; OU: PeerIdentity['role'] }[] };
  return { nodeId: CN, role: names[0]?.OU ?? 'swarm-worker', clusterId: names[0]?.O ?? '' };
}

/** Signs a CA certificate for the key in the CSR with the service's root. */
async function signedRoot(
  { crypto, random, clock }: ReturnType<typeof testWorld>,
  { root, keyPem }: Service['ca'],
  csr: Uint8Array,
): Promise<string> {
  const request = new x509.Pkcs10CertificateRequest(text(csr));
  const { certificate, key } = await loadSigner(crypto, { certificate: root.bundle, key: bytes(keyPem) });
  const made = await x509.X509CertificateGenerator.create(
    {
      serialNumber: Buffer.from(random.bytes(8)).toString('hex'),
      subject: request.subject,
      issuer: toX509(certificate).subject,
      notBefore: new Date(clock.nowMs() - 60_000),
      notAfter: new Date(clock.nowMs() + 10 * 365 * 24 * 3_600_000),
      publicKey: request.publicKey,
      signingKey: key.signingKey,
      signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
      extensions: [
        new x509.BasicConstraintsExtension(true, 1, true),
        await x509.SubjectKeyIdentifierExtension.create(request.publicKey, false, crypto),
        await x509.AuthorityKeyIdentifierExtension.create(toX509(certificate).publicKey, false, crypto),
      ],
    },
    crypto,
  );
  return `${made.toString('pem')}\n`;
}
