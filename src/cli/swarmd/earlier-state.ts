import { refusal, type Disk } from '../../base/index.js';
import { ENGINE_NODE_DIRECTORY } from '../../daemon/local-node.js';
import type { DaemonFlags } from './flags.js';

/** Exists from the first start of a node until it leaves its swarm. */
const CERTIFICATE = 'certificates/swarm-node.crt';

/**
 * Refuses to create a new node if the directory has one that was started in the other mode: with the Engine API, the
 * state is in a subdirectory.
 * @throws SwarmError FailedPrecondition that names the flag to add or remove.
 */
export async function checkEarlierState(
  { stateDir, engineApi }: Pick<DaemonFlags, 'stateDir' | 'engineApi'>,
  disk: Pick<Disk, 'exists'>,
): Promise<void> {
  const [plain, served] = await Promise.all(
    [stateDir, `${stateDir}/${ENGINE_NODE_DIRECTORY}`].map((directory) => disk.exists(`${directory}/${CERTIFICATE}`)),
  );
  if (plain === served || (engineApi === undefined ? plain : served) === true) return;
  const remedy =
    engineApi === undefined
      ? 'with --engine-api: add that flag again'
      : 'without --engine-api: leave that flag out (swarmctl manages its cluster)';
  throw refusal(`${stateDir} holds a node that was started ${remedy}, or choose another --state-dir for a new one`);
}
