// The stored record of each restore, and small readers of it. proto/swarmkit/v1/restores.proto explains the fields.
import {
  create,
  ReplacementSchema,
  Restore_State,
  RestoredVolume_Refill,
  RestoreMode,
  RestoreSchema,
  type Notice,
  type Replacement,
  type Restore,
  type RestoredVolume,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { resourceKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { beingRestoredError } from '../../data/manager/index.js';
import { recordResults } from './test-results.js';

export const RESTORE_KIND = { name: 'com.swarmkit.restore', description: 'Restores of volumes that are in progress' };

const RESTORES = resourceKind(RESTORE_KIND, RestoreSchema, ({ id }) => id);

export const { get: restoreOf, all: restores, remove: removeRestore } = RESTORES;

/**
 * Stores a restore. If the restore ends with this change, the same transaction records the test results of its backups,
 * so that no change of leader can lose them.
 */
export function putRestore(tx: WriteTransaction, random: Random, restore: Restore): void {
  const before = restoreOf(tx, restore.id);
  if (before !== undefined && isUnderWay(before) && !isUnderWay(restore)) recordResults(tx, random, restore);
  RESTORES.put(tx, random, restore);
}

export function isUnderWay({ state }: Restore): boolean {
  return state === Restore_State.FILLING || state === Restore_State.SWITCHING;
}

export function modeOf({ request }: Restore): RestoreMode {
  return request?.mode ?? RestoreMode.REPLACE;
}

/**
 * Where a volume is restored: its name, its current node (`homeId`) and its target node (`nodeId`), the name of the
 * scratch volume that is filled (`incoming`), and the name of the volume that gets the old files (`aside`).
 */
export function placeOf({ place }: RestoredVolume): Replacement {
  return place ?? create(ReplacementSchema);
}

/** Adds something that the user must know once the volume is restored. */
export function withNotice(restored: RestoredVolume, notice: Notice): RestoredVolume {
  return { ...restored, notices: [...restored.notices, notice] };
}

/** All volumes that the restore fills: first the copies of settings volumes, and then the restored volumes. */
export function filledBy({ settings, volumes }: Restore): readonly RestoredVolume[] {
  return [...settings, ...volumes];
}

/** The copies of settings volumes that the volume's scratch server gets. Empty if `restored` is itself such a copy. */
export function settingsFor(
  { settings }: Pick<Restore, 'settings'>,
  restored: RestoredVolume,
): readonly RestoredVolume[] {
  return restored.neededBy === '' ? settings.filter(({ neededBy }) => neededBy === placeOf(restored).volume) : [];
}

/** Maps the name of each volume to that of the scratch volume that is filled for it. */
export function incomingOf(some: readonly RestoredVolume[]): ReadonlyMap<string, string> {
  return new Map(some.map(placeOf).map(({ volume, incoming }) => [volume, incoming]));
}

/** Whether the other members of its group refill the volume. No job fills its incoming volume, which never exists. */
export function isLeftToGroup({ refill }: RestoredVolume): boolean {
  return refill === RestoredVolume_Refill.GROUP;
}

/** Refuses a plan that would write to a volume to which a restore in progress writes. */
export function checkAlone(tx: ReadTransaction, plan: Restore): void {
  const taken = restores(tx).filter(isUnderWay).flatMap(writtenBy);
  const volume = writtenBy(plan).find((name) => taken.includes(name));
  if (volume !== undefined) throw beingRestoredError(volume);
}

function writtenBy(restore: Restore): readonly string[] {
  const mode = modeOf(restore);
  const isElsewhere = mode === RestoreMode.COPY || mode === RestoreMode.TEST;
  return restore.volumes.map(placeOf).map(({ volume, incoming }) => (isElsewhere ? incoming : volume));
}
