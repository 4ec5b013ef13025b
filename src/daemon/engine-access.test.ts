import { readFileSync } from 'node:fs';

import { describe, expect, it } from 'vitest';

import { newKeyPair } from '../ca/key-pair.test-helper.js';
import type { HttpAccess } from '../platform/index.js';
import { SimDisk } from '../sim/index.js';
import { engineAccess, type AccessFlags } from './engine-access.js';

const { cert: CERTIFICATE, key: KEY } = await newKeyPair();
const SOCKET = { kind: 'unix', path: '/run/docker.sock' } as const;

/** The access that these flags give at an address. */
async function accessWith(flags: AccessFlags, host?: string): Promise<HttpAccess> {
  const disk = new SimDisk();
  for (const [name, pem] of [
    ['ca', CERTIFICATE],
    ['cert', CERTIFICATE],
    ['key', KEY],
  ] as const) {
    await disk.writeFileAtomic(`/${name}.pem`, new TextEncoder().encode(pem), 0o600);
  }
  const address = host === undefined ? SOCKET : ({ kind: 'tcp', host, port: 2376 } as const);
  return engineAccess(flags, address, { disk, environment: { DOCKER_CERT_PATH: '/' } });
}

describe('the socket of the Engine API', () => {
  it('is open to the group docker, as with dockerd', async () => {
    const [, gid] = /^docker:[^:]*:(\d+)/m.exec(readFileSync('/etc/group', 'utf8')) ?? [];
    const isExpected = process.getuid?.() === 0 && gid !== undefined;
    expect(await accessWith({})).toEqual(isExpected ? { group: Number(gid) } : {});
  });

  it('is open to another group on request, which must exist', async () => {
    expect(await accessWith({ engineApiGroup: '4321' })).toEqual({ group: 4321 });
    await expect(accessWith({ engineApiGroup: 'nobody-has-this' })).rejects.toThrow('--engine-api-group');
  });
});

describe('the Engine API over TCP', () => {
  it('refuses an open port, also with --tls, unless --unauthenticated is given', async () => {
    expect(await accessWith({}, '0.0.0.0')).toEqual({ refusesOpenPort: true });
    const tls = { cert: CERTIFICATE, key: KEY };
    expect(await accessWith({ tls: true }, '0.0.0.0')).toEqual({ tls, refusesOpenPort: true });
    expect(await accessWith({ unauthenticated: true }, '0.0.0.0')).toEqual({ refusesOpenPort: false });
  });

  it('demands client certificates with --tlsverify, and finds its files as dockerd does', async () => {
    const tls = { ca: CERTIFICATE, cert: CERTIFICATE, key: KEY };
    expect(await accessWith({ tlsverify: true }, '0.0.0.0')).toEqual({ tls, refusesOpenPort: true });
    await expect(accessWith({ tlsverify: true, tlscert: '/key.pem' }, '0.0.0.0')).rejects.toThrow(
      '--tlscert /key.pem holds a PRIVATE KEY: only certificates belong there',
    );
    await expect(accessWith({ tlsverify: true, tlscacert: '/none.pem' }, '0.0.0.0')).rejects.toThrow(/^--tlscacert: /);
  });
});
