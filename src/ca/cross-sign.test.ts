import { X509Certificate } from 'node:crypto';

import { describe, expect, it } from 'vitest';

import { NEEDS_OPENSSL } from '../base/needs.test-helper.js';
import { Code } from '../base/index.js';
import { parseCertificates } from './certificate.js';
import { issueLocally } from './cluster-root.js';
import { crossSign, crossSigningRequest } from './cross-sign.js';
import { RootCa } from './root-ca.js';
import { createRootCa } from './signing.js';
import { bytes, MANAGER, newRoot, openssl, testWorld } from './world.test-helper.js';
import { toX509, x509 } from './x509.js';

/** A world with the real time, because openssl uses that. */
function presentWorld() {
  const world = testWorld();
  world.clock.nowMs = () => Date.now();
  return world;
}

/** A leaf signed with the new key, followed by the new root under the old one. */
async function rotation(aheadMs = 0) {
  const world = presentWorld();
  const old = await newRoot(world);
  const next = await createRootCa(world.deps, Date.now() + aheadMs);
  const cross = await crossSign(world.deps, { certificate: old.root.bundle, key: bytes(old.keyPem) }, next.root.bundle);
  const root = await RootCa.load(
    world.deps,
    {
      bundle: old.root.bundle,
      signing: { certificate: bytes(cross), key: bytes(next.keyPem) },
      intermediates: bytes(cross),
    },
    Date.now(),
  );
  const { pair } = await issueLocally(root, MANAGER, { ...world.deps, nowMs: Date.now() });
  return { world, old, next, cross, chain: pair.certificatePem };
}

describe('a root cross-signed by the one before it', () => {
  it('has the name, key, dates and constraints of the new root, but the old root as issuer', async () => {
    const { old, next, cross } = await rotation();
    const [made, wanted] = [new X509Certificate(cross), new X509Certificate(next.root.bundle)];
    const facts = ({ subject, validFrom, validTo, ca }: X509Certificate) => ({ subject, validFrom, validTo, ca });
    expect(facts(made)).toEqual(facts(wanted));
    expect(made.publicKey.equals(wanted.publicKey)).toBe(true);
    expect(made.verify(new X509Certificate(old.root.bundle).publicKey)).toBe(true);
    const [parsed] = parseCertificates(cross, 'x');
    const keyId = (pem: Uint8Array) =>
      toX509(parseCertificates(pem, 'x')[0]).getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
    expect(parsed.pathLength).toBe(1);
    expect(toX509(parsed).getExtension(x509.AuthorityKeyIdentifierExtension)?.keyId).toBe(keyId(old.root.bundle));
    expect(toX509(parsed).getExtension(x509.SubjectKeyIdentifierExtension)?.keyId).toBe(keyId(next.root.bundle));
  });

  it('is valid at once, even if it was made while the clock was a month ahead', async () => {
    const { old, next, chain } = await rotation(30 * 24 * 3_600_000);
    for (const { root } of [old, next]) await root.verify(chain, Date.now());
  });

  it('lets OpenSSL verify a new leaf against both roots, and against no other', NEEDS_OPENSSL, async () => {
    const { world, old, next, cross, chain } = await rotation();
    const verify = (root: Uint8Array): string =>
      openssl(['verify', '-CAfile', '@root', '-untrusted', '@cross', '@leaf'], { root, cross, leaf: chain });
    expect(verify(old.root.bundle)).toMatch(/OK/);
    expect(verify(next.root.bundle)).toMatch(/OK/);
    const { root: other } = await newRoot(world);
    expect(() => verify(other.bundle)).toThrow();
  });

  it.each([
    ['RSA roots', ['rsa:2048'], ''],
    ['a new EC root without key identifier', ['ec', '-pkeyopt', 'ec_paramgen_curve:P-384'], 'none'],
  ])('works with what openssl made: %s', NEEDS_OPENSSL, async (_, algorithm, newIdentifiers) => {
    const world = presentWorld();
    const make = (identifiers = ''): { certificate: string; key: string } => {
      const extensions = identifiers === '' ? [] : ['-addext', 'subjectKeyIdentifier=none'];
      const out = openssl([
        'req',
        '-x509',
        '-newkey',
        ...algorithm,
        '-nodes',
        '-subj',
        '/CN=swarm-ca',
        '-days',
        '3650',
        ...extensions,
        '-keyout',
        '-',
        '-out',
        '-',
      ]);
      const key = /-----BEGIN PRIVATE KEY[^]*?-----END PRIVATE KEY-----\n/.exec(out)?.[0] ?? '';
      const certificate = /-----BEGIN CERTIFICATE[^]*?-----END CERTIFICATE-----\n/.exec(out)?.[0] ?? '';
      return { certificate, key };
    };
    const [old, next] = [make(), make(newIdentifiers)];
    const { crypto } = await import('../platform/crypto/crypto.js').then(({ WEB_CRYPTO }) => ({ crypto: WEB_CRYPTO }));
    const deps = { ...world.deps, crypto };
    const cross = await crossSign(
      deps,
      { certificate: bytes(old.certificate), key: bytes(old.key) },
      bytes(next.certificate),
    );
    const signing = { certificate: bytes(cross), key: bytes(next.key) };
    const material = { bundle: bytes(old.certificate), signing, intermediates: bytes(cross) };
    const root = await RootCa.load(deps, material, Date.now());
    const { pair } = await issueLocally(root, MANAGER, { ...deps, nowMs: Date.now() });
    for (const trusted of [old.certificate, next.certificate]) {
      const files = { root: trusted, cross, leaf: pair.certificatePem };
      expect(openssl(['verify', '-CAfile', '@root', '-untrusted', '@cross', '@leaf'], files)).toMatch(/OK/);
    }
  });

  it('is refused for a certificate that is not a CA, and for a signer with the wrong key', async () => {
    const { world, old, next, chain } = await rotation();
    const signer = { certificate: old.root.bundle, key: bytes(old.keyPem) };
    await expect(crossSign(world.deps, signer, bytes(chain))).rejects.toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: 'the new root CA certificate is not a CA',
    });
    const mixed = { certificate: old.root.bundle, key: bytes(next.keyPem) };
    await expect(crossSign(world.deps, mixed, next.root.bundle)).rejects.toMatchObject({ code: Code.INVALID_ARGUMENT });
  });

  it('can be requested with its name, extensions and key', NEEDS_OPENSSL, async () => {
    const { world, next } = await rotation();
    const { csrPem } = await crossSigningRequest(world.crypto, {
      certificate: next.root.bundle,
      key: bytes(next.keyPem),
    });
    const shown = openssl(['req', '-in', '@csr', '-noout', '-text', '-verify'], { csr: csrPem });
    expect(shown).toMatch(/Subject: CN ?= ?swarm-ca/);
    expect(shown).toMatch(/CA:TRUE, pathlen:1/);
  });
});
