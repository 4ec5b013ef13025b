import {
  create,
  ReplacementSchema,
  Restore_State,
  RestoreMode,
  RestoreSchema,
  type Replacement,
  type Restore,
  type RestoredVolume,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { resourceKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { beingRestored } from '../../data/manager/index.js';
import { recordResults } from './test-results.js';

export const RESTORE_KIND = { name: 'com.swarmkit.restore', description: 'Restores of volumes that are in progress' };

const RESTORES = resourceKind(RESTORE_KIND, RestoreSchema, ({ id }) => id);

export const { get: restoreOf, all: restores, remove: removeRestore } = RESTORES;

/** The transaction that ends a restore also records its result, so no change of leader can lose that. */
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

export function placeOf({ place }: RestoredVolume): Replacement {
  return place ?? create(ReplacementSchema);
}

/** All that the restore fills, in the order in which it does. */
export function filledBy({ settings, volumes }: Restore): readonly RestoredVolume[] {
  return [...settings, ...volumes];
}

export function settingsFor({ settings }: Pick<Restore, 'settings'>, one: RestoredVolume): readonly RestoredVolume[] {
  return one.neededBy === '' ? settings.filter(({ neededBy }) => neededBy === placeOf(one).volume) : [];
}

/** The scratch volumes, by the names of the volumes that they stand for. */
export function incomingOf(some: readonly RestoredVolume[]): ReadonlyMap<string, string> {
  return new Map(some.map(placeOf).map(({ volume, incoming }) => [volume, incoming]));
}

/** Refuses a plan that would write to a volume to which a restore in progress writes. */
export function checkAlone(tx: ReadTransaction, plan: Restore): void {
  const taken = restores(tx).filter(isUnderWay).flatMap(writtenBy);
  const volume = writtenBy(plan).find((name) => taken.includes(name));
  if (volume !== undefined) throw beingRestored(volume);
}

function writtenBy(restore: Restore): readonly string[] {
  const mode = modeOf(restore);
  const isElsewhere = mode === RestoreMode.COPY || mode === RestoreMode.TEST;
  return restore.volumes.map(placeOf).map(({ volume, incoming }) => (isElsewhere ? incoming : volume));
}
