// Decides which volumes the swarm backs up although nobody has written a job for them.
import {
  containerOfSpec,
  stackOf,
  VolumeContent,
  type DataRecord,
  type Mount,
  type Service,
} from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { isDefaultBackup } from '../../../specs/job-kinds.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { fellowVolumes } from '../../data/model/fellow-volumes.js';
import {
  databaseOf,
  dataRecords,
  isImageMount,
  servedFiles,
  slotOfVolume,
  volumePattern,
  VolumeUsers,
} from '../../data/model/index.js';
import {
  backedUpBy,
  BACKUP_LABEL,
  BACKUP_OFF_LABEL,
  BACKUPS_OFF,
  isGuestJob,
  uncoveredReplicas,
  volumeMountsOf,
} from '../model/index.js';

/** The flags with which Redis evicts any key, stores no snapshots, and logs its writes. */
const REDIS = {
  evicts: /--maxmemory-policy\s+["']?allkeys-/,
  savesNothing: /--save\s+(""|'')/,
  logsWrites: /--appendonly\s+["']?yes/,
};

/** A volume that should be backed up, and has no job of a user. */
export interface WantedBackup {
  readonly record: DataRecord;
  /** A mount of the volume, with its backup labels if it has any. */
  readonly mount: Mount;
  /** The schedule in the volume's label, which `docker stack deploy` passes on to the mount. */
  readonly schedule: string | undefined;
}

/** One mount of a volume. */
interface Use {
  readonly service: Service;
  readonly mount: Mount;
}

/** The volumes that get a default job if the swarm has a repository, sorted by name. */
export function wantedBackups(tx: ReadTransaction): readonly WantedBackup[] {
  const records = dataRecords(tx);
  if (records.length === 0) return [];
  const services = tx.find('service', by.all());
  const users = new VolumeUsers(services);
  const jobs = services.filter((job) => backedUpBy(job) !== undefined && !isGuestJob(job));
  const ownJobs = jobs.filter((job) => !isDefaultBackup(job));
  const covered = new Set(ownJobs.map(backedUpBy));
  // A job stays while a restore or a move makes the swarm forget what its volume holds.
  const withDefault = new Set(jobs.filter(isDefaultBackup).map(backedUpBy));
  const lacksJobOfOthers = (service: Service, volume: string): boolean =>
    uncoveredReplicas(service, () => tx.find('task', by.service(service.id)), ownJobs).some(
      (replica) => replica.volume === volume,
    );
  return records.flatMap((record) => {
    const { volume } = record;
    const uses = covered.has(volume) ? [] : usesThatCount(record, users);
    const [first] = uses;
    // A server may have left its earlier database for another directory of the same volume.
    if (record.isLeft && !uses.some(({ service }) => servedFiles(service.spec)?.source === volume)) return [];
    if (first === undefined || uses.some((use) => isPreviewTask(use.service.spec?.task) || optsOut(use))) return [];
    const labelled = uses.find(({ mount }) => mount.volumeOptions?.labels[BACKUP_LABEL]);
    const schedule = labelled?.mount.volumeOptions?.labels[BACKUP_LABEL];
    const wanted = { record, mount: (labelled ?? first).mount, schedule };
    if (labelled !== undefined || uses.some(({ service }) => lacksJobOfOthers(service, volume))) return wanted;
    const isValuable = record.database !== '' || record.content !== VolumeContent.OTHER || withDefault.has(volume);
    return isValuable && !isRedisCache(record, uses) && !isSafeInGroup(tx, record, covered) ? wanted : [];
  });
}

/** The mounts whose labels count. Another stack must not switch off the owner's backups, or shorten their retention. */
function usesThatCount({ volume, stack }: DataRecord, users: VolumeUsers): readonly Use[] {
  const all = users.declaring(volume).filter((service) => backedUpBy(service) === undefined);
  const own = all.filter(({ spec }) => (stackOf(spec) ?? '') === stack);
  return (own.length > 0 ? own : all).flatMap((service) =>
    volumeMountsOf(service.spec?.task)
      .filter(({ source }) => standsFor(source, service, volume))
      .map((mount) => ({ service, mount })),
  );
}

function standsFor(source: string, { id, spec }: Service, volume: string): boolean {
  const pattern = volumePattern(source, id, spec?.annotations);
  return pattern !== undefined && slotOfVolume(pattern, volume) !== undefined;
}

/** Whether the user wants no backups of the volume. The volume of an image follows a volume that it lies in. */
function optsOut({ service: { spec }, mount }: Use): boolean {
  const listed = spec?.annotations?.labels[BACKUP_OFF_LABEL]?.split(',').map((name) => name.trim()) ?? [];
  const isOff = ({ source, volumeOptions }: Mount): boolean =>
    listed.includes(source) || volumeOptions?.labels[BACKUP_LABEL] === BACKUPS_OFF;
  const around = isImageMount(mount)
    ? volumeMountsOf(spec?.task).filter(({ target }) => isWithin(mount.target, target))
    : [];
  return [mount, ...around].some(isOff);
}

/**
 * Redis says that it is a cache by its flags, or by having no volume but its image's. A cache that says so by a label
 * has no record.
 */
function isRedisCache(record: DataRecord, uses: readonly Use[]): boolean {
  if (databaseOf(record)?.programs.includes('redis-server') !== true) return false;
  const writers = uses.filter(({ mount }) => !mount.readonly);
  return (writers.length > 0 ? writers : uses).every(({ service: { spec }, mount }) => {
    const { command = [], args = [] } = containerOfSpec(spec?.task) ?? {};
    const line = [...command, ...args].map((word) => word || '""').join(' ');
    if (REDIS.logsWrites.test(line)) return false;
    return isImageMount(mount) || REDIS.evicts.test(line) || REDIS.savesNothing.test(line);
  });
}

/**
 * Whether the volume needs no backup because of its replicated group: the user has chosen another member's volume to
 * back up. A replicated group of etcd needs none, because its clients, such as Patroni, write their keys again.
 */
function isSafeInGroup(tx: ReadTransaction, record: DataRecord, covered: ReadonlySet<string | undefined>): boolean {
  return fellowVolumes(tx, record.volume).some((fellow) => covered.has(fellow) || record.database === 'etcd');
}
