import {
  containerOfSpec,
  create,
  Mount_Type,
  MountSchema,
  RestoredVolume_Start,
  RestoreMode,
  type Restore,
  type RestoredVolume,
  type RestoreRequest,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { hasAbility, SINCE_0_13 } from '../../../specs/abilities.js';
import type { ReadTransaction } from '../../../store/index.js';
import { serviceAsWriter } from '../../data/model/index.js';
import { BACKUP_FAILURES, backupFailureOf } from '../model/backup-failures.js';
import { isReplicaSetMember, runsPatroni, type DatabaseServer } from '../model/database-server.js';
import type { JudgeEntry } from '../model/job-author.js';
import { pipeIn, scratchIn } from '../model/pipe.js';
import { resticTask, type Entry } from '../model/restic-task.js';
import { fingerprintOf } from '../model/restore-method.js';
import { otherVolumes } from '../model/service-volumes.js';
import { incomingOf, placeOf, settingsFor } from './restore-records.js';
import { entryFor, sourceInRestore } from './restore-sources.js';

/**
 * Plans one trial start for each service on its restored volumes. Before a switch, only databases are started: another
 * program may fail only for lack of its network, so its start could not decide anything.
 */
export function planStarts(
  tx: ReadTransaction,
  request: RestoreRequest,
  volumes: readonly RestoredVolume[],
  judge: JudgeEntry,
): RestoredVolume[] {
  const isTest = request.mode === RestoreMode.TEST;
  if (request.skipsStart || !(isTest || request.mode === RestoreMode.REPLACE)) return [...volumes];
  const entries = volumes
    .filter(({ snapshot, loadedWith }) => snapshot !== undefined && loadedWith === '')
    .map((one) => ({ one, ...entryFor(tx, request, one, judge) }))
    .sort((a, b) => Number(isQueried(b.one, b.server)) - Number(isQueried(a.one, a.server)));
  const plans = new Map<string, { readonly first: string; readonly obstacle: string | undefined }>();
  for (const { one, ...entry } of entries) {
    const [{ volume }, { server }] = [placeOf(one), entry];
    const isSafe = server !== undefined && isQueried(one, server) && !isReplicaSetMember(server);
    if (plans.has(volume) || !(isTest || isSafe)) continue;
    // The members of Patroni get the same snapshot.
    if (entries.find((other) => other.one.snapshot?.id === one.snapshot?.id)?.one !== one) continue;
    const plan = { first: volume, obstacle: startObstacle(tx, one, entry) };
    plans.set(volume, plan);
    for (const other of server === undefined ? [] : otherVolumes(server)) if (!plans.has(other)) plans.set(other, plan);
  }
  return volumes.map((one) => {
    const { first = '', obstacle } = plans.get(placeOf(one).volume) ?? {};
    if (obstacle === undefined) return { ...one, startedWith: first };
    return isTest ? { ...one, notes: [...one.notes, onlyFiles(obstacle)] } : one;
  });
}

/** Whether the volume's next job starts its service. */
export function awaitsStart(one: RestoredVolume): boolean {
  return one.startedWith === placeOf(one).volume && one.start === RestoredVolume_Start.NOT_BEGUN;
}

export function isStarting({ start }: RestoredVolume): boolean {
  return start === RestoredVolume_Start.RUNNING;
}

export function startTask(
  tx: ReadTransaction,
  request: RestoreRequest,
  one: RestoredVolume,
  judge: JudgeEntry,
  restore: Restore,
): TaskSpec {
  const { incoming, nodeId } = placeOf(one);
  const { server, refusal: refused } = entryFor(tx, request, one, judge);
  if (server === undefined || refused !== undefined) throw refusal(refused ?? 'its service was removed meanwhile');
  const filled = restore.volumes.filter((other) => other.snapshot !== undefined && placeOf(other).nodeId === nodeId);
  return resticTask(
    { task: sourceInRestore(tx, request, one).repository },
    {
      kind: 'start',
      isAutomatic: request.isAutomatic,
      mount: create(MountSchema, { type: Mount_Type.VOLUME, source: incoming }),
      server: { ...server, copies: incomingOf(settingsFor(restore, one)), restored: incomingOf(filled) },
      isQueried: isQueried(one, server),
    },
  );
}

/** The volumes with restored files to which the server of a trial start could write. */
export function writtenByStart({ volumes }: Restore, start: Task): readonly RestoredVolume[] {
  const mounts = containerOfSpec(scratchIn(start.spec))?.mounts ?? [];
  const written = mounts.filter(({ readonly }) => !readonly).map(({ source }) => source);
  return volumes.filter((one) => one.snapshot?.kind === 'files' && written.includes(placeOf(one).incoming));
}

/** The note for a failed job after which the restore continues. Undefined if it has to fail. */
export function toleratedFailure(one: RestoredVolume, task: Task, lines: readonly string[]): string | undefined {
  const { notStarted } = BACKUP_FAILURES;
  if (!isStarting(one) || backupFailureOf(task) !== notStarted) return undefined;
  const [order, said] = [pipeIn(task.spec), lines.join('; ').replace(`${notStarted.why}: `, '')];
  if (order?.script === '') return onlyFiles(`service ${order.serviceName} does not start alone on them: ${said}`);
  // There is no working database to protect, and this one may only have lacked its network.
  return one.isHomeLost ? `warning: the database did not start on these files before the switch: ${said}` : undefined;
}

function onlyFiles(reason: string): string {
  return `note: only the files were verified, because ${reason}`;
}

/** A dump proves that the container has the database and its client. Redis lacks one if its client cannot reach it. */
function isQueried({ snapshot, alternative }: RestoredVolume, server: DatabaseServer | undefined): boolean {
  if (server?.program === undefined) return false;
  const { kind, database } = server.program;
  if ([snapshot?.kind, alternative?.kind].includes(kind) || runsPatroni(server)) return true;
  return kind !== 'redis' && serviceAsWriter(server.service).program.serves === database;
}

function startObstacle(tx: ReadTransaction, one: RestoredVolume, entry: Entry): string | undefined {
  const [{ server }, node] = [entry, tx.get('node', placeOf(one).nodeId)];
  if (server === undefined) return 'no service writes to the volume';
  if (entry.refusal !== undefined) return BACKUP_FAILURES.notAllowed.why;
  if (!isQueried(one, server)) {
    return node && hasAbility(node, SINCE_0_13) ? undefined : `node ${one.nodeName} runs an older swarmd`;
  }
  const fitting = ['', fingerprintOf(server, server.service.spec?.task, node)];
  return fitting.includes(one.snapshot?.fingerprint ?? '') ? undefined : 'the service has changed since the backup';
}
