import { DAY_MS } from '../base/index.js';
import type { Random } from '../base/index.js';
import type { WebCrypto } from './crypto.js';
import { parseCsr } from './csr.js';
import { generateKey, keyPem, parsePrivateKey, signingAlgorithm, type PrivateKey } from './keys.js';
import { createCsr } from './node-csr.js';
import { serialNumber } from './signing.js';
import { alternativeNames, x509 } from './x509.js';

const YEAR_MS = 365 * DAY_MS;
const CA_VALIDITY_MS = 30 * YEAR_MS;

export const USER_CA_SUBJECT = 'CN=swarm-users-ca';

interface Deps {
  readonly crypto: WebCrypto;
  readonly random: Random;
  readonly nowMs: number;
}

/** Both in PEM. */
export interface CertifiedKey {
  readonly cert: string;
  readonly key: string;
}

interface Subject {
  readonly name: string;
  readonly spki: Uint8Array;
  readonly validityMs: number;
  readonly extensions: x509.Extension[];
}

/** Users have a CA of their own, so that none of their certificates counts as a node's. */
export async function createUserCa(deps: Deps): Promise<CertifiedKey> {
  const key = await generateKey(deps.crypto);
  const extensions = [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
  ];
  const subject = { name: USER_CA_SUBJECT, spki: key.spki, validityMs: CA_VALIDITY_MS, extensions };
  return { cert: await sign(key, subject, deps), key: keyPem(key) };
}

export async function createUserKey(crypto: WebCrypto): Promise<{ readonly key: string; readonly csr: string }> {
  const key = await generateKey(crypto);
  return { key: keyPem(key), csr: await createCsr(crypto, key) };
}

/** The certificate is for clients only: a user cannot pose as a manager with it. */
export async function certifyUser(ca: CertifiedKey, name: string, csr: string, deps: Deps): Promise<string> {
  const { spki } = await parseCsr(deps.crypto, new TextEncoder().encode(csr));
  const extensions = [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth])];
  return signLeaf(ca, { name: `O=users, CN=${name}`, spki, extensions }, deps);
}

export async function certifyListener(ca: CertifiedKey, hosts: readonly string[], deps: Deps): Promise<CertifiedKey> {
  const key = await generateKey(deps.crypto);
  const extensions = [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]), alternativeNames(hosts)];
  return { cert: await signLeaf(ca, { name: 'CN=swarmd', spki: key.spki, extensions }, deps), key: keyPem(key) };
}

async function signLeaf(ca: CertifiedKey, subject: Omit<Subject, 'validityMs'>, deps: Deps): Promise<string> {
  const signer = await parsePrivateKey(deps.crypto, ca.key, 'the key of the CA for users');
  const extensions = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    ...subject.extensions,
  ];
  return sign(signer, { ...subject, validityMs: YEAR_MS, extensions }, deps);
}

async function sign(signer: PrivateKey, subject: Subject, { crypto, random, nowMs }: Deps): Promise<string> {
  const publicKey = new x509.PublicKey(Uint8Array.from(subject.spki));
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(random),
      subject: subject.name,
      issuer: USER_CA_SUBJECT,
      notBefore: new Date(nowMs - DAY_MS),
      notAfter: new Date(nowMs + subject.validityMs),
      publicKey,
      signingKey: signer.signingKey,
      signingAlgorithm: signingAlgorithm(signer.kind),
      extensions: [
        ...subject.extensions,
        // Strict verifiers, such as Python's, demand both.
        await x509.SubjectKeyIdentifierExtension.create(publicKey, false, crypto),
        await x509.AuthorityKeyIdentifierExtension.create(signer.publicKey, false, crypto),
      ],
    },
    crypto,
  );
  return `${certificate.toString('pem').trimEnd()}\n`;
}
