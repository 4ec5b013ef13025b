import { describe, expect, it } from 'vitest';

import { indented, newKeyPair } from './key-pair.test-helper.js';
import { parseOnePem } from './pem.js';
import { readKeyPair } from './tls-files.js';

const { cert, key } = await newKeyPair();
const other = await newKeyPair();
const der = (pem: string): Uint8Array => parseOnePem(pem, '').der;
const withoutSecondLine = (pem: string): string => pem.replace(/\n.*/, '');

function read(certFile: string | Uint8Array, keyFile: string | Uint8Array): Promise<unknown> {
  const readFile = async (path: string): Promise<Uint8Array> => Buffer.from(path === '/c' ? certFile : keyFile);
  return readKeyPair({ flag: '--cert', path: '/c' }, { flag: '--key', path: '/k' }, { readFile });
}

describe('a certificate and its key', () => {
  it.each([
    ['indented', indented(cert), indented(key)],
    ['with the certificate in DER', der(cert), key],
    ['from one file', key + cert, key + cert],
  ])('are read %s', async (_, certFile, keyFile) => {
    expect(await read(certFile, keyFile)).toEqual({ cert, key });
  });

  it('keep their chain', async () => {
    expect(await read(cert + other.cert, key)).toEqual({ cert: cert + other.cert, key });
  });

  it.each([
    ['swapped', key, cert, '--cert /c holds a PRIVATE KEY'],
    ['of different pairs', cert, other.key, '--key /k is not the key of the first certificate in /c'],
    ['with the chain in reverse', other.cert + cert, key, 'put its certificate first'],
    ['with other DER for a certificate', der(key), key, '--cert /c is damaged or in another format'],
    ['without a line of the certificate', withoutSecondLine(cert), key, '--cert /c is damaged'],
    ['without a line of the key', cert, withoutSecondLine(key), '--key /k is damaged'],
    ['with an encrypted key', cert, key.replaceAll('PRIVATE', 'ENCRYPTED PRIVATE'), '--key /k is encrypted: remove'],
  ])('are refused %s', async (_, certFile, keyFile, message) => {
    await expect(read(certFile, keyFile)).rejects.toThrow(message);
  });
});
