import {
  dataRecords,
  lastServer,
  mountsLocalVolumes,
  volumeSwitches,
  VolumeUsers,
  withUses,
} from '../../../data/model/index.js';
import { writtenServices, type Change, type Problem } from './change.js';
import { leftDirectories } from './left-directories.js';
import { leftVolumes, unusedKeptVolumes } from './left-volumes.js';
import { volumesOfRemovedSlots } from './removed-slots.js';
import { changedCopies } from './spread-copies.js';

/**
 * Warns if a service would mount a different volume in place of its current one, or would stop using the volume that
 * holds its database without getting another. It also names each copy and each directory that is left behind.
 */
export function changedVolumes(change: Change): readonly Problem[] {
  const switches = writtenServices(change).flatMap(({ name, old, next }) =>
    old === undefined ? [] : volumeSwitches(old, next.spec, change.facts).map(({ text }) => ({ service: name, text })),
  );
  const left = abandonedDatabases(change).filter(({ service }) => !switches.some((one) => one.service === service));
  return [
    ...switches,
    ...left,
    ...leftVolumes(change),
    ...leftDirectories(change),
    ...unusedKeptVolumes(change),
    ...changedCopies(change),
    ...volumesOfRemovedSlots(change),
  ];
}

/** Finds databases whose volume no service uses any more, as when the mount is removed or its path is mistyped. */
function abandonedDatabases({ tx, before, after }: Change): readonly Problem[] {
  const unchanged = new Set(after);
  if (!before.some((service) => !unchanged.has(service) && mountsLocalVolumes(service))) return [];
  const earlier = new VolumeUsers(before);
  const later = new VolumeUsers(after);
  return dataRecords(tx).flatMap((record) => {
    const service = lastServer(record)?.service;
    const isLeft = service !== undefined && withUses(tx, record, later).isLeft && !withUses(tx, record, earlier).isLeft;
    return isLeft ? { service, text: `${service} stops using its database in volume ${record.volume}` } : [];
  });
}
