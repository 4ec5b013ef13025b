// What users are told about a copy that has writes of its own.
import {
  CopyCause,
  CopyStanding,
  create,
  DataCopy_Kind,
  DataLoss_Fate,
  DataLossSchema,
  minuteText,
  msFromTimestamp,
  type Copy,
  type DataCopy,
  type DataLoss,
  type Departure,
  type Node,
} from '../../../api/index.js';
import { withLossId } from '../../../specs/losses.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { currentCopies } from './copy-list.js';
import { storedRecord } from './data-records.js';
import { RESTORE_ASIDE_CONTENT } from './restore-volumes.js';

const CONTENTS: Readonly<Record<CopyCause, string>> = {
  [CopyCause.UNKNOWN]: 'files that no task uses',
  [CopyCause.MOVE]: 'the files that a move has left',
  [CopyCause.RESTORE]: RESTORE_ASIDE_CONTENT,
  [CopyCause.UNDO]: 'what was written between a restore and its undoing',
  [CopyCause.ASSIGN]: 'what was written before data assign chose another copy',
  [CopyCause.SCALING]: 'the files of a replica that scaling has removed',
  [CopyCause.OTHER_WRITER]: 'what something outside the swarm has written after a move',
  [CopyCause.SET_ASIDE]: 'files that were set aside',
};

/** A command that keeps the writes of a copy, or returns to them, and what it achieves. */
export interface LossAdvice {
  readonly text: string;
  readonly command: string;
}

/** What a copy holds that has departed for this reason. */
export function contentOfCause({ cause, backupAt, mayBeUnchanged, isFailover }: Departure): string {
  const doubt = mayBeUnchanged ? ', if anything' : '';
  if (cause === CopyCause.RESTORE && backupAt !== undefined)
    return `what was written after the ${isFailover ? 'standby copy' : 'backup'} of ${minuteText(msFromTimestamp(backupAt))}${doubt}`;
  if (cause === CopyCause.UNDO) return CONTENTS[cause] + doubt;
  // A newer leader may have stored a cause that this release does not know.
  return cause in CONTENTS ? CONTENTS[cause] : CONTENTS[CopyCause.UNKNOWN];
}

/**
 * The warning that a command is about to delete a copy, set it aside or leave it behind. Undefined if nothing is lost
 * with that copy.
 * @param outcome completes the sentence "pg on node1 has the current files, and", such as "will be deleted".
 */
export function lossOf(
  copy: DataCopy,
  fate: DataLoss_Fate,
  outcome: string,
  advice?: LossAdvice,
): DataLoss | undefined {
  const { name, hostname, standing, isSeen, content, kind, directory } = copy;
  if (standing === CopyStanding.CONTAINED || copy.isEmpty) return undefined;
  const folder = directory === '' || kind === DataCopy_Kind.DIRECTORY ? '' : ` (the folder ${directory})`;
  const only = standing === CopyStanding.OWN_WRITES ? '; no other copy has that' : '';
  return create(DataLossSchema, {
    fate,
    name,
    hostname,
    isUncertain: standing === CopyStanding.UNKNOWN || !isSeen || copy.mayEqualOther,
    text: `${name} on ${hostname}${folder} ${isSeen ? 'has' : 'may have'} ${content}, and ${outcome}${only}`,
    remedy: advice?.text ?? '',
    remedyCommand: advice?.command ?? '',
  });
}

/** The warning that a move is about to replace a copy. The files in a folder of the host stay where they are. */
export function replacementLoss(copy: DataCopy): DataLoss | undefined {
  if (copy.directory !== '') return lossOf(copy, DataLoss_Fate.LEFT_BEHIND, 'stays there unused');
  return lossOf(copy, DataLoss_Fate.SET_ASIDE, 'will be set aside');
}

/** What must happen before copies that are out of reach can be used, such as `when node1 is back`. */
export function whenNodeReturns(tx: ReadTransaction, ...copies: readonly DataCopy[]): string {
  const returns = copies.map((copy) => {
    if (tx.get('node', copy.nodeId) !== undefined) return `${copy.hostname} is back`;
    return `${hasNamesake(tx, copy) ? 'the earlier ' : ''}${copy.hostname} has joined again`;
  });
  return `when ${[...new Set(returns)].sort().join(' and ')}`;
}

/** Whether the copy's node has left the swarm, and another node has its name. */
export function hasNamesake(tx: ReadTransaction, { nodeId, hostname }: DataCopy): boolean {
  const isNamesake = ({ description }: Node): boolean => description?.hostname === hostname;
  return tx.get('node', nodeId) === undefined && tx.find('node', by.all()).some(isNamesake);
}

/** What a change does to one copy. */
export interface Consequence {
  readonly fate: DataLoss_Fate;
  /** As for {@link lossOf}. */
  readonly outcome: string;
  readonly advice?: LossAdvice | undefined;
  /** What the id of the loss depends on besides the copy, such as a target. Undefined if no request has to name it. */
  readonly request?: string | undefined;
}

/**
 * What a change loses: each copy that it affects, and that no other copy contains. The id of a loss is made of the
 * copy's, so a consent fits no later copy in that place.
 */
export function lossesOfCopies<T extends DataCopy & { readonly entry: Copy }>(
  copies: readonly T[],
  consequenceOf: (copy: T) => Consequence | undefined,
): DataLoss[] {
  return copies.flatMap((copy) => {
    const consequence = consequenceOf(copy);
    if (consequence === undefined) return [];
    const { fate, outcome, advice, request } = consequence;
    const loss = lossOf(copy, fate, outcome, advice);
    if (loss === undefined) return [];
    return request === undefined ? loss : withLossId(loss, `${stateOfCopy(copy.entry)} ${request}`);
  });
}

/** The state for the id of a loss that is about a whole volume. It changes whenever tasks get other files. */
export function stateOfVolume(tx: ReadTransaction, volume: string): string {
  const record = storedRecord(tx, volume);
  return record === undefined ? '' : currentCopies(record).map(stateOfCopy).join();
}

/** A volume that is deleted with its record, and made again, gets the same first id. Its stamp differs. */
function stateOfCopy({ id, nodeId, stampId }: Copy): string {
  return `${id} ${nodeId} ${stampId}`;
}
