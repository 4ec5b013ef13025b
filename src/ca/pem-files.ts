import { invalid } from '../base/index.js';
import { privateKeyBlock } from './keys.js';
import { parsePem, pemText } from './pem.js';

/** First byte of DER keys and certificates: the tag of a sequence. */
const DER_SEQUENCE = 0x30;

/**
 * Reads the certificates in a user's file: PEM in any text encoding, or one DER certificate.
 * @param where the flag and the file, for errors.
 * @returns normalised PEM.
 * @throws SwarmError InvalidArgument that says what else the file has, such as a private key.
 */
export function certificatesOfFile(file: Uint8Array, where: string): Uint8Array {
  if (isDer(file)) return new TextEncoder().encode(pemText('CERTIFICATE', file));
  const blocks = parsePem(file, where);
  if (blocks.length === 0) throw invalid(`${where} contains no certificate: it must be in PEM format`);
  const other = blocks.find(({ type }) => type !== 'CERTIFICATE');
  if (other !== undefined) throw invalid(`${where} holds a ${other.type}: only certificates belong there`);
  return new TextEncoder().encode(blocks.map(({ type, der }) => pemText(type, der)).join(''));
}

/**
 * Reads the private key in a user's file, as PEM in any text encoding. Throws InvalidArgument if it is encrypted or in
 * DER.
 */
export function privateKeyOfFile(file: Uint8Array, where: string): Uint8Array {
  if (isDer(file)) {
    throw invalid(`${where} is in DER, not in PEM format: convert it (openssl pkey -inform der -in KEY -out PEM)`);
  }
  const { type, der } = privateKeyBlock(file, where);
  return new TextEncoder().encode(pemText(type, der));
}

/** The tag is also the digit 0, with which a text may start. */
function isDer(file: Uint8Array): boolean {
  return file[0] === DER_SEQUENCE && !Buffer.from(file).includes('-----BEGIN ');
}
