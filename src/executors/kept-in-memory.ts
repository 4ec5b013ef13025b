import { Code, SwarmError } from '../base/index.js';
import type { DependencyFile } from './dependency-files.js';
import { isInMemory, isPrivate } from './memory-directory.js';

/**
 * Refuses to write secrets to a disk, and configs that contain secrets.
 * @param chosen whether the user has set the directory, and so is responsible for it.
 * @throws SwarmError FailedPrecondition.
 */
export function checkKept(
  files: readonly Pick<DependencyFile, 'kind' | 'sensitive'>[],
  dir: string,
  chosen: boolean,
): void {
  const secret = files.find(({ sensitive }) => sensitive);
  if (secret === undefined || chosen || (isInMemory(dir) && isPrivate(dir))) return;
  const cause = isInMemory(dir)
    ? 'can be changed by other users'
    : 'is not in memory, and secrets must not reach a disk';
  const remedy =
    'mount a tmpfs at /dev/shm in which no other user has taken the name of its directory, and restart swarmd';
  throw new SwarmError(
    Code.FAILED_PRECONDITION,
    `${secret.kind}: not possible on this machine: ${dir} ${cause}: ${remedy}`,
  );
}
