import { Code, isSwarmError } from '../../../base/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import type { DeletionFacts } from '../model/index.js';
import type { RemoteVolume } from './remote-volume.js';

/**
 * Asks a node whether something has written to the outdated copy that a move has left there. The result is `unknown` if
 * the node runs an older release, which cannot answer that question.
 */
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
