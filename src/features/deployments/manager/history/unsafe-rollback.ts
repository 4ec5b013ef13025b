// When an automatic rollback would start the old version on data that it may not understand.
import {
  createdMs,
  hasFailed,
  imageOfSpec,
  isComplete,
  isJob,
  minuteText,
  nameOf,
  stackOf,
  statusMs,
  TaskState,
  taskState,
  type DataLoss,
  type DeployedService,
  type Deployment,
  type Service,
  type Task,
} from '../../../../api/index.js';
import { unnamedLosses } from '../../../../specs/losses.js';
import { isLive } from '../../../../specs/replicas.js';
import { isOfCurrentVersion, sameProgram } from '../../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { lastBackups } from '../../../backups/model/backup-records.js';
import {
  byLastUse,
  dataOfTask,
  localVolumesOf,
  mountsOfVolume,
  servedFiles,
  sharesData,
  type ChangeQuestion,
} from '../../../data/model/index.js';
import { isDoubtful } from '../../../proxy/model/evidence.js';
import {
  deploymentsOf,
  revisionsOf,
  servicesIn,
  servicesOfStack,
  taskDigest,
  type StackRevision,
} from '../../../stacks/model/index.js';
import { storedUpstreamOf } from '../../../start-order/model/stored-upstream.js';
import type { RollbackChanges } from './stack-revision.js';

/** A rollback that the swarm considers for a failed deployment. */
export interface IntendedRollback {
  readonly tx: ReadTransaction;
  readonly failed: Deployment;
  readonly target: StackRevision;
  readonly restored: readonly Restored[];
}

/** By volume: whether its files have changed. A volume is missing if its node could not tell. */
type ChangedFiles = ReadonlyMap<string, boolean>;

/** What only the nodes know about a rollback. */
export interface NodeAnswers {
  readonly changed: ChangedFiles;
  /** Such as a setting that a service has changed since, and that the rollback would replace. */
  readonly losses: readonly DataLoss[];
}

/** A service whose program the rollback changes. */
interface Restored {
  readonly earlier: Service;
  readonly now: Service;
  readonly tasks: readonly Task[];
  readonly entry: DeployedService | undefined;
}

export function intend(
  tx: ReadTransaction,
  failed: Deployment,
  target: StackRevision,
  { changed, displaced = [] }: RollbackChanges,
): IntendedRollback {
  const restored = [...changed, ...displaced]
    .filter(({ earlier, now }) => !sameProgram(earlier.spec?.task, now.spec?.task))
    .map(({ earlier, now }) => ({
      earlier,
      now,
      tasks: tx.find('task', by.service(now.id)),
      entry: entryIn(failed, now),
    }));
  return { tx, failed, target, restored };
}

/** What nodes must be asked before {@link whyUnsafe} can allow the rollback. */
export function questionsAbout(rollback: IntendedRollback): readonly ChangeQuestion[] {
  return rollback.restored.flatMap((restored) => volumesOfNewImage(rollback, restored));
}

/** Why the old version must not come back by itself; undefined if it may. */
export function whyUnsafe(rollback: IntendedRollback, { changed, losses }: NodeAnswers): string | undefined {
  const { tx, failed } = rollback;
  const [loss] = unnamedLosses(losses, []);
  if (loss !== undefined) return `only a user can accept a loss: ${loss.text}`;
  for (const restored of rollback.restored) {
    const why =
      whyMeant(failed, restored) ??
      whyUnfitForSchema(rollback, restored) ??
      whyUnfitForFiles(rollback, restored, changed);
    if (why !== undefined) return [why, ...backupNotes(tx, failed.stack)].join('; ');
  }
  return undefined;
}

/** Whether a job that a restored service waits for has completed with a new program. A rollback does not undo that. */
export function keepsMigration(rollback: IntendedRollback): boolean {
  return rollback.restored.some(({ now }) => migrationRunsBefore(rollback, now).some(isComplete));
}

function entryIn({ services }: Deployment, { id }: Service): DeployedService | undefined {
  return services.find(({ serviceId }) => serviceId === id);
}

/** The upgrade of a database lets its new server fail on purpose, until the dump is restored. */
function whyMeant({ order }: Deployment, { earlier, now }: Restored): string | undefined {
  const [accepted] = order?.lose ?? [];
  const isDatabase = [earlier, now].some(({ spec }) => servedFiles(spec) !== undefined);
  if (accepted === undefined || !isDatabase) return undefined;
  return `the deployment has changed the database ${nameOf(now)}, and accepted the loss ${accepted}`;
}

/** The old version keeps running during a migration, which tests it on the new schema. It must have passed that test. */
function whyUnfitForSchema(rollback: IntendedRollback, { earlier, now, tasks, entry }: Restored): string | undefined {
  const [run] = migrationRunsBefore(rollback, now);
  if (run === undefined || entry?.wanted === 0) return undefined;
  const oldDigest = taskDigest(earlier.spec?.task);
  const since = `since the migration ${run.serviceAnnotations?.name}`;
  const hasCrashed = (task: Task): boolean =>
    hasFailed(task) && taskDigest(task.spec) === oldDigest && statusMs(task) >= statusMs(run);
  if (tasks.some(hasCrashed)) return `the old version of ${nameOf(now)} has crashed ${since}`;
  const { oldVersion: { requests = 0, errors = 0 } = {}, usual } = entry?.release ?? {};
  if (isDoubtful({ requests, bad: errors }, usual?.errorShare ?? 0))
    return `the old version of ${nameOf(now)} has failed ${errors} of ${requests} requests ${since}`;
  return entry?.oldDigest === oldDigest ? undefined : `the old version of ${nameOf(now)} has not run ${since}`;
}

/** The started tasks of the jobs that the service waits for, if the target revision has another program for them. */
function migrationRunsBefore({ tx, target }: IntendedRollback, service: Service): readonly Task[] {
  const jobs = storedUpstreamOf(tx, service).flatMap((upstream) =>
    upstream.service !== undefined && isJob(upstream.service) ? [upstream.service] : [],
  );
  const isNew = (job: Service): boolean =>
    !servicesIn(target).some((old) => nameOf(old) === nameOf(job) && sameProgram(old.spec?.task, job.spec?.task));
  const runs = jobs
    .filter(isNew)
    .flatMap((job) => tx.find('task', by.service(job.id)).filter((task) => isOfCurrentVersion(job, task)));
  return startedAmong(runs).toSorted((a, b) => createdMs(a) - createdMs(b));
}

function whyUnfitForFiles(rollback: IntendedRollback, restored: Restored, changed: ChangedFiles): string | undefined {
  const image = `the new image of ${nameOf(restored.now)}`;
  for (const { volume } of volumesOfNewImage(rollback, restored)) {
    if (changed.get(volume) === true) return `${image} has changed files in volume ${volume}`;
    if (!changed.has(volume)) return `${image} may have changed files in volume ${volume}: its node cannot tell`;
  }
  // Nodes are asked only about volumes.
  const served = servedFiles(restored.now.spec);
  const hasOpenedPath = served?.isVolume === false && useByNewImage(rollback, restored).tasks.length > 0;
  return hasOpenedPath ? `${image} may have changed the database in ${served.source}` : undefined;
}

/** The volumes that the new image has had to itself, so that it may have converted their files. */
function volumesOfNewImage(rollback: IntendedRollback, restored: Restored): readonly ChangeQuestion[] {
  const { tx } = rollback;
  const { now } = restored;
  const isShared = (volume: string): boolean =>
    sharesData(now.spec?.annotations) || isSharedByReplicas(restored.tasks, volume) || isUsedByOthers(tx, now, volume);
  const { tasks, sinceMs } = useByNewImage(rollback, restored);
  return [...new Set(tasks.flatMap((task) => dataOfTask(tx, task)))]
    .filter(({ volume }) => mountsOfVolume(now, volume).length > 0 && !isShared(volume))
    .map(({ volume, nodeId }) => ({ volume, nodeId, sinceMs }));
}

/** The tasks whose mounts another image than the old one may have used, and the time when the old one left them. */
function useByNewImage(rollback: IntendedRollback, restored: Restored) {
  const { earlier, now, tasks, entry } = restored;
  const image = imageOfSpec(now.spec?.task);
  if (image === imageOfSpec(earlier.spec?.task)) return { tasks: [], sinceMs: 0 };
  const skippedMs = skippedImageMs(rollback, restored);
  // The tasks of a skipped version may have left the history.
  if (skippedMs !== undefined) return { tasks, sinceMs: skippedMs };
  const ofImage = tasks.filter(({ spec }) => imageOfSpec(spec) === image);
  return { tasks: startedAmong(ofImage), sinceMs: entry?.oldStoppedMs || createdMs(now) };
}

/** When another image first took over, if that was in a deployment between the target and the failed one. */
function skippedImageMs({ tx, failed, target }: IntendedRollback, { earlier, now }: Restored): number | undefined {
  const hasOldImage = (one: Service): boolean =>
    nameOf(one) === nameOf(earlier) && imageOfSpec(one.spec?.task) === imageOfSpec(earlier.spec?.task);
  const harmless = revisionsOf(tx, failed.stack).filter((revision) => servicesIn(revision).some(hasOldImage));
  return deploymentsOf(tx, failed.stack)
    .filter(({ number, revision }) => revision > target.number && number < failed.number)
    .filter(({ revision }) => !harmless.some(({ number }) => number === revision))
    .map((deployment) => entryIn(deployment, now)?.oldStoppedMs ?? 0)
    .find((stoppedMs) => stoppedMs > 0);
}

/** Old and new tasks have then had the files at the same time. */
function isSharedByReplicas(tasks: readonly Task[], volume: string): boolean {
  const users = tasks.filter((task) => isLive(task) && localVolumesOf(task).includes(volume));
  return new Set(users.map(({ slot }) => slot)).size > 1;
}

/** Backup jobs and other short users do not count. */
function isUsedByOthers(tx: ReadTransaction, service: Service, volume: string): boolean {
  const isWriter = (task: Task): boolean =>
    task.jobIteration === undefined && isLive(task) && localVolumesOf(task).includes(volume);
  if (servedFiles(service.spec) !== undefined) return false;
  return servicesOfStack(tx, stackOf(service.spec) ?? '').some(
    ({ id }) => id !== service.id && tx.find('task', by.service(id)).some(isWriter),
  );
}

/** The tasks that may have run, without those that are held back, or were stopped before they had a container. */
function startedAmong(tasks: readonly Task[]): readonly Task[] {
  const isHeldBack = (task: Task): boolean =>
    taskState(task) === TaskState.SHUTDOWN
      ? task.status?.runtimeStatus.case !== 'container'
      : taskState(task) < TaskState.STARTING && task.desiredState !== TaskState.RUNNING;
  return byLastUse(tasks).filter((task) => !isHeldBack(task));
}

/** Going back by hand may need the backups of the stack's volumes. */
function backupNotes(tx: ReadTransaction, stack: string): readonly string[] {
  const tasks = servicesOfStack(tx, stack).flatMap(({ id }) => tx.find('task', by.service(id)));
  const volumes = new Set(tasks.flatMap((task) => dataOfTask(tx, task)).map(({ volume }) => volume));
  if (volumes.size === 0) return [];
  const lastBackupOf = lastBackups(tx);
  const times = [...volumes].flatMap((volume) => lastBackupOf(volume)?.succeededMs ?? []);
  return [times.length === 0 ? 'there is no backup' : `the last backup is from ${minuteText(Math.min(...times))}`];
}
