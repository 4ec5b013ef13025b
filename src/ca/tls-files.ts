import { createPrivateKey, X509Certificate } from 'node:crypto';
import { resolve } from 'node:path';

import { Code, errorText, invalid, SwarmError, type Disk } from '../base/index.js';
import { parsePem, pemText } from './pem.js';
import { certificatesOfFile, privateKeyOfFile } from './pem-files.js';

/** A file, and the flag that named it. */
export interface NamedFile {
  readonly flag: string;
  readonly path: string;
}

/**
 * Reads certificates for TLS as normalised PEM. Other blocks beside them, such as their key, are left out.
 * @throws SwarmError InvalidArgument that names the flag and the file.
 */
export async function readCertificates(file: NamedFile, disk: Pick<Disk, 'readFile'>): Promise<string> {
  const bytes = await read(file, disk);
  const blocks = parsePem(bytes, nameOf(file)).filter(({ type }) => type.endsWith('CERTIFICATE'));
  const pem =
    blocks.length > 0
      ? blocks.map(({ type, der }) => pemText(type, der)).join('')
      : new TextDecoder().decode(certificatesOfFile(bytes, nameOf(file)));
  // TLS would skip an unreadable root without an error, and then refuse every peer.
  parsed(file, 'an X.509 certificate in PEM or DER', () => new X509Certificate(pem));
  return pem;
}

/**
 * Reads a certificate chain and its key as normalised PEM. Both may be in the same file.
 * @throws SwarmError InvalidArgument that names the flag and the file, also if the two do not match.
 */
export async function readKeyPair(
  certFile: NamedFile,
  keyFile: NamedFile,
  disk: Pick<Disk, 'readFile'>,
): Promise<{ readonly cert: string; readonly key: string }> {
  const cert = await readCertificates(certFile, disk);
  const key = new TextDecoder().decode(privateKeyOfFile(await read(keyFile, disk), nameOf(keyFile)));
  const privateKey = parsed(keyFile, 'a PKCS #8, RSA or EC key in PEM', () => createPrivateKey(key));
  if (new X509Certificate(cert).checkPrivateKey(privateKey)) return { cert, key };
  throw invalid(
    `${nameOf(keyFile)} is not the key of the first certificate in ${certFile.path}: name the matching key, or put its certificate first`,
  );
}

async function read({ flag, path }: NamedFile, disk: Pick<Disk, 'readFile'>): Promise<Uint8Array> {
  try {
    return await disk.readFile(resolve(path));
  } catch (error) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `${flag}: ${errorText(error)}`, { cause: error });
  }
}

function parsed<T>(file: NamedFile, expected: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    const text = `${nameOf(file)} is damaged or in another format: it must hold ${expected}`;
    throw new SwarmError(Code.INVALID_ARGUMENT, text, { cause: error });
  }
}

function nameOf({ flag, path }: NamedFile): string {
  return `${flag} ${path}`;
}
