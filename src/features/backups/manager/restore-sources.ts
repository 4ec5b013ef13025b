// Finds the repository and the server for a volume of a restore, and builds the task that fills it.
import {
  create,
  Mount_Type,
  MountSchema,
  nameOf,
  RestoreMode,
  stackOf,
  type Restore,
  type RestoredVolume,
  type RestoreRequest,
  type Service,
  type TaskSpec,
} from '../../../api/index.js';
import { isSwarmError, type Random } from '../../../base/index.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { dataRecord, dataRecords, lastServer, putDataRecord, volumeUsers, withUses } from '../../data/model/index.js';
import { serverOf, type DatabaseServer } from '../model/database-server.js';
import { serverAccessOf, type JudgeEntry } from '../model/job-author.js';
import {
  backedUpBy,
  jobFor,
  noRepository,
  ownSeries,
  repositoryOfJob,
  settingsOf,
  swarmRepository,
  type RunSettings,
  type Snapshot,
} from '../model/index.js';
import { interchangeableVolumes } from '../model/member-volumes.js';
import { resticTask, type ServerAccess } from '../model/restic-task.js';
import { fingerprintOf, type RestoreTarget } from '../model/restore-method.js';
import { incomingOf, placeOf, settingsFor } from './restore-records.js';

/** Where the snapshots of a volume are: the repository, and the backup job that says which series is the volume's. */
export interface Source {
  readonly repository: TaskSpec;
  /** The volume's backup job, if it has one. */
  readonly job: Service | undefined;
  /**
   * That job's settings, from its `BACKUP_` variables. Undefined if there is no job, or if its settings are not
   * trusted.
   */
  readonly settings: RunSettings | undefined;
}

/** The source with the repository `given`, or else with that of the volume's job. Undefined if there is neither. */
function ownSource(tx: ReadTransaction, volume: string, given: TaskSpec | undefined): Source | undefined {
  const job = jobFor(backupJobs(tx), volume);
  // A user can forge a job's series by writing another stack's name into its variables. In a repository other than the
  // job's own, that series would select the other stack's data. So there the job's settings count only if `ownSeries`
  // accepts them.
  const isTrusted = job !== undefined && (given === undefined || ownSeries(job) !== undefined);
  const settings = isTrusted ? settingsOf(job) : undefined;
  const repository = given ?? (job && settings && repositoryOfJob(tx, job));
  return repository && { repository, settings, job };
}

/**
 * The source of a volume that the user has not named, such as one that `--stack` includes. Unlike `sourceOf`, it
 * returns undefined for a volume without a job, unless the request has a repository or `--from`.
 */
export function sourceInStack(
  tx: ReadTransaction,
  volume: string,
  { repository, from }: RestoreRequest,
): Source | undefined {
  return (
    ownSource(tx, volume, repository) ?? (from === undefined ? undefined : ownSource(tx, volume, swarmRepository(tx)))
  );
}

/**
 * The source of a volume that the user has named. For a volume without a job it is the swarm's repository, which may
 * have the snapshots of a removed stack. Throws if there is no repository.
 */
export function sourceOf(tx: ReadTransaction, volume: string, given: TaskSpec | undefined): Source {
  const source = ownSource(tx, volume, given) ?? ownSource(tx, volume, swarmRepository(tx));
  if (source === undefined) throw noRepository(volume, backupJobs(tx));
  return source;
}

/**
 * The volume whose backups are used to restore `volume`. That is `volume` itself, except for a member of Patroni
 * without a backup job, which uses the backups of another member's volume.
 */
export function backedUpVolume(tx: ReadTransaction, { mode }: RestoreRequest, volume: string): string {
  const fellows = mode === RestoreMode.REPLACE ? interchangeableVolumes(tx, volume) : [];
  if (fellows.length === 0) return volume;
  const jobs = backupJobs(tx);
  return [volume, ...fellows].find((candidate) => jobFor(jobs, candidate) !== undefined) ?? volume;
}

/**
 * The volumes whose database the server of this volume has left, as when its new image keeps the files at another path.
 * Their dumps can be loaded into this volume.
 */
export function volumesLeftFor(tx: ReadTransaction, volume: string): readonly string[] {
  const { service } = serverOf(tx, volume) ?? {};
  if (service === undefined) return [];
  const users = volumeUsers(tx);
  return dataRecords(tx)
    .filter((record) => record.volume !== volume && lastServer(record)?.service === nameOf(service))
    .filter(
      (record) => lastServer(record)?.stack === (stackOf(service.spec) ?? '') && withUses(tx, record, users).isLeft,
    )
    .map((record) => record.volume);
}

/** Records it if the volume has got the dump of one that its server has left, which ends the warning about that one. */
export function noteLeftOrigin(tx: WriteTransaction, restored: RestoredVolume, random: Random): void {
  const record = dataRecord(tx, placeOf(restored).volume);
  const restoredFrom = restored.snapshot?.volume ?? '';
  if (
    record !== undefined &&
    restoredFrom !== record.volume &&
    volumesLeftFor(tx, record.volume).includes(restoredFrom)
  )
    putDataRecord(tx, random, { ...record, restoredFrom });
}

/** The source of a volume that is already in a restore's plan: `sourceOf` for its `backedUpVolume`. */
export function sourceInRestore(tx: ReadTransaction, request: RestoreRequest, restored: RestoredVolume): Source {
  return sourceOf(tx, backedUpVolume(tx, request, placeOf(restored).volume), request.repository);
}

/**
 * The task that fills the incoming volume. Throws if the snapshot does not fit the volume's database.
 * @param judge checks whether the author of the volume's job may run commands in the database.
 * @param others the rest of the restore, whose scratch volumes the scratch server may mount.
 * @param isReset whether the task only undoes what a trial start has written.
 */
export function fillTask(
  tx: ReadTransaction,
  request: RestoreRequest,
  restored: RestoredVolume,
  judge: JudgeEntry,
  others: Pick<Restore, 'settings' | 'volumes'> = { settings: [], volumes: [] },
  isReset = false,
): TaskSpec {
  const { volume, incoming } = placeOf(restored);
  const { repository, settings } = sourceInRestore(tx, request, restored);
  const { server, ...access } = serverAccessFor(tx, request, restored, judge);
  const copies = incomingOf(settingsFor(others, restored));
  const loadedToo = incomingOf(others.volumes.filter(({ loadedWith }) => loadedWith === volume));
  return resticTask(
    { task: repository },
    {
      kind: 'fill',
      isReset,
      isAutomatic: request.isAutomatic,
      snapshot: restored.snapshot as Snapshot,
      mount: create(MountSchema, { type: Mount_Type.VOLUME, source: incoming }),
      ...access,
      server: server && { ...server, copies, restored: loadedToo },
      load: settings?.load,
    },
  );
}

/** Describes the service that would get the restored volume on this node, for the choice between files and dump. */
export function restoreTargetOf(
  tx: ReadTransaction,
  volume: string,
  job: Service | undefined,
  nodeId: string,
): RestoreTarget {
  const server = serverOf(tx, volume, stackOf(job?.spec));
  const fingerprint = server && fingerprintOf(server, server.service.spec?.task, tx.get('node', nodeId));
  return { hasServer: server !== undefined, isDatabase: server?.program !== undefined, fingerprint: fingerprint ?? '' };
}

/**
 * The service of which the restore will start a scratch server for this volume, to load a dump or for the trial start.
 * Undefined if the restore only writes files, or if the volume's repository cannot be found.
 */
export function scratchServerService(
  tx: ReadTransaction,
  request: RestoreRequest,
  restored: RestoredVolume,
  judge: JudgeEntry,
): DatabaseServer | undefined {
  try {
    const loads = restored.snapshot !== undefined && restored.snapshot.kind !== 'files' && restored.loadedWith === '';
    return loads || restored.startedWith === placeOf(restored).volume
      ? serverAccessFor(tx, request, restored, judge).server
      : undefined;
  } catch (error) {
    if (isSwarmError(error)) return undefined;
    throw error;
  }
}

/**
 * The server of a volume in a restore, and whether the author of its backup job may run commands in that server. The
 * result is empty for a copy of a settings volume, which needs no server.
 */
export function serverAccessFor(
  tx: ReadTransaction,
  request: RestoreRequest,
  restored: RestoredVolume,
  judge: JudgeEntry,
): ServerAccess {
  if (restored.neededBy !== '') return {};
  const { volume } = placeOf(restored);
  const { settings, job } = sourceInRestore(tx, request, restored);
  // A user may type the default name of a volume that the Compose file has renamed with `name:`, so the server is
  // looked up by the job's volume. A restore that replaces files always uses the requested volume: the planner has
  // refused an outdated name, and the job may be that of another Patroni member.
  return serverAccessOf(tx, request.mode === RestoreMode.REPLACE ? volume : (settings?.volume ?? volume), job, judge);
}

function backupJobs(tx: ReadTransaction): readonly Service[] {
  return tx.find('service', by.all()).filter((service) => backedUpBy(service) !== undefined);
}
