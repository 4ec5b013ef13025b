import type { LocalVolumes } from '../../../agent/exec/index.js';
import type { DeletionFacts } from '../model/index.js';

/** Whether the copy that a move has left on this node was written to since. It looks at every file. */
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
 * The fingerprint of a volume's files, for the stamp of one that has just moved away. Undefined if a container may be
 * writing to it.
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
