// The volumes of a replicated group, whose members keep copies of the same data.
import {
  containerOfSpec,
  create,
  DataLoss_Fate,
  DataLossSchema,
  type DataLoss,
  type Service,
  type VolumeUse,
} from '../../../api/index.js';
import { fellowMembers, storedFellows, memberOf } from '../../../specs/members.js';
import type { ReadTransaction } from '../../../store/index.js';
import { homeCopy, isUncreated } from './copy-list.js';
import { homeName } from './data-record.js';
import { dataRecord, dataRecords, servicesOf } from './data-records.js';
import { mountsOfVolume, writtenMounts } from './database-mounts.js';
import { volumeInSlot, volumePattern } from './local-volumes.js';

/**
 * The volume's fellow volumes: those that the other members of its replicated group mount at the same path. Empty if
 * the volume's service is in no replicated group.
 */
export function fellowVolumes(tx: ReadTransaction, volume: string): readonly string[] {
  const service = servicesOf(tx, [volume]).find((user) => memberOf(user) !== undefined);
  const [mount] = service === undefined ? [] : mountsOfVolume(service, volume);
  if (service === undefined || mount === undefined) return [];
  const group = [service, ...storedFellows(tx, service)];
  const volumes = new Set(group.flatMap((member) => volumesAt(member, mount.target)));
  volumes.delete(volume);
  return [...volumes].sort();
}

/**
 * Whether the volume's program is known to refill a member that has no data. Patroni and etcd do, because
 * they never elect such a member. A group with a fixed primary does the opposite: its replicas copy the empty primary.
 */
export function isKnownToRefill(tx: ReadTransaction, volume: string): boolean {
  return runsRefillingProgram(servicesOf(tx, [volume]), dataRecord(tx, volume)?.database);
}

function runsRefillingProgram(services: readonly Service[], database: string | undefined): boolean {
  return database === 'etcd' || services.some(startsPatroni);
}

/**
 * Whether the other members are known to refill an empty volume, with newer data than any backup has. That needs a
 * majority of them with their files. Without that majority, the empty members could form a quorum of their own.
 */
export function isRefilledByGroup(tx: ReadTransaction, volume: string, lost: ReadonlySet<string>): boolean {
  const fellows = fellowVolumes(tx, volume);
  const intact = fellows.filter((fellow) => !lost.has(fellow) && dataRecord(tx, fellow) !== undefined);
  return isKnownToRefill(tx, volume) && 2 * intact.length > fellows.length + 1;
}

export function startsPatroni({ spec }: Service): boolean {
  const { image = '', command = [], args = [], env = [] } = containerOfSpec(spec?.task) ?? {};
  const isStarted = [...command, ...args].some((word) => /(^|[\s/])patroni(\s|$)/.test(word));
  const isConfigured = env.some((entry) => entry.startsWith('PATRONI_'));
  return isStarted || isConfigured || image.includes('patroni');
}

/** What a user must do before a member of an unknown program starts with no data or older data. */
export const NOT_AS_PRIMARY = 'first make another member the primary, because replicas copy even an empty primary';

/**
 * What the other members may lose if these volumes start empty, or with older files. The swarm cannot see which member
 * is the primary, so each loss is uncertain.
 */
export function lossesOfFellows(tx: ReadTransaction, volumes: readonly string[]): DataLoss[] {
  const endangered = new Map<string, string>();
  for (const volume of volumes.filter((one) => !isKnownToRefill(tx, one)))
    for (const fellow of [...fellowVolumes(tx, volume), ...formerFellows(tx, volume)])
      if (!volumes.includes(fellow)) endangered.set(fellow, volume);
  return [...endangered].flatMap(([fellow, volume]) => {
    const record = dataRecord(tx, fellow);
    if (record === undefined || isUncreated(record, homeCopy(record))) return [];
    return lossOfFellow(fellow, homeName(record, tx.get('node', record.nodeId)), volume);
  });
}

/**
 * What the members of new groups may lose, because some of them find their data and another starts empty. A member that
 * joins an existing group is no such danger, because that group has its primary.
 * @param holderOf the name of the node that has a volume; undefined if the volume starts empty.
 */
export function lossesOfNewGroups(
  created: readonly Service[],
  existing: readonly Service[],
  holderOf: (volume: string) => string | undefined,
): DataLoss[] {
  const losses = created.flatMap((service) => {
    const container = containerOfSpec(service.spec?.task);
    if (container === undefined || memberOf(service) === undefined) return [];
    if (fellowMembers(service, existing).length > 0) return [];
    const group = [service, ...fellowMembers(service, created)];
    return writtenMounts(container).flatMap(({ target, database }) => {
      const volumes = group.flatMap((member) => volumesAt(member, target));
      const empty = volumes.find((volume) => holderOf(volume) === undefined);
      if (empty === undefined || runsRefillingProgram([service], database?.name)) return [];
      return volumesAt(service, target).flatMap((volume) => {
        const hostname = holderOf(volume);
        return hostname === undefined ? [] : lossOfFellow(volume, hostname, empty);
      });
    });
  });
  return [...new Map(losses.map((loss) => [loss.name, loss])).values()];
}

/** Once a stack is removed, only the same image at the same path shows that its volumes may be those of a group. */
function formerFellows(tx: ReadTransaction, volume: string): readonly string[] {
  const { uses = [] } = dataRecord(tx, volume) ?? {};
  if (servicesOf(tx, [volume]).length > 0) return [];
  const isAlike = ({ stack, image, target }: VolumeUse): boolean =>
    stack !== '' && uses.some((use) => use.stack === stack && use.image === image && use.target === target);
  return dataRecords(tx).flatMap((other) => (other.uses.some(isAlike) ? other.volume : []));
}

function lossOfFellow(fellow: string, hostname: string, volume: string): DataLoss {
  return create(DataLossSchema, {
    fate: DataLoss_Fate.DELETED,
    name: fellow,
    hostname,
    isUncertain: true,
    text: `${fellow} on ${hostname} LOSES its data too if the member with ${volume} is the primary: ${NOT_AS_PRIMARY}`,
  });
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
