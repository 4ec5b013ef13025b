import { execFileSync } from 'node:child_process';
import { createServer } from 'node:https';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';

import { NEEDS_OPENSSL } from '../../base/needs.test-helper.js';
import { Code, SILENT_LOGGER } from '../../base/index.js';
import { createCsr } from '../../ca/node-csr.js';
import { ExternalCa, isReachable, RootCa, type HttpsTarget } from '../../ca/index.js';
import { generateKey } from '../../ca/keys.js';
import { SeededRandom } from '../../sim/index.js';
import { WEB_CRYPTO } from '../crypto/crypto.js';
import { NodeHttpsClient } from './https-client.js';

const NEVER = new AbortController().signal;
const ROLES = { manager: 'swarm-manager', worker: 'swarm-worker' } as const;

/** Directory of openssl's files: a root, and certificates for the service and for a manager. */
let directory: string;
const path = (name: string): string => join(directory, name);
const openssl = (...args: readonly string[]): string =>
  execFileSync('openssl', [...args], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'], cwd: directory });
const read = (name: string): string => readFileSync(path(name), 'utf8');

function makeRoot(name: string): void {
  openssl(
    'req',
    '-x509',
    '-newkey',
    'ec',
    '-pkeyopt',
    'ec_paramgen_curve:P-256',
    '-nodes',
    '-days',
    '3650',
    '-subj',
    '/CN=swarm-ca',
    '-keyout',
    `${name}.key`,
    '-out',
    `${name}.crt`,
  );
}

function makeLeaf(name: string, subject: string, names: string): void {
  openssl(
    'req',
    '-newkey',
    'ec',
    '-pkeyopt',
    'ec_paramgen_curve:P-256',
    '-nodes',
    '-subj',
    subject,
    '-keyout',
    `${name}.key`,
    '-out',
    `${name}.csr`,
  );
  sign(`${name}.csr`, `${name}.crt`, `subjectAltName=${names}\n`);
}

/** Signs a request with openssl, as a CFSSL server does. Accepts any name. */
function sign(csr: string, certificate: string, extensions: string, subject: readonly string[] = []): void {
  writeFileSync(path('extensions'), `${extensions}authorityKeyIdentifier=keyid\nsubjectKeyIdentifier=hash\n`);
  openssl(
    'x509',
    '-req',
    '-in',
    csr,
    '-CA',
    'root.crt',
    '-CAkey',
    'root.key',
    '-CAcreateserial',
    '-days',
    '365',
    '-extfile',
    'extensions',
    '-out',
    certificate,
    ...subject,
  );
}

const servers: { close(): void; closeAllConnections(): void }[] = [];

/** A CFSSL server. `answer` replaces its normal answer. */
async function service(answer?: (response: ServerResponse) => void) {
  const seen: { readonly client: string | readonly string[]; readonly body: Record<string, unknown> }[] = [];
  const names: string[] = [];
  const SNICallback = (name: string, done: (error: null) => void): void => {
    names.push(name);
    done(null);
  };
  const identity = { cert: read('service.crt'), key: read('service.key'), ca: read('root.crt') };
  const options = { ...identity, SNICallback, requestCert: true };
  const server = createServer({ ...options, rejectUnauthorized: true }, (request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const body = JSON.parse(Buffer.concat(chunks).toString()) as Record<string, unknown>;
      seen.push({ client: (request.socket as TLSSocket).getPeerCertificate().subject?.CN ?? '', body });
      if (answer === undefined) response.end(signed(body));
      else answer(response);
    });
  });
  server.on('tlsClientError', () => undefined);
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  servers.push(server);
  return { url: `https://localhost:${(server.address() as AddressInfo).port}/api/v1/cfssl/sign`, seen, names };
}

function signed(request: Record<string, unknown>): string {
  const { CN, names } = request['subject'] as { CN: string; names: { O?: string; OU?: string }[] };
  writeFileSync(path('asked.csr'), String(request['certificate_request']));
  if (request['profile'] === 'CA') {
    sign('asked.csr', 'made.crt', 'basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign,cRLSign\n');
  } else {
    const subject = `/O=${names[0]?.O ?? ''}/OU=${names[0]?.OU ?? ''}/CN=${CN}`;
    const extensions = `extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=${(request['hosts'] as string[]).map((host) => `DNS:${host}`).join(',')}\n`;
    // Some versions of openssl cannot change the subject of a request. Create a new request with it, and force the
    // original public key.
    writeFileSync(path('key.pub'), openssl('req', '-in', 'asked.csr', '-noout', '-pubkey'));
    openssl('req', '-new', '-key', 'service.key', '-subj', subject, '-out', 'named.csr');
    sign('named.csr', 'made.crt', extensions, ['-force_pubkey', 'key.pub']);
  }
  return JSON.stringify({ success: true, result: { certificate: read('made.crt') }, errors: [], messages: [] });
}

const target = (url: string, changes: Partial<HttpsTarget> = {}): HttpsTarget => ({
  url,
  rootsPem: read('root.crt'),
  certificatePem: read('manager.crt'),
  privateKeyPem: read('manager.key'),
  timeoutMs: 5_000,
  ...changes,
});

const deps = () => ({
  https: new NodeHttpsClient(),
  crypto: WEB_CRYPTO,
  log: SILENT_LOGGER,
  identity: {
    current: () => ({
      certificatePem: read('manager.crt'),
      privateKeyPem: read('manager.key'),
      rootPem: read('root.crt'),
      peer: { nodeId: 'm1', role: ROLES.manager, clusterId: 'c1' },
    }),
  },
});

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'https-client-'));
  makeRoot('root');
  makeRoot('other');
  makeLeaf('service', '/CN=service', 'DNS:localhost');
  makeLeaf('manager', '/O=c1/OU=swarm-manager/CN=m1', 'DNS:swarm-manager');
});
afterAll(() => rmSync(directory, { recursive: true }));
afterEach(() => {
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    server.close();
  }
});

describe('an external CA behind TLS', NEEDS_OPENSSL, () => {
  it('signs a node certificate that OpenSSL verifies against the root', async () => {
    const { url, seen } = await service();
    const bundle = new TextEncoder().encode(read('root.crt'));
    const root = await RootCa.load({ crypto: WEB_CRYPTO, random: new SeededRandom(1) }, { bundle }, Date.now());
    const csr = new TextEncoder().encode(await createCsr(WEB_CRYPTO, await generateKey(WEB_CRYPTO)));
    const pem = await new ExternalCa({ urls: [url], rootsPem: read('root.crt'), root }, deps()).sign(
      // The certificate is valid from a whole second on, which may be later than the time of the request.
      { csr, subject: { nodeId: 'w1', role: ROLES.worker, clusterId: 'c1' }, validityMs: 1, nowMs: Date.now() + 2_000 },
      NEVER,
    );
    writeFileSync(path('leaf.pem'), pem);
    expect(openssl('verify', '-CAfile', 'root.crt', 'leaf.pem')).toMatch(/OK/);
    expect(seen).toMatchObject([{ client: 'm1', body: { hosts: ['swarm-worker', 'w1'] } }]);
  });

  it('cross-signs a new root, so that OpenSSL verifies its certificates against the old one', async () => {
    const { url } = await service();
    makeRoot('next');
    const material = {
      certificate: new TextEncoder().encode(read('next.crt')),
      key: new TextEncoder().encode(read('next.key')),
    };
    const cross = await new ExternalCa({ urls: [url], rootsPem: read('root.crt') }, deps()).crossSign(material, NEVER);
    writeFileSync(path('cross.pem'), cross);
    openssl(
      'req',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
      '-nodes',
      '-subj',
      '/CN=n1',
      '-keyout',
      'n1.key',
      '-out',
      'n1.csr',
    );
    writeFileSync(path('extensions'), 'authorityKeyIdentifier=keyid\n');
    openssl(
      'x509',
      '-req',
      '-in',
      'n1.csr',
      '-CA',
      'next.crt',
      '-CAkey',
      'next.key',
      '-CAcreateserial',
      '-days',
      '9',
      '-extfile',
      'extensions',
      '-out',
      'n1.crt',
    );
    expect(openssl('verify', '-CAfile', 'root.crt', '-untrusted', 'cross.pem', 'n1.crt')).toMatch(/OK/);
  });

  it('is reachable only over HTTPS, with a certificate from the expected root', async () => {
    const { url } = await service();
    const reachable = (candidate: string, rootPem = read('root.crt')): Promise<boolean> =>
      isReachable([candidate], rootPem, deps(), NEVER);
    expect(await reachable(url)).toBe(true);
    expect(await reachable(url, read('other.crt'))).toBe(false);
    expect(await reachable(url.replace('https', 'http'))).toBe(false);
    expect(await reachable(url.replace('localhost', '127.0.0.1'))).toBe(false);
    expect(await reachable('https://localhost:1')).toBe(false);
    expect(await isReachable([url.replace('https', 'http'), url], read('root.crt'), deps(), NEVER)).toBe(true);
  });
});

describe('the HTTPS client', NEEDS_OPENSSL, () => {
  const post = (url: string, changes?: Partial<HttpsTarget>, bytesMax = 1000, signal = NEVER) =>
    new NodeHttpsClient().postJson(target(url, changes), '{"subject":1}', bytesMax, signal);
  const refused = (message: RegExp) => ({ code: Code.UNAVAILABLE, message: expect.stringMatching(message) });

  it('returns status and body unchanged, and follows no redirects', async () => {
    const { url } = await service((response) => response.writeHead(302, { Location: 'https://other' }).end('moved'));
    const { status, body } = await post(url);
    expect([status, new TextDecoder().decode(body)]).toEqual([302, 'moved']);
  });

  it('refuses an answer that is too large, as soon as it is', async () => {
    const { url } = await service((response) => void response.write('x'.repeat(2000)));
    await expect(post(url)).rejects.toMatchObject(refused(/the answer is larger than 1000 bytes/));
  });

  it('stops waiting after the timeout, or when the caller cancels', async () => {
    const silent = await service(() => undefined);
    await expect(post(silent.url, { timeoutMs: 100 })).rejects.toMatchObject(refused(/no answer within 100 ms/));
    const half = await service((response) => void response.write('x'));
    await expect(post(half.url, { timeoutMs: 100 })).rejects.toMatchObject(refused(/no answer within 100 ms/));
    const controller = new AbortController();
    const left = post(silent.url, {}, 1000, controller.signal);
    controller.abort(new Error('left'));
    await expect(left).rejects.toThrow('left');
  });

  it('trusts only the given roots, and presents its certificate', async () => {
    const { url } = await service((response) => response.end());
    await expect(post(url, { rootsPem: read('other.crt') })).rejects.toMatchObject(refused(/certificate/));
    const stranger = { certificatePem: read('other.crt'), privateKeyPem: read('other.key') };
    await expect(post(url, stranger)).rejects.toMatchObject({ code: Code.UNAVAILABLE });
  });

  it('sends the server name (SNI), which some proxies need', async () => {
    const { url, names } = await service((response) => response.end());
    await post(url);
    await new NodeHttpsClient().probe(target(url), NEVER);
    expect(names).toEqual(['localhost', 'localhost']);
  });

  it.each(['http://localhost:1', 'ftp://x', 'no url'])('refuses %s', async (url) => {
    await expect(post(url)).rejects.toMatchObject({ code: Code.INVALID_ARGUMENT });
    await expect(new NodeHttpsClient().probe(target(url), NEVER)).rejects.toMatchObject({
      code: Code.INVALID_ARGUMENT,
    });
  });
});
