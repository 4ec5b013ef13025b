// Installs Traefik from conda-forge for the test of examples/https, if possible. Debian has no package of it.
import { existsSync } from 'node:fs';

import { runChild } from './children.mjs';

const PREFIX = '/var/cache/swarmkit-ts/traefik';
/** The version that the example names. */
const PACKAGE = 'traefik=3.7';

export async function installTraefik() {
  if (existsSync(`${PREFIX}/bin/traefik`) || process.getuid?.() !== 0) return;
  const args = ['create', '--yes', '--quiet', '--prefix', PREFIX, '--override-channels', '--channel', 'conda-forge'];
  const { status, error } = await runChild('micromamba', [...args, PACKAGE], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  if (status === 0) return;
  const reason = error?.code === 'ENOENT' ? 'is not installed' : 'has failed';
  process.stdout.write(`cannot install Traefik, because micromamba ${reason}: the test of examples/https cannot run\n`);
}
