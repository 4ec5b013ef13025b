// What a restore does differently for the members of a replicated group.
import {
  noteNotice,
  RestoreMode,
  warningNotice,
  type Notice,
  type RestoredVolume,
  type RestoreRequest,
} from '../../../api/index.js';
import { argv, commandLine, isSwarmError, listOf, refusal } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { checkMembersOfRestore, isNodeLost } from '../../data/manager/index.js';
import { fellowVolumes } from '../../data/model/fellow-volumes.js';
import { dataRecord } from '../../data/model/index.js';
import { runsPatroni, serverOf } from '../model/database-server.js';
import { chooseSnapshot, seriesInStack, type Snapshot } from '../model/index.js';
import { interchangeableVolumes } from '../model/member-volumes.js';
import type { ChosenSnapshot, SnapshotSelector } from '../model/snapshots.js';
import { placeOf, withNotice } from './restore-records.js';
import { sourceInStack } from './restore-sources.js';

const PATRONI_STEPS =
  'if Patroni elects no primary because etcd remembers later data, run patronictl failover --force --candidate MEMBER in a member; ' +
  'if a standby does not stream, run patronictl reinit CLUSTER MEMBER';

/** Whether the restore replaces the files of a server that Patroni runs. */
export function replacesPatroni(tx: ReadTransaction, { mode }: RestoreRequest, volume: string): boolean {
  const server = mode === RestoreMode.REPLACE ? serverOf(tx, volume) : undefined;
  return server !== undefined && runsPatroni(server);
}

/**
 * Chooses the newest snapshot of files among all members of a replicated group that runs Patroni. All members get this
 * same snapshot: with files of different times the standbys may be unable to follow the primary, and an empty member
 * would create a new database if etcd is empty too.
 */
export function choosePatroniFiles(
  tx: ReadTransaction,
  request: RestoreRequest,
  all: readonly Snapshot[],
  own: SnapshotSelector,
): ChosenSnapshot & { readonly notices: Notice[] } {
  const fellows = interchangeableVolumes(tx, own.volume).map((volume) => {
    const series = sourceInStack(tx, volume, request)?.settings ?? seriesInStack(request.stack, volume);
    return { ...own, volume, series };
  });
  const ownChoice = tryToChoose(all, own);
  // Another member's snapshot is skipped if it needs further volumes, such as one for the WAL. Only that member has the
  // matching files.
  const fellowChoices = fellows
    .flatMap((selector) => tryToChoose(all, selector))
    .filter((choice) => choice.snapshot.needs.length === 0);
  const generation = ({ snapshot }: ChosenSnapshot): number => own.lineage.indexOf(snapshot.swarm);
  const order = ({ snapshot }: ChosenSnapshot): number => all.indexOf(snapshot);
  const newest = [...ownChoice, ...fellowChoices]
    .sort((a, b) => generation(a) - generation(b) || order(a) - order(b))
    .at(-1);
  const chosen = own.method === 'dump' ? undefined : (newest ?? chooseSnapshot(all, { ...own, method: undefined }));
  if (chosen?.snapshot.kind === 'files') return { ...chosen, alternative: undefined, notices: [] };
  const exporting = commandLine(argv`swarmctl data export ${own.volume}`);
  throw refusal(
    `a dump would make ${own.volume} a new database, which Patroni rejects: restore its files, or get the dump with ${exporting}, and load it into the primary with psql`,
  );
}

function tryToChoose(all: readonly Snapshot[], selector: SnapshotSelector): readonly ChosenSnapshot[] {
  try {
    return [chooseSnapshot(all, { ...selector, method: 'files' })];
  } catch (error) {
    if (isSwarmError(error)) return [];
    throw error;
  }
}

/** Refuses the switch to the restored files if it would harm a replicated group. */
export function checkGroups(tx: ReadTransaction, mode: RestoreMode, volumes: readonly RestoredVolume[]): void {
  const places = volumes.map(placeOf);
  const targetsOf = (some: typeof places) => new Map(some.map(({ volume, nodeId }) => [volume, nodeId]));
  const lost = targetsOf(places.filter(({ homeId }) => isNodeLost(tx, homeId)));
  // What one restore has switched goes back together. A member whose volume was gone has nothing to return to.
  const restoreIds = new Set(places.map(({ volume }) => dataRecord(tx, volume)?.undo?.restoreId));
  const isUndo = mode === RestoreMode.UNDO;
  const mayStopAll = isUndo && places.length > 1 && restoreIds.size === 1;
  checkMembersOfRestore(tx, targetsOf(places), lost, { mayStopAll, mayShare: isUndo });
}

/** Warns if the restore covers only some members of a replicated group, because the others keep their newer data. */
export function partialGroupWarnings(tx: ReadTransaction, volumes: readonly RestoredVolume[]): readonly Notice[] {
  const names = volumes.map((restored) => placeOf(restored).volume);
  const hasFiles = (volume: string): boolean => {
    const record = dataRecord(tx, volume);
    return record !== undefined && !isNodeLost(tx, record.nodeId);
  };
  const warnings = volumes.flatMap((restored) => {
    const { volume } = placeOf(restored);
    const fellows = restored.snapshot === undefined ? [] : fellowVolumes(tx, volume);
    const keeping = fellows.filter((fellow) => !names.includes(fellow) && hasFiles(fellow));
    if (keeping.length === 0) return [];
    const command = commandLine(argv`swarmctl data restore ${[volume, ...fellows].sort()}`);
    return `other members of the replicated group keep their newer data in ${listOf(keeping, Infinity)}, which may replace the restored data: to set the whole group back, run ${command}`;
  });
  return [...new Set(warnings)].map(warningNotice);
}

/** Adds a note with the commands that Patroni may need after the switch. Only the last Patroni volume gets it. */
export function withPatroniSteps(
  tx: ReadTransaction,
  request: RestoreRequest,
  volumes: readonly RestoredVolume[],
): readonly RestoredVolume[] {
  const last = volumes.findLast(
    (restored) => restored.snapshot && replacesPatroni(tx, request, placeOf(restored).volume),
  );
  return volumes.map((restored) => (restored === last ? withNotice(restored, noteNotice(PATRONI_STEPS)) : restored));
}
