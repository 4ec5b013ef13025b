import { Code, isSwarmError } from '../../../base/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import type { DeletionFacts } from '../model/index.js';
import type { RemoteVolume } from './remote-volume.js';

/** Asks a node whether the copy that a move has left there was written to since. An older node cannot tell. */
export async function askForOtherWrites(copy: RemoteVolume): Promise<DeletionFacts['otherWrites']> {
  try {
    const { isChanged } = await copy.ask({ case: 'findChanges', value: true });
    if (isChanged === undefined) return 'unknown';
    return isChanged ? 'some' : 'none';
  } catch (error) {
    if (isSwarmError(error, Code.UNIMPLEMENTED) || isNodeFailure(error, 'unsupported')) return 'unknown';
    throw error;
  }
}
