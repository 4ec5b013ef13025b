import { describe, expect, it } from 'vitest';

import { pemText } from './pem.js';
import { certificatesOfFile, privateKeyOfFile } from './pem-files.js';

const DER = Uint8Array.of(0x30, 1, 5);
const CERTIFICATE = pemText('CERTIFICATE', DER);
const KEY = pemText('EC PRIVATE KEY', DER);
const PARAMETERS = pemText('EC PARAMETERS', DER);
const bytes = (text: string, encoding: BufferEncoding = 'utf8'): Uint8Array =>
  new Uint8Array(Buffer.from(text, encoding));
const text = (data: Uint8Array): string => new TextDecoder().decode(data);

describe('a file with certificates or a key', () => {
  it.each([
    ['as it should be', (pem: string) => bytes(pem)],
    ['saved by Notepad', (pem: string) => bytes(`\uFEFF${pem.replaceAll('\n', '\r\n')}`)],
    ['with line ends of old Macs', (pem: string) => bytes(pem.replaceAll('\n', '\r'))],
    ['written by PowerShell', (pem: string) => bytes(`\uFEFF${pem}`, 'utf16le')],
    ['below a title in Latin-1', (pem: string) => bytes(`Schlüssel für Zoë\n${pem}`, 'latin1')],
    ['below a line of openssl s_client', (pem: string) => bytes(`0 s:CN=shop\n${pem}`)],
    ['indented, without a last line end', (pem: string) => bytes(pem.trimEnd().replaceAll(/^/gm, '    '))],
  ])('is read %s', (_, saved) => {
    expect(text(certificatesOfFile(saved(CERTIFICATE + CERTIFICATE), 'f'))).toBe(CERTIFICATE + CERTIFICATE);
    expect(text(privateKeyOfFile(saved(PARAMETERS + KEY), 'f'))).toBe(KEY);
  });

  it('may be a certificate in DER', () => {
    expect(text(certificatesOfFile(DER, 'f'))).toBe(CERTIFICATE);
  });

  it.each([
    ['a key in place of a certificate', () => certificatesOfFile(bytes(KEY), 'f'), 'f holds a EC PRIVATE KEY: only'],
    [
      'something else',
      () => certificatesOfFile(bytes('hello'), 'f'),
      'f contains no certificate: it must be in PEM format',
    ],
    ['a certificate in place of a key', () => privateKeyOfFile(bytes(CERTIFICATE), 'f'), 'f contains no private key'],
    ['a key in DER', () => privateKeyOfFile(DER, 'f'), 'f is in DER, not in PEM format: convert it'],
  ])('is refused with the reason: %s', (_, read, message) => {
    expect(read).toThrow(message);
  });
});
