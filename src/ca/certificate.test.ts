import { execFileSync } from 'node:child_process';

import { expect, it } from 'vitest';

import { NEEDS_OPENSSL } from '../base/needs.test-helper.js';
import { isSignedBy, parseCertificates, type Certificate } from './certificate.js';
import { toX509, x509 } from './x509.js';

/** Has OpenSSL sign a certificate with its own key. */
function selfSigned(...options: readonly string[]): string {
  const key = ['-newkey', 'rsa:2048', '-nodes', '-keyout', '/dev/null'];
  return execFileSync('openssl', ['req', '-x509', ...key, ...options], { encoding: 'utf8', stdio: 'pipe' });
}

function read(pem: string): Certificate {
  return parseCertificates(pem, 'the certificate')[0];
}

it.each([
  ['a CA with a path length', ['-subj', '/CN=ca', '-addext', 'basicConstraints=critical,CA:true,pathlen:2']],
  ['a name in several parts', ['-subj', '/O=one/O=two/OU=swarm-manager/CN=a+CN=b', '-multivalue-rdn']],
  ['a name with other characters', ['-utf8', '-subj', '/O=a\\/b, "c"/OU=Größe/CN=日本 = x']],
  ['a name with control characters', ['-subj', '/CN=a\nCN=b']],
  ['an end after 2050', ['-subj', '/CN=late', '-days', '20000']],
  ['no subject', ['-subj', '/']],
])('reads %s as the library does', NEEDS_OPENSSL, (_, options) => {
  const certificate = read(selfSigned(...options));
  const parsed = toX509(certificate);
  const constraints = parsed.getExtension(x509.BasicConstraintsExtension);
  expect(certificate).toMatchObject({
    commonName: parsed.subjectName.getField('CN')[0] ?? '',
    organizations: parsed.subjectName.getField('O'),
    organizationalUnits: parsed.subjectName.getField('OU'),
    notBeforeMs: parsed.notBefore.getTime(),
    notAfterMs: parsed.notAfter.getTime(),
    subject: new Uint8Array(parsed.subjectName.toArrayBuffer()),
    spki: new Uint8Array(parsed.publicKey.rawData),
    isCa: constraints?.ca,
    pathLength: constraints?.pathLength,
  });
  expect(isSignedBy(certificate, certificate)).toBe(true);
});

it('refuses signatures with weak hashes', NEEDS_OPENSSL, () => {
  expect(() => read(selfSigned('-subj', '/CN=old', '-sha1'))).toThrow(
    'unsupported signature algorithm: RSASSA-PKCS1-v1_5 with SHA-1',
  );
});
