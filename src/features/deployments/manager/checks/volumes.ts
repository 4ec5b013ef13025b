import { nameOf, type DataRecord } from '../../../../api/index.js';
import { lastServer, mountsLocalVolumes, VolumeUsers, withUses } from '../../../data/model/index.js';
import { problemWith, touchedRecords, type Change, type Problem } from './change.js';
import { leftCopy } from './left-copy.js';
import { leftDirectories } from './left-directories.js';
import { leftVolumes, rollbackAdvice, unusedKeptVolumes, volumesOfRemovedService } from './left-volumes.js';
import { movedMounts } from './moved-mounts.js';
import { volumesOfRemovedSlots } from './removed-slots.js';
import { changedCopies } from './spread-copies.js';
import { unkeptDatabases } from './unkept-databases.js';
import { unreadFiles } from './unread-files.js';

/** Finds each copy of a volume, each database and each directory that a change leaves behind. */
export function changedVolumes(change: Change): readonly Problem[] {
  const left = [...leftVolumes(change), ...leftDirectories(change)];
  const unread = unreadFiles(change).filter(({ loss }) => !names(left, loss?.name));
  const databases = abandonedDatabases(change).filter(({ volume }) => !names([...left, ...unread], volume));
  const named = [...databases.flatMap((record) => abandonment(change, record)), ...left, ...unread];
  return [
    ...named,
    ...movedMounts(change).filter(({ loss }) => !names(named, loss?.name)),
    ...unkeptDatabases(change),
    ...unusedKeptVolumes(change),
    ...volumesOfRemovedService(change),
    ...changedCopies(change),
    ...volumesOfRemovedSlots(change),
  ];
}

function names(problems: readonly Problem[], volume: string | undefined): boolean {
  return problems.some(({ loss }) => loss?.name === volume);
}

/** Finds databases whose volume no service uses any more, as when the mount is removed or its path is mistyped. */
function abandonedDatabases(change: Change): readonly DataRecord[] {
  const { tx, before, after } = change;
  const unchanged = new Set(after);
  if (!before.some((service) => !unchanged.has(service) && mountsLocalVolumes(service))) return [];
  const earlier = new VolumeUsers(before);
  const later = new VolumeUsers(after);
  return touchedRecords(change).filter(
    (record) => withUses(tx, record, later).isLeft && !withUses(tx, record, earlier).isLeft,
  );
}

/** A server that is removed loses nothing, because it does not answer from other files. */
function abandonment(change: Change, record: DataRecord): Problem | [] {
  const server = lastServer(record);
  if (server === undefined) return [];
  const { service, target } = server;
  const outcome = `${service} stops using its database in volume ${record.volume}`;
  if (!change.after.some((one) => nameOf(one) === service)) return { service, text: outcome };
  const advice = rollbackAdvice(change) ?? { text: `to keep it, mount it at ${target} as before`, command: '' };
  const loss = leftCopy(change, record, outcome, advice);
  return loss === undefined ? [] : problemWith(service, loss);
}
