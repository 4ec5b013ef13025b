import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';

import { REPOSITORY } from '../runner/repository.js';

/** In 0.5.0, gossip and name servers are part of swarmd and containers use macvlan. */
export const COMMITS = {
  '0.5.0': '60aec853',
  '0.9.0': 'b0f20aad',
  '0.10.0': '82907e28',
  '0.11.0': '44c7a595',
  '0.12.0': '426a6a85',
  '0.13.0': 'a7cbd752',
  '0.14.0': '2a90b9ef',
  '0.15.0': 'd496b76f',
} as const;

export type Release = keyof typeof COMMITS;

export function cacheOf(release: Release): string {
  return `/var/cache/swarmkit-ts/programs-${COMMITS[release]}`;
}

export function isAvailable(release: Release): boolean {
  return (
    existsSync(`${cacheOf(release)}/bin`) ||
    spawnSync('git', ['cat-file', '-e', COMMITS[release]], { cwd: REPOSITORY }).status === 0
  );
}
