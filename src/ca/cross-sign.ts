import { invalid } from '../base/index.js';
import { parseCertificates, type Certificate } from './certificate.js';
import type { WebCrypto } from './crypto.js';
import { signingAlgorithm } from './keys.js';
import { loadSigner, type CertificateDeps } from './root-ca.js';
import { serialNumber } from './signing.js';
import { toX509, x509 } from './x509.js';

/** A root with its key, in PEM. */
export interface RootWithKey {
  readonly certificate: Uint8Array;
  readonly key: Uint8Array;
}

// Source: RFC 5280 4.2.1.
const AUTHORITY_KEY_IDENTIFIER = '2.5.29.35';
const SUBJECT_KEY_IDENTIFIER = '2.5.29.14';

/**
 * Signs the new root with the old one, as an intermediate with the same name, key, validity and constraints. Nodes that
 * trust either root then accept certificates from the new key. Throws InvalidArgument if a part is unusable.
 */
export async function crossSign(deps: CertificateDeps, old: RootWithKey, newRootPem: Uint8Array): Promise<string> {
  const { crypto } = deps;
  const signer = await loadSigner(crypto, old);
  const [root] = parseCertificates(newRootPem, 'the new root CA certificate');
  if (!root.isCa) throw invalid('the new root CA certificate is not a CA');
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(deps.random),
      subject: new x509.Name(Uint8Array.from(root.subject)),
      issuer: new x509.Name(Uint8Array.from(signer.certificate.subject)),
      notBefore: new Date(root.notBeforeMs),
      notAfter: new Date(root.notAfterMs),
      publicKey: new x509.PublicKey(Uint8Array.from(root.spki)),
      signingKey: signer.key.signingKey,
      signingAlgorithm: signingAlgorithm(signer.key.kind),
      extensions: await crossExtensions(crypto, root, signer.certificate),
    },
    crypto,
  );
  return `${certificate.toString('pem').trimEnd()}\n`;
}

/** The roots usually have the same name. Only the key identifiers show that this certificate is not self-signed. */
async function crossExtensions(crypto: WebCrypto, root: Certificate, issuer: Certificate): Promise<x509.Extension[]> {
  const kept = toX509(root).extensions.filter(({ type }) => type !== AUTHORITY_KEY_IDENTIFIER);
  const own = kept.some(({ type }) => type === SUBJECT_KEY_IDENTIFIER)
    ? []
    : [await x509.SubjectKeyIdentifierExtension.create(toX509(root).publicKey, false, crypto)];
  const above = toX509(issuer).getExtension(x509.SubjectKeyIdentifierExtension);
  const authority =
    above === null
      ? await x509.AuthorityKeyIdentifierExtension.create(toX509(issuer).publicKey, false, crypto)
      : new x509.AuthorityKeyIdentifierExtension(above.keyId, false);
  return [...kept, ...own, authority];
}

/**
 * A CSR for cross-signing a root: with its name, key and extensions, signed with its key. In PEM. Throws
 * InvalidArgument if certificate or key is unusable.
 */
export async function crossSigningRequest(
  crypto: WebCrypto,
  material: RootWithKey,
): Promise<{ readonly csrPem: string; readonly root: Certificate }> {
  const { certificate: root, key } = await loadSigner(crypto, material);
  const request = await x509.Pkcs10CertificateRequestGenerator.create(
    {
      name: new x509.Name(Uint8Array.from(root.subject)),
      keys: { privateKey: key.signingKey, publicKey: key.publicKey },
      signingAlgorithm: signingAlgorithm(key.kind),
      extensions: toX509(root).extensions.filter(({ type }) => type !== AUTHORITY_KEY_IDENTIFIER),
    },
    crypto,
  );
  return { csrPem: `${request.toString('pem').trimEnd()}\n`, root };
}
