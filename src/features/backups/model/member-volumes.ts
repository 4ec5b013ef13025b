// The volumes of a replicated group, whose members keep copies of the same data.
import { containerOfSpec, type Service } from '../../../api/index.js';
import { fellowMembers, memberOf } from '../../../specs/members.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { mountsOfVolume, servicesOf, volumeInSlot, volumePattern, writtenMounts } from '../../data/model/index.js';
import { runsPatroni, serverOf } from './database-server.js';

/**
 * The volume's fellow volumes: those that the other members of its replicated group mount at the same path. Empty if
 * the volume's service is in no replicated group.
 */
export function fellowVolumes(tx: ReadTransaction, volume: string): readonly string[] {
  const service = servicesOf(tx, [volume]).find((user) => memberOf(user) !== undefined);
  const [mount] = service === undefined ? [] : mountsOfVolume(service, volume);
  if (service === undefined || mount === undefined) return [];
  const group = [service, ...fellowMembers(service, tx.find('service', by.all()))];
  const volumes = new Set(group.flatMap((member) => volumesAt(member, mount.target)));
  volumes.delete(volume);
  return [...volumes].sort();
}

/**
 * The fellow volumes whose backup could be restored into this volume. Only Patroni has such volumes, because its
 * members are physical copies of each other. The files of other programs, such as etcd, may contain the member's name
 * or only a part of the data.
 */
export function interchangeableVolumes(tx: ReadTransaction, volume: string): readonly string[] {
  const server = serverOf(tx, volume);
  if (server === undefined || !runsPatroni(server)) return [];
  return fellowVolumes(tx, volume).filter((fellow) => serverOf(tx, fellow)?.directory === server.directory);
}

/** The volumes that the service's replicas write to at a path. */
function volumesAt({ id, spec }: Service, path: string): readonly string[] {
  const container = containerOfSpec(spec?.task);
  const mount = container && writtenMounts(container).find(({ target, isVolume }) => isVolume && target === path);
  const pattern = mount && volumePattern(mount.source, id, spec?.annotations);
  if (pattern === undefined || spec?.mode.case !== 'replicated') return [];
  // A service that is scaled to 0 keeps its volume.
  const slots = Math.max(1, Number(spec.mode.value.replicas));
  return Array.from({ length: slots }, (_, index) => volumeInSlot(pattern, BigInt(index + 1)));
}
