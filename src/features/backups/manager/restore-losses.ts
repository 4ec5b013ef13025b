import {
  CopyCause,
  CopyStanding,
  DataLoss_Fate,
  minuteText,
  msFromTimestamp,
  RestoreMode,
  type DataCopy,
  type DataLoss,
  type RestoredVolume,
  type RestoreRequest,
} from '../../../api/index.js';
import { argv, commandLine, listOf, refusal } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  contentOfCause,
  departure,
  lossesOfDirectories,
  lossOf,
  mayBeBackupOf,
  whenNodeReturns,
  withLastUse,
  type LossAdvice,
} from '../../data/model/index.js';
import { isLeftToGroup, placeOf } from './restore-records.js';

/** The time of the snapshot or the standby copy that the volume gets. Undefined if it gets neither. */
function backupMsOf({ snapshot, standbyAt }: RestoredVolume): number | undefined {
  if (standbyAt !== undefined) return msFromTimestamp(standbyAt);
  const ms = Date.parse(snapshot?.time ?? '');
  return Number.isNaN(ms) ? undefined : ms;
}

/** The time to which the volume goes back. Undefined if it gets the files of another stack, which are not its past. */
export function stepBackMs(request: RestoreRequest | undefined, restored: RestoredVolume): number | undefined {
  return request?.from === undefined ? backupMsOf(restored) : undefined;
}

/** Notes whether the volume's node still has it, and whether that node has joined again as the new one. */
export function withStateOfHome(restored: RestoredVolume, copies: readonly DataCopy[]): RestoredVolume {
  const place = placeOf(restored);
  const { volume, homeId, nodeId } = place;
  const current = currentCopies(volume, copies);
  const isHomeRejoined =
    homeId !== '' && current.some((copy) => copy.nodeId === nodeId) && current.every((copy) => copy.nodeId !== homeId);
  return { ...restored, place: { ...place, isHomeRejoined, isHomeEmpty: homeId !== '' && current.length === 0 } };
}

/**
 * Refuses to give other files to a volume that counts as lost, although its machine has joined again with the current
 * ones. A member of a replicated group loses nothing by that.
 */
export function checkStillLost(volumes: readonly RestoredVolume[], copies: readonly DataCopy[]): void {
  const found = volumes
    .filter((restored) => restored.isHomeLost && !isLeftToGroup(restored))
    .flatMap((restored) => {
      const { volume, homeId, nodeId, incoming } = placeOf(restored);
      return currentCopies(volume, copies)
        .filter((copy) => copy.isSeen && copy.nodeId !== homeId)
        .map((copy) => ({ ...copy, isKept: copy.nodeId === nodeId && incoming === '' }));
    });
  const passed = found.find(({ isKept }) => !isKept);
  if (passed === undefined) return;
  const names = found.flatMap(({ nodeId, name }) => (nodeId === passed.nodeId ? name : [])).toSorted();
  const assign = commandLine(argv`swarmctl data assign ${names} --node ${passed.hostname}`);
  throw refusal(
    `${passed.hostname} has joined again with the current files of ${listOf(names, Infinity)}: ` +
      `to continue on them, run ${assign}; to restore anyway, name the volumes instead of their stack`,
  );
}

/** Notes when the files that an undo brings back were replaced, because that may be long ago. */
export function withTimeOfReplacement(restored: RestoredVolume, copies: readonly DataCopy[]): RestoredVolume {
  const { volume, nodeId, incoming } = placeOf(restored);
  const earlier = copies.find((copy) => copy.nodeId === nodeId && copy.name === (incoming || volume));
  return { ...restored, replacedAt: earlier?.departure?.at };
}

/** What a restore or its undoing takes away from the tasks, and what else it sets aside on the volumes' new nodes. */
export function lossesOfRestore(
  tx: ReadTransaction,
  request: RestoreRequest,
  volumes: readonly RestoredVolume[],
  copies: readonly DataCopy[],
): DataLoss[] {
  const advice = undoAdvice(tx, volumes, copies);
  const losses = volumes
    .flatMap((restored) => {
      const { volume, nodeId, incoming, aside } = placeOf(restored);
      const inTheWay = copies.filter(
        (copy) => incoming !== '' && copy.name === volume && copy.nodeId === nodeId && copy.departure !== undefined,
      );
      return [
        ...currentCopies(volume, copies).map((copy) =>
          lossOfCurrent(tx, request, restored, copy, { all: volumes, advice }),
        ),
        ...inTheWay.map((copy) =>
          lossOf(besideBackup(copy, restored), DataLoss_Fate.SET_ASIDE, `will be set aside as ${aside}`),
        ),
      ];
    })
    .filter((loss) => loss !== undefined);
  // The command that returns to the current copies comes last.
  return [
    ...lossesOfDirectories(copies),
    ...losses.toSorted((a, b) => Number(a.remedy !== '') - Number(b.remedy !== '')),
  ];
}

/** A copy has no writes of its own for certain if the restore may bring them back. */
function besideBackup(copy: DataCopy, restored: RestoredVolume): DataCopy {
  return mayBeBackupOf(copy.departure, backupMsOf(restored) ?? Infinity) && copy.standing === CopyStanding.OWN_WRITES
    ? { ...copy, standing: CopyStanding.UNKNOWN }
    : copy;
}

/** If a volume's current files are out of reach, the source of its last move may have more of them than its backup. */
export function newerCopyWarnings(restored: RestoredVolume, copies: readonly DataCopy[]): readonly string[] {
  const { volume, nodeId } = placeOf(restored);
  if (isLeftToGroup(restored) || currentCopies(volume, copies).some(({ isSeen }) => isSeen)) return [];
  const leftMs = (copy: DataCopy): number => msFromTimestamp(copy.departure?.at);
  const [newest] = copies
    .filter(({ name, isSeen }) => name === volume && isSeen)
    .filter(({ departure: why }) => why?.cause === CopyCause.MOVE && !why.isDiscontinued)
    .toSorted((a, b) => leftMs(b) - leftMs(a));
  const backupMs = backupMsOf(restored);
  if (newest === undefined || leftMs(newest) <= (backupMs ?? 0)) return [];
  const continuesOnIt = backupMs === undefined && newest.nodeId === nodeId;
  if (continuesOnIt) return [];
  const { hostname } = newest;
  const than = backupMs === undefined ? '' : ', which is newer than the backup';
  const assign = commandLine(argv`swarmctl data assign ${volume} --node ${hostname}`);
  return [
    `${hostname} still has ${volume} as of its move at ${minuteText(leftMs(newest))}${than}: to continue on that copy instead, run ${assign}`,
  ];
}

function lossOfCurrent(
  tx: ReadTransaction,
  request: RestoreRequest,
  restored: RestoredVolume,
  copy: DataCopy,
  { all, advice }: { readonly all: readonly RestoredVolume[]; readonly advice: LossAdvice },
) {
  const { nodeId, incoming, aside, isHomeRejoined } = placeOf(restored);
  const isInPlace = copy.nodeId === nodeId;
  if (isInPlace && incoming === '') return undefined;
  const backupMs = stepBackMs(request, restored);
  const isUndo = request.mode === RestoreMode.UNDO;
  const why = withLastUse(tx, copy.volume, departure(isUndo ? CopyCause.UNDO : CopyCause.RESTORE, undefined, backupMs));
  const standing = why.mayBeUnchanged ? CopyStanding.UNKNOWN : copy.standing;
  const told =
    isUndo || backupMs !== undefined
      ? { ...copy, standing, content: contentOfCause({ ...why, isFailover: restored.standbyAt !== undefined }) }
      : copy;
  if (!isInPlace) return lossOf(told, DataLoss_Fate.LEFT_BEHIND, 'stays there unused', advice);
  const outcome = `will be set aside as ${aside}`;
  if (!isHomeRejoined) return lossOf(told, DataLoss_Fate.SET_ASIDE, outcome, advice);
  const rejoined = all.map(placeOf).flatMap((place) => (place.isHomeRejoined ? place.volume : []));
  const assign = commandLine(argv`swarmctl data assign ${rejoined} --node ${copy.hostname}`);
  const needless = `. ${copy.hostname} has joined again with this volume, so instead of a restore you can run ${assign}`;
  return lossOf(told, DataLoss_Fate.SET_ASIDE, outcome + needless, advice);
}

/**
 * One command for all volumes, because each undo of a volume would undo the last one for its companions. So it needs
 * the nodes of all of them.
 */
function undoAdvice(tx: ReadTransaction, volumes: readonly RestoredVolume[], copies: readonly DataCopy[]): LossAdvice {
  const names = volumes.filter(keepsEarlierFiles).map((one) => placeOf(one).volume);
  const unseen = names.flatMap((name) => currentCopies(name, copies)).filter(({ isSeen }) => !isSeen);
  return {
    text: `to return to it ${unseen.length === 0 ? 'afterwards' : whenNodeReturns(tx, ...unseen)}`,
    command: commandLine(argv`swarmctl data restore ${names} --undo`),
  };
}

/** Whether `--undo` will have something to return to. */
function keepsEarlierFiles(restored: RestoredVolume): boolean {
  const { homeId, nodeId, incoming, isHomeRejoined, isHomeEmpty } = placeOf(restored);
  const leavesHome = homeId !== '' && homeId !== nodeId && !isHomeRejoined;
  return leavesHome ? !isHomeEmpty : restored.hasFiles && incoming !== '';
}

function currentCopies(volume: string, copies: readonly DataCopy[]): readonly DataCopy[] {
  return copies.filter(({ name, standing }) => name === volume && standing === CopyStanding.CURRENT);
}
