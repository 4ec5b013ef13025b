import { describe, expect, it } from 'vitest';

import { SIM_BACKUP_CRYPTO } from '../../sim/backup-crypto.js';
import { BackupCipher } from './backup-crypto.js';
import { NodeDisk } from '../storage/disk.js';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const hex = (data: Uint8Array): string => Buffer.from(data).toString('hex');

describe.each([
  ['platform', new BackupCipher()],
  ['sim', SIM_BACKUP_CRYPTO],
])('the cryptography of backups in %s', (_name, crypto) => {
  it('derives the key of RFC 7914', async () => {
    const key = await crypto.scrypt(bytes('pleaseletmein'), bytes('SodiumChloride'), { log2N: 14, r: 8, p: 1 });
    expect(hex(key)).toBe('7023bdcb3afd7348461c06cd81fd38ebfda8fbba904f8e3ea9b543f6545da1f2');
  });

  it('computes SHA-256', () => {
    expect(hex(crypto.sha256(bytes('abc')))).toBe('ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad');
  });

  it('opens what it sealed, with the same key and nonce only', () => {
    const [key, nonce] = [new Uint8Array(32).fill(1), new Uint8Array(12)];
    const sealed = crypto.seal(key, nonce, bytes('text'));
    expect(sealed).toHaveLength(4 + 16);
    expect(crypto.open(key, nonce, sealed)).toEqual(bytes('text'));
    expect(crypto.open(key, new Uint8Array(12).fill(1), sealed)).toBeUndefined();
    expect(crypto.open(new Uint8Array(32), nonce, sealed)).toBeUndefined();
  });
});

describe('a real disk', () => {
  it('knows how much is free', async () => {
    expect(await new NodeDisk().freeBytes('/')).toBeGreaterThan(0n);
    await expect(new NodeDisk().freeBytes('/no/such/place')).rejects.toThrow(
      'could not get the status of /no/such/place',
    );
  });
});
