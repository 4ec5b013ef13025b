import type { LocalVolumes } from '../../../agent/exec/index.js';
import type { DeletionFacts } from '../model/index.js';

/**
 * Whether something has written to the outdated copy that a move has left on this node. It compares a fingerprint of
 * all files with the fingerprint that was saved in the volume's stamp after the move.
 */
export async function otherWritesTo(
  name: string,
  volumes: Pick<LocalVolumes, 'fingerprint'> & { readonly stamps: Pick<LocalVolumes['stamps'], 'read'> },
  signal: AbortSignal,
): Promise<DeletionFacts['otherWrites']> {
  const { stamp } = await volumes.stamps.read(name, signal);
  if (stamp?.fingerprint === undefined) return 'unknown';
  const fingerprint = await volumes.fingerprint(name, signal);
  if (fingerprint === undefined) return 'unknown';
  return fingerprint === stamp.fingerprint ? 'none' : 'some';
}

/**
 * The fingerprint of the files of a volume that has just been moved to another node. It is saved in the volume's stamp
 * to detect later writes. Undefined if a container may be writing to the volume.
 */
export async function fingerprintAtRest(
  name: string,
  volumes: LocalVolumes,
  signal: AbortSignal,
): Promise<string | undefined> {
  const fingerprint = await volumes.fingerprint(name, signal);
  const users = await volumes.stamps.usersOf(name, signal);
  const mayHaveWriter = users.some(({ isRunning, isTask }) => isRunning || !isTask);
  return mayHaveWriter ? undefined : fingerprint;
}
