import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** Paths of a certificate and its key, in PEM. */
export interface CertificateFiles {
  readonly cert: string;
  readonly key: string;
}

/** Creates a self-signed certificate for localhost and an address. Servers and clients can both use it. */
export async function makeCertificate(
  directory: string,
  name: string,
  address = '127.0.0.1',
): Promise<CertificateFiles> {
  const files = { cert: join(directory, `${name}.pem`), key: join(directory, `${name}.key`) };
  const subject = ['-subj', `/CN=${name}`, '-addext', `subjectAltName=DNS:localhost,IP:${address}`];
  const make = ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', ...subject];
  await promisify(execFile)('openssl', [...make, '-keyout', files.key, '-out', files.cert]);
  return files;
}
