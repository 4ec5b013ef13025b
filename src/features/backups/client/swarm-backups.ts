import { Code, isSwarmError } from '../../../base/index.js';
import type { Connection } from '../../connection.js';

/**
 * Whether the swarm has a repository, so that a backup job needs no restic.env. False under a stock leader,
 * which does not know the call.
 */
export async function hasSwarmRepository({ swarmBackups, call }: Connection): Promise<boolean> {
  try {
    return (await swarmBackups.hasRepository({}, call)).hasRepository;
  } catch (error) {
    if (isSwarmError(error, Code.UNIMPLEMENTED)) return false;
    throw error;
  }
}
