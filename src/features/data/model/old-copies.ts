import {
  msFromTimestamp,
  timestampFromMs,
  type CopyCause,
  type Departure,
  type NodeVolume,
} from '../../../api/index.js';
import { departure } from './copy-list.js';
import { OLD_COPY_LABEL, OLD_COPY_STACK_LABEL } from './labels.js';

export { OLD_COPY_LABEL };

/** The part of a volume's stamp that a listing needs. The stamp is a file that identifies the volume on a node. */
interface Stamp {
  readonly id: string;
  readonly movedTo: string;
  readonly outdatedMs?: number | undefined;
  readonly departure?: StampedDeparture | undefined;
}

/** A `Departure` as a stamp keeps it. */
interface StampedDeparture {
  readonly cause: CopyCause;
  readonly atMs?: number | undefined;
  readonly backupMs?: number | undefined;
  readonly isDiscontinued: boolean;
  readonly mayBeUnchanged?: boolean | undefined;
}

export function stampedDeparture({ cause, at, backupAt, isDiscontinued, mayBeUnchanged }: Departure): StampedDeparture {
  return {
    cause,
    isDiscontinued,
    ...(mayBeUnchanged && { mayBeUnchanged }),
    ...(at && { atMs: msFromTimestamp(at) }),
    ...(backupAt && { backupMs: msFromTimestamp(backupAt) }),
  };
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
export function stampFields(
  stamp: Stamp | undefined,
): Pick<NodeVolume, 'stampId' | 'movedTo' | 'outdatedAt' | 'departure'> {
  if (stamp === undefined) return { movedTo: '' };
  const { id, movedTo, outdatedMs, departure: why } = stamp;
  return {
    stampId: id,
    movedTo,
    ...(outdatedMs !== undefined && { outdatedAt: timestampFromMs(outdatedMs) }),
    ...(why && { departure: departureIn(why) }),
  };
}

function departureIn({ cause, atMs, backupMs, isDiscontinued, mayBeUnchanged = false }: StampedDeparture): Departure {
  return { ...departure(cause, atMs, backupMs), isDiscontinued, mayBeUnchanged };
}
