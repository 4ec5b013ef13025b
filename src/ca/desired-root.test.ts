import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import { NEEDS_OPENSSL } from '../base/needs.test-helper.js';
import { CAConfigSchema, type RootCA } from '../api/index.js';
import { Code } from '../base/index.js';
import { parseCertificates } from './certificate.js';
import { createRootCaMessage, issueLocally } from './cluster-root.js';
import { DesiredRoot } from './desired-root.js';
import { generateKey, keyPem, type PrivateKey } from './keys.js';
import { pemText } from './pem.js';
import { RootCa } from './root-ca.js';
import { bytes, externalCas, FakeLog, MANAGER, newRoot, openssl, testWorld, text } from './world.test-helper.js';
import { x509 } from './x509.js';

type ConfigInit = Parameters<typeof create<typeof CAConfigSchema>>[1];

const NONE = new Uint8Array();
const { signal } = new AbortController();

/** A cluster's root, another root to rotate to, and a DesiredRoot. */
async function worldOfRoots() {
  const world = testWorld();
  const [old, next] = [await newRoot(world), await newRoot(world)];
  const services = externalCas(world);
  const log = new FakeLog();
  const identity = await issueLocally(old.root, MANAGER, { ...world.deps, nowMs: world.clock.nowMs() });
  const desired = new DesiredRoot({
    ...world.deps,
    clock: world.clock,
    log,
    external: services.external(old.root, identity),
  });
  const root = (changes: Partial<RootCA> = {}): RootCA => ({
    ...createRootCaMessage(old.root, old.keyPem, { random: world.random, fips: false }),
    lastForcedRotation: 3n,
    ...changes,
  });
  const decide = (config: ConfigInit, rootCa: RootCA = root()): Promise<RootCA> =>
    desired.decide(create(CAConfigSchema, { forceRotate: 3n, ...config }), rootCa, signal);
  return {
    ...world,
    old,
    next,
    services,
    log,
    desired,
    root,
    decide,
    nextKey: bytes(next.keyPem),
    oldKey: bytes(old.keyPem),
  };
}

/** A self-signed CA. */
async function selfSigned(
  { crypto, clock }: ReturnType<typeof testWorld>,
  { key, days = 3650, ca = true }: { readonly key?: PrivateKey; readonly days?: number; readonly ca?: boolean },
) {
  const used = key ?? (await generateKey(crypto));
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: '11',
      subject: 'CN=swarm-ca',
      issuer: 'CN=swarm-ca',
      notBefore: new Date(clock.nowMs()),
      notAfter: new Date(clock.nowMs() + days * 24 * 3_600_000),
      publicKey: used.publicKey,
      signingKey: used.signingKey,
      signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
      extensions: [new x509.BasicConstraintsExtension(ca, undefined, true)],
    },
    crypto,
  );
  return { signingCaCert: bytes(`${certificate.toString('pem')}\n`), signingCaKey: bytes(keyPem(used)) };
}

const invalid = (message: string) => ({ code: Code.INVALID_ARGUMENT, message });
const noExternal = (which: string) =>
  invalid(`there must be at least one valid, reachable external CA corresponding to the ${which} CA certificate`);

describe('the desired root CA', () => {
  it('stays unchanged when nothing is requested', async () => {
    const { decide, desired, root } = await worldOfRoots();
    const rootCa = root();
    expect(await decide({}, rootCa)).toBe(rootCa);
    const fresh = root({ lastForcedRotation: 0n });
    expect(await desired.decide(undefined, fresh, signal)).toBe(fresh);
  });

  it('is a new one when a rotation is forced, cross-signed by the old root', async () => {
    const { decide, root, deps, clock } = await worldOfRoots();
    const rootCa = root();
    const decided = await decide({ forceRotate: 4n }, rootCa);
    const { rootRotation, ...kept } = decided;
    expect(kept).toEqual({ ...rootCa, lastForcedRotation: 4n });
    expect(parseCertificates(rootRotation?.caCert ?? NONE, 'x')[0].commonName).toBe('swarm-ca');
    const signer = await RootCa.fromApi(deps, decided, clock.nowMs());
    expect(signer.canSign).toBe(true);
    expect(signer.bundle).toEqual(rootCa.caCert);
    expect(signer.intermediatesPem).toBe(text(rootRotation?.crossSignedCaCert ?? NONE));
  });

  it('can be a new one while the clock is years behind, and outlives that', async () => {
    const { decide, clock } = await worldOfRoots();
    const trueMs = clock.nowMs();
    clock.jump(-50 * 365 * 24 * 3_600_000);
    const { rootRotation } = await decide({ forceRotate: 4n });
    const [made] = parseCertificates(rootRotation?.caCert ?? NONE, 'it');
    expect(made.notBeforeMs).toBeLessThan(trueMs);
    expect(made.notAfterMs).toBeGreaterThan(trueMs);
  });

  it('is the given one, with normalized white space', async () => {
    const { decide, next, nextKey } = await worldOfRoots();
    const padded = bytes(`\n\ncomment\n${text(next.root.bundle).replaceAll('\n', '\r\n')}\n\n`);
    const { rootRotation, lastForcedRotation } = await decide({ signingCaCert: padded, signingCaKey: nextKey });
    expect(rootRotation).toMatchObject({ caCert: next.root.bundle, caKey: nextKey });
    expect(lastForcedRotation).toBe(3n);
  });

  it('replaces a rotation that is in progress, and starts from the same old root', async () => {
    const { decide, next, nextKey, old } = await worldOfRoots();
    const first = await decide({ forceRotate: 4n });
    const second = await decide({ signingCaCert: next.root.bundle, signingCaKey: nextKey, forceRotate: 4n }, first);
    expect(second.rootRotation?.caCert).toEqual(next.root.bundle);
    expect(second.caCert).toEqual(old.root.bundle);
    const third = await decide({ forceRotate: 5n }, second);
    expect(third.rootRotation?.caCert).not.toEqual(next.root.bundle);
  });

  it('cancels a running rotation when the current root is requested', async () => {
    const { decide, old, oldKey } = await worldOfRoots();
    const rotating = await decide({ forceRotate: 4n });
    const padded = bytes(`\n${text(old.root.bundle)}`);
    const decided = await decide({ signingCaCert: padded, signingCaKey: oldKey, forceRotate: 5n }, rotating);
    expect(decided.rootRotation).toBeUndefined();
    expect(decided).toMatchObject({ caCert: old.root.bundle, caKey: oldKey, lastForcedRotation: 5n });
  });

  it('keeps a rotation to the same root, with the key given', async () => {
    const { decide, next, nextKey, services, old, root } = await worldOfRoots();
    const url = services.add(next, { trusts: old.root });
    const externalCas = [{ url, caCert: next.root.bundle }];
    const rotating = await decide({ signingCaCert: next.root.bundle, externalCas });
    expect(rotating.rootRotation?.caKey).toHaveLength(0);
    const decided = await decide({ signingCaCert: next.root.bundle, signingCaKey: nextKey }, rotating);
    expect(decided.rootRotation).toEqual({ ...rotating.rootRotation, caKey: nextKey });
    expect(decided.caKey).toEqual(root().caKey);
  });
});

describe('a desired root CA', () => {
  it('can come from a file saved on Windows, and is stored as plain PEM', async () => {
    const { decide, next } = await worldOfRoots();
    const saved = (pem: string): Uint8Array =>
      new Uint8Array(Buffer.from(`\uFEFF${pem}`.replaceAll('\n', '\r\n'), 'utf16le'));
    const decided = await decide({ signingCaCert: saved(text(next.root.bundle)), signingCaKey: saved(next.keyPem) });
    expect(text(decided.rootRotation!.caCert)).toBe(text(next.root.bundle));
    expect(text(decided.rootRotation!.caKey)).toBe(next.keyPem);
  });
});

describe('a desired root CA is refused', () => {
  it('as a key without a certificate', async () => {
    const { decide, nextKey } = await worldOfRoots();
    await expect(decide({ signingCaKey: nextKey })).rejects.toMatchObject(
      invalid('if a signing CA key is provided, the signing CA cert must also be provided'),
    );
  });

  it('when it cannot be read, or is more than one', async () => {
    const { decide, next, old, nextKey } = await worldOfRoots();
    await expect(decide({ signingCaCert: bytes('nonsense'), signingCaKey: nextKey })).rejects.toMatchObject(
      invalid('could not parse the desired CA certificate: it contains no certificate'),
    );
    const both = bytes(`${text(next.root.bundle)}\n${text(old.root.bundle)}`);
    await expect(decide({ signingCaCert: both, signingCaKey: nextKey })).rejects.toMatchObject(
      invalid('the desired CA certificate cannot contain multiple certificates'),
    );
  });

  it('when the key does not match', async () => {
    const { decide, next, oldKey } = await worldOfRoots();
    await expect(decide({ signingCaCert: next.root.bundle, signingCaKey: oldKey })).rejects.toMatchObject(
      invalid('the desired CA key does not match the desired CA certificate'),
    );
  });

  it('when the key cannot be read, with the reason', async () => {
    const { decide, next } = await worldOfRoots();
    const encrypted = pemText('ENCRYPTED PRIVATE KEY', bytes('…'));
    for (const [key, why] of [
      ['nonsense', 'the desired CA key contains no private key'],
      [encrypted, 'the desired CA key is encrypted: remove its passphrase (openssl pkey -in KEY -out PLAIN)'],
    ] as const) {
      const refused = decide({ signingCaCert: next.root.bundle, signingCaKey: bytes(key) });
      await expect(refused).rejects.toMatchObject(invalid(why));
    }
  });

  it(
    'when it is signed in a way that stock nodes do not know, with the name of the algorithm',
    NEEDS_OPENSSL,
    async () => {
      const made = ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', '/CN=swarm-ca', '-keyout', '@key.pem'];
      const { decide, nextKey } = await worldOfRoots();
      const refused = decide({ signingCaCert: bytes(openssl(made)), signingCaKey: nextKey });
      await expect(refused).rejects.toMatchObject({
        code: Code.INVALID_ARGUMENT,
        message: expect.stringContaining('unsupported signature algorithm: Ed25519'),
      });
    },
  );

  it('when it ends within a year', async () => {
    const world = await worldOfRoots();
    await expect(world.decide(await selfSigned(world, { days: 364 }))).rejects.toMatchObject(
      invalid('CA certificate expires too soon'),
    );
    expect((await world.decide(await selfSigned(world, { days: 366 }))).rootRotation).toBeDefined();
  });

  it('when it is not a CA, or not self-signed', async () => {
    const world = await worldOfRoots();
    await expect(world.decide(await selfSigned(world, { ca: false }))).rejects.toMatchObject(
      invalid('the root CA bundle: "swarm-ca" is not a CA'),
    );
    const { rootRotation } = await world.decide({ forceRotate: 4n });
    const cross = { signingCaCert: rootRotation?.crossSignedCaCert ?? NONE, signingCaKey: rootRotation?.caKey ?? NONE };
    await expect(world.decide(cross)).rejects.toMatchObject(
      invalid('the root CA bundle: "swarm-ca" is not signed by itself'),
    );
  });

  it('when it has the same key as the current one', async () => {
    const world = await worldOfRoots();
    const key = await generateKey(world.crypto);
    const [present, longer] = [await selfSigned(world, { key }), await selfSigned(world, { key, days: 5000 })];
    const rootCa = world.root({ caCert: present.signingCaCert, caKey: present.signingCaKey });
    await expect(world.decide(longer, rootCa)).rejects.toMatchObject(
      invalid('Cannot update to a cert with an identical key'),
    );
  });

  it('when the old key cannot sign it, with the details only in the log', async () => {
    const { decide, root, nextKey, log } = await worldOfRoots();
    await expect(decide({ forceRotate: 4n }, root({ caKey: nextKey }))).rejects.toMatchObject({
      code: Code.INTERNAL,
      message: 'unable to generate a cross-signed certificate for root rotation',
    });
    expect(log.lines).toContain('the new root CA cannot be cross-signed');
  });
});

describe('an external CA for a root without a key', () => {
  it('is required for the current root, the desired root and the next root', async () => {
    const { decide, root, next, nextKey, services, old } = await worldOfRoots();
    const keyless = root({ caKey: NONE });
    await expect(decide({}, keyless)).rejects.toMatchObject(noExternal('current'));
    await expect(decide({ signingCaCert: next.root.bundle, signingCaKey: nextKey }, keyless)).rejects.toMatchObject(
      noExternal('current'),
    );
    await expect(decide({ signingCaCert: next.root.bundle })).rejects.toMatchObject(noExternal('desired'));
    const url = services.add(next, { trusts: old.root });
    const externals = [{ url, caCert: next.root.bundle }];
    const rotating = await decide({ signingCaCert: next.root.bundle, externalCas: externals });
    await expect(decide({}, rotating)).rejects.toMatchObject(noExternal('next'));
    expect(await decide({ externalCas: externals }, rotating)).toBe(rotating);
  });

  it.each(['http://ca.example.com', 'not a URL', 'https://unreachable.example.com'])(
    'is not accepted at %s',
    async (url) => {
      const { decide, root } = await worldOfRoots();
      await expect(decide({ externalCas: [{ url }] }, root({ caKey: NONE }))).rejects.toMatchObject(
        noExternal('current'),
      );
    },
  );

  it('is not accepted for another root, or if another root signed its own certificate', async () => {
    const { decide, root, next, old, services } = await worldOfRoots();
    const url = services.add(old);
    const keyless = root({ caKey: NONE });
    await expect(decide({ externalCas: [{ url, caCert: next.root.bundle }] }, keyless)).rejects.toMatchObject(
      noExternal('current'),
    );
    await expect(decide({ externalCas: [{ url: services.add(next) }] }, keyless)).rejects.toMatchObject(
      noExternal('current'),
    );
    const unreadable = [{ url, caCert: bytes('-----BEGIN CERTIFICATE-----\n!\n-----END CERTIFICATE-----\n') }];
    await expect(decide({ externalCas: unreadable }, keyless)).rejects.toMatchObject(noExternal('current'));
    expect(await decide({ externalCas: [{ url }] }, keyless)).toBe(keyless);
  });

  it('is no longer required once the key of the current root is given', async () => {
    const { decide, root, old, oldKey } = await worldOfRoots();
    const decided = await decide({ signingCaCert: old.root.bundle, signingCaKey: oldKey }, root({ caKey: NONE }));
    expect(decided.caKey).toEqual(oldKey);
  });

  it('cross-signs a new root that has a key', async () => {
    const { decide, root, next, nextKey, old, services, deps, clock } = await worldOfRoots();
    const url = services.add(old);
    const decided = await decide(
      { signingCaCert: next.root.bundle, signingCaKey: nextKey, externalCas: [{ url }] },
      root({ caKey: NONE }),
    );
    expect((await RootCa.fromApi(deps, decided, clock.nowMs())).canSign).toBe(true);
    expect(services.requests.at(-1)).toMatchObject({
      profile: 'CA',
      hosts: null,
      subject: { CN: 'swarm-ca', names: [] },
      extensions: [{ id: '2.5.29.19', critical: true, value: '30060101ff020101' }],
    });
  });

  it('cannot be replaced by another external CA', async () => {
    const { decide, root, next, old, services } = await worldOfRoots();
    const externals = [{ url: services.add(old) }, { url: services.add(next), caCert: next.root.bundle }];
    await expect(
      decide({ signingCaCert: next.root.bundle, externalCas: externals }, root({ caKey: NONE })),
    ).rejects.toMatchObject(invalid('rotating from one external CA to a different external CA is not supported'));
  });

  it('that returns an invalid certificate starts no rotation', async () => {
    const { decide, root, next, nextKey, old, services } = await worldOfRoots();
    const url = services.add(old, {
      answer: () => ({ status: 200, body: '{"success":true,"result":{"certificate":"x"}}' }),
    });
    await expect(
      decide({ signingCaCert: next.root.bundle, signingCaKey: nextKey, externalCas: [{ url }] }, root({ caKey: NONE })),
    ).rejects.toMatchObject({ code: Code.INTERNAL });
  });

  it('is not contacted when it is not needed', async () => {
    const { decide, root, services } = await worldOfRoots();
    const rootCa = root();
    expect(await decide({ externalCas: [{ url: 'https://ca.example.com' }] }, rootCa)).toBe(rootCa);
    expect(services.probed).toEqual([]);
  });

  it('is not accepted when no client for external CAs is configured', async () => {
    const { deps, clock, log, root } = await worldOfRoots();
    const lonely = new DesiredRoot({ ...deps, clock, log });
    await expect(
      lonely.decide(
        create(CAConfigSchema, { externalCas: [{ url: 'https://x' }] }),
        { ...root({ caKey: NONE }), lastForcedRotation: 0n },
        signal,
      ),
    ).rejects.toMatchObject(noExternal('current'));
  });
});
