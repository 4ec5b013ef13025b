import type { DeletionFacts } from '../model/index.js';
import type { RemoteVolume } from './remote-volume.js';

/** Asks a node whether something has written to the outdated copy that a move has left there. */
export async function askForOtherWrites(copy: RemoteVolume): Promise<DeletionFacts['otherWrites']> {
  const { isChanged } = await copy.ask({ case: 'findChanges', value: true });
  if (isChanged === undefined) return 'unknown';
  return isChanged ? 'some' : 'none';
}
