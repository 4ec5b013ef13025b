import { existsSync } from 'node:fs';
import { dirname } from 'node:path';

import { DOCKERD, dockerdPath, engineMajor, engineVersion } from '../../test/support/engines/engine-programs.js';

export const IS_ROOT = process.platform === 'linux' && process.getuid?.() === 0;

export const STOCK_NEEDS = 'needs root, ip, nsenter and Docker Engine 28 or later: on Debian, "npm test" installs them';

/** The version of the engine to compare with. Undefined if this machine has none, or only an older one. */
export function stockVersion(): string | undefined {
  return IS_ROOT && existsSync(DOCKERD) && engineMajor() >= 28 ? engineVersion() : undefined;
}

/** That engine, with its own containerd and runc. */
export function stockCommand(): [string, ...string[]] {
  const path = dockerdPath('newest');
  return ['env', `PATH=${dirname(path)}:${process.env['PATH']}`, path];
}
