import assert from 'node:assert';
import { createPrivateKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';

import { isConfChangeEntry } from '../../../src/raft/index.js';
import { StoreDecoder } from '../../../src/store/index.js';
import type { Lab } from '../lab/lab.js';
import { readManager } from './recorded-store.js';

/** How long the certificates of a recording last. */
export const CERTIFICATE_DAYS = 15 * 365;

/**
 * The first certificate of a swarm lasts 90 days, whatever `--cert-expiry` says. So this signs that of a recorded
 * manager again with the root in its log, and keeps its key, names and extensions.
 */
export async function extendCertificate(lab: Lab, stateDir: string, unlockKey?: string): Promise<void> {
  const directory = `${stateDir}/swarm`;
  const { snapshot, entries } = await readManager(directory, lab.makeDirectory(), unlockKey);
  const decoder = new StoreDecoder();
  const logged = entries
    .flatMap((entry) => (isConfChangeEntry(entry) ? [] : decoder.request(entry.Data).action))
    .flatMap(({ target }) => (target.case === 'cluster' ? target.value : []));
  const root = (logged.at(-1) ?? snapshot?.store.clusters[0])?.rootCa;
  assert(root !== undefined, `${directory} has no root CA`);
  const path = `${directory}/certificates/swarm-node.crt`;
  writeFileSync(path, await signedAgain(readFileSync(path, 'utf8'), root.caKey));
}

async function signedAgain(pem: string, rootKey: Uint8Array): Promise<string> {
  await import('reflect-metadata');
  const { X509Certificate, X509CertificateGenerator } = await import('@peculiar/x509');
  const { serialNumber, subjectName, issuerName, notBefore, publicKey, extensions } = new X509Certificate(pem);
  const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const key = createPrivateKey(Buffer.from(rootKey)).export({ type: 'pkcs8', format: 'der' });
  const certificate = await X509CertificateGenerator.create({
    serialNumber,
    subject: subjectName,
    issuer: issuerName,
    notBefore,
    notAfter: new Date(notBefore.getTime() + CERTIFICATE_DAYS * 24 * 3_600_000),
    publicKey,
    extensions,
    signingAlgorithm,
    signingKey: await crypto.subtle.importKey('pkcs8', key, signingAlgorithm, false, ['sign']),
  });
  return `${certificate.toString('pem')}\n`;
}
