import { timestampFromMs, type NodeVolume } from '../../../api/index.js';
import { OLD_COPY_LABEL, OLD_COPY_STACK_LABEL } from './labels.js';

export { OLD_COPY_LABEL };

/** The part of a volume's stamp that a listing needs. The stamp is a file that identifies the volume on a node. */
interface Stamp {
  readonly id: string;
  readonly movedTo: string;
  readonly outdatedMs?: number | undefined;
}

/**
 * The labels for an old copy, which is a volume with files that the swarm has set aside instead of deleting them.
 * @param content what the files were, as a phrase for `data ls`: "the files and the log of the container shop-web-1".
 * @param stack the stack to which the files belonged; empty if there is none.
 */
export function oldCopyLabels(content: string, stack: string): Record<string, string> {
  return { [OLD_COPY_LABEL]: content, ...(stack !== '' && { [OLD_COPY_STACK_LABEL]: stack }) };
}

/**
 * The fields of a listed volume that come from its stamp, which is the file that identifies it on its node. The leader
 * recognizes outdated copies by these fields.
 */
export function stampFields(stamp: Stamp | undefined): Pick<NodeVolume, 'stampId' | 'movedTo' | 'outdatedAt'> {
  if (stamp === undefined) return { movedTo: '' };
  const { id, movedTo, outdatedMs } = stamp;
  return { stampId: id, movedTo, ...(outdatedMs !== undefined && { outdatedAt: timestampFromMs(outdatedMs) }) };
}
