import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';

import { OLDEST_RELEASE } from '../../../src/specs/oldest-release.js';
import { REPOSITORY } from '../runner/repository.js';

/** The one earlier release whose programs work with this one, and its commit. */
export const EARLIER_RELEASE = OLDEST_RELEASE;
export const EARLIER_COMMIT = 'd496b76f';

export function cacheOf(commit: string): string {
  return `/var/cache/swarmkit-ts/programs-${commit}`;
}

export function isEarlierAvailable(): boolean {
  return (
    existsSync(`${cacheOf(EARLIER_COMMIT)}/bin`) ||
    spawnSync('git', ['cat-file', '-e', EARLIER_COMMIT], { cwd: REPOSITORY }).status === 0
  );
}
