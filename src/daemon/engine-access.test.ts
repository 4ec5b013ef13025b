import { readFileSync } from 'node:fs';

import { describe, expect, it } from 'vitest';

import { SILENT_LOGGER } from '../base/index.js';
import { newKeyPair } from '../ca/key-pair.test-helper.js';
import type { HttpAccess } from '../platform/index.js';
import { SimDisk } from '../sim/index.js';
import { engineAccess, type AccessFlags } from './engine-access.js';

const { cert: CERTIFICATE, key: KEY } = await newKeyPair();
const SOCKET = { kind: 'unix', path: '/run/docker.sock' } as const;

/** The access that these flags give at an address, and the warnings in the log. */
async function accessWith(
  flags: AccessFlags,
  host?: string,
): Promise<{ readonly access: HttpAccess; readonly warnings: readonly string[] }> {
  const disk = new SimDisk();
  for (const [name, pem] of [
    ['ca', CERTIFICATE],
    ['cert', CERTIFICATE],
    ['key', KEY],
  ] as const) {
    await disk.writeFileAtomic(`/${name}.pem`, new TextEncoder().encode(pem), 0o600);
  }
  const warnings: string[] = [];
  const log = { ...SILENT_LOGGER, warn: (_fields: object, message: string) => void warnings.push(message) };
  const address = host === undefined ? SOCKET : ({ kind: 'tcp', host, port: 2376 } as const);
  const access = await engineAccess(flags, address, { disk, environment: { DOCKER_CERT_PATH: '/' }, log });
  return { access, warnings };
}

describe('the socket of the Engine API', () => {
  it('is open to the group docker, as with dockerd', async () => {
    const [, gid] = /^docker:[^:]*:(\d+)/m.exec(readFileSync('/etc/group', 'utf8')) ?? [];
    const isExpected = process.getuid?.() === 0 && gid !== undefined;
    expect(await accessWith({})).toEqual({ access: isExpected ? { group: Number(gid) } : {}, warnings: [] });
  });

  it('is open to another group on request, which must exist', async () => {
    expect((await accessWith({ engineApiGroup: '4321' })).access).toEqual({ group: 4321 });
    await expect(accessWith({ engineApiGroup: 'nobody-has-this' })).rejects.toThrow('--engine-api-group');
  });
});

describe('the Engine API over TCP', () => {
  it.each(['0.0.0.0', '::', '192.0.2.1'])('at %s causes a warning without client certificates', async (host) => {
    const warnings = [expect.stringMatching(/root privileges on every node: add --tlsverify, or listen on unix/)];
    expect(await accessWith({}, host)).toEqual({ access: {}, warnings });
    expect(await accessWith({ tls: true }, host)).toEqual({
      access: { tls: { cert: CERTIFICATE, key: KEY } },
      warnings,
    });
  });

  it.each(['127.0.0.1', '::1', 'localhost'])('causes none at %s', async (host) => {
    expect(await accessWith({}, host)).toEqual({ access: {}, warnings: [] });
  });

  it('demands client certificates with --tlsverify, and finds its files as dockerd does', async () => {
    const tls = { ca: CERTIFICATE, cert: CERTIFICATE, key: KEY };
    expect(await accessWith({ tlsverify: true }, '0.0.0.0')).toEqual({ access: { tls }, warnings: [] });
    await expect(accessWith({ tlsverify: true, tlscert: '/key.pem' }, '0.0.0.0')).rejects.toThrow(
      '--tlscert /key.pem holds a PRIVATE KEY: only certificates belong there',
    );
    await expect(accessWith({ tlsverify: true, tlscacert: '/none.pem' }, '0.0.0.0')).rejects.toThrow(/^--tlscacert: /);
  });
});
