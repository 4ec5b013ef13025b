import { timestampFromMs, type NodeVolume } from '../../../api/index.js';
import { OLD_COPY_LABEL, OLD_COPY_STACK_LABEL } from './labels.js';

export { OLD_COPY_LABEL };

interface Stamp {
  readonly id: string;
  readonly movedTo: string;
  readonly outdatedMs?: number | undefined;
}

/**
 * The labels of a volume with files that the swarm has set aside instead of deleting them.
 * @param content what they were, as a phrase for `data ls`: "the files and the log of the container shop-web-1".
 * @param stack empty if they belong to none.
 */
export function oldCopyLabels(content: string, stack: string): Record<string, string> {
  return { [OLD_COPY_LABEL]: content, ...(stack !== '' && { [OLD_COPY_STACK_LABEL]: stack }) };
}

/** The fields of a listed volume that come from its stamp. The leader recognizes outdated copies by them. */
export function stampFields(stamp: Stamp | undefined): Pick<NodeVolume, 'stampId' | 'movedTo' | 'outdatedAt'> {
  if (stamp === undefined) return { movedTo: '' };
  const { id, movedTo, outdatedMs } = stamp;
  return { stampId: id, movedTo, ...(outdatedMs !== undefined && { outdatedAt: timestampFromMs(outdatedMs) }) };
}
