// Finds the repository and the server for a volume of a restore, and builds the task that fills it.
import {
  create,
  Mount_Type,
  MountSchema,
  RestoreMode,
  stackOf,
  type Restore,
  type RestoredVolume,
  type RestoreRequest,
  type Service,
  type TaskSpec,
} from '../../../api/index.js';
import { isSwarmError } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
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

/** Where the snapshots of a volume are. */
export interface Source {
  readonly repository: TaskSpec;
  /** The volume's backup job, if it has one, and its settings. */
  readonly job: Service | undefined;
  readonly settings: RunSettings | undefined;
}

/** The given repository, or else that of the volume's job. Undefined if there is neither. */
function ownSource(tx: ReadTransaction, volume: string, given: TaskSpec | undefined): Source | undefined {
  const job = jobFor(backupJobs(tx), volume);
  // In any repository but the job's own, a series that it has forged would lead to the data of another stack.
  const isTrusted = job !== undefined && (given === undefined || ownSeries(job) !== undefined);
  const settings = isTrusted ? settingsOf(job) : undefined;
  const repository = given ?? (job && settings && repositoryOfJob(tx, job));
  return repository && { repository, settings, job };
}

/**
 * The source of a volume that `--stack` has chosen. Undefined without a job, unless the request takes the snapshots of
 * another stack.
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
 * The source of a volume that the user has named. Without a job it is the swarm's repository, which may have the
 * snapshots of a stack that is gone.
 */
export function sourceOf(tx: ReadTransaction, volume: string, given: TaskSpec | undefined): Source {
  const source = ownSource(tx, volume, given) ?? ownSource(tx, volume, swarmRepository(tx));
  if (source === undefined) throw noRepository(volume, backupJobs(tx));
  return source;
}

/** The volume whose job leads to the snapshots for this one. A member of Patroni without a job uses that of another. */
export function backedUpVolume(tx: ReadTransaction, { mode }: RestoreRequest, volume: string): string {
  const fellows = mode === RestoreMode.REPLACE ? interchangeableVolumes(tx, volume) : [];
  if (fellows.length === 0) return volume;
  const jobs = backupJobs(tx);
  return [volume, ...fellows].find((candidate) => jobFor(jobs, candidate) !== undefined) ?? volume;
}

/** Where the snapshot of a volume in a restore is. */
export function sourceInRestore(tx: ReadTransaction, request: RestoreRequest, restored: RestoredVolume): Source {
  return sourceOf(tx, backedUpVolume(tx, request, placeOf(restored).volume), request.repository);
}

/** The task that fills the incoming volume. It throws if the snapshot does not fit the volume's database. */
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

/** The service that would get the volume's files on this node. */
export function targetOf(tx: ReadTransaction, volume: string, job: Service | undefined, nodeId: string): RestoreTarget {
  const server = serverOf(tx, volume, stackOf(job?.spec));
  const fingerprint = server && fingerprintOf(server, server.service.spec?.task, tx.get('node', nodeId));
  return { hasServer: server !== undefined, isDatabase: server?.program !== undefined, fingerprint: fingerprint ?? '' };
}

/** The service whose program a job of the volume starts. Undefined if they only write files, or cannot run. */
export function startedServer(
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

/** The server of a volume in a restore, and whether its job may run commands there. A copy of settings has none. */
export function serverAccessFor(
  tx: ReadTransaction,
  request: RestoreRequest,
  restored: RestoredVolume,
  judge: JudgeEntry,
): ServerAccess {
  if (restored.neededBy !== '') return {};
  const { volume } = placeOf(restored);
  const { settings, job } = sourceInRestore(tx, request, restored);
  // People still ask by the first name for a volume that a file has renamed.
  return serverAccessOf(tx, request.mode === RestoreMode.REPLACE ? volume : (settings?.volume ?? volume), job, judge);
}

function backupJobs(tx: ReadTransaction): readonly Service[] {
  return tx.find('service', by.all()).filter((service) => backedUpBy(service) !== undefined);
}
