// The trial start: before a switch, or in a test, a scratch server runs on the filled volumes.
import {
  containerOfSpec,
  create,
  Mount_Type,
  MountSchema,
  noteNotice,
  RestoredVolume_Start,
  RestoreMode,
  warningNotice,
  type Notice,
  type Restore,
  type RestoredVolume,
  type RestoreRequest,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { serviceAsWriter } from '../../data/model/index.js';
import { BACKUP_FAILURES, backupFailureOf } from '../model/backup-failures.js';
import { isReplicaSetMember, runsPatroni, type DatabaseServer } from '../model/database-server.js';
import type { JudgeEntry } from '../model/job-author.js';
import { pipeIn, scratchIn } from '../model/pipe.js';
import { resticTask, type ServerAccess } from '../model/restic-task.js';
import { fingerprintOf } from '../model/restore-method.js';
import { otherVolumes } from '../model/service-volumes.js';
import { incomingOf, placeOf, settingsFor, withNotice } from './restore-records.js';
import { serverAccessFor, sourceInRestore } from './restore-sources.js';

/**
 * Plans one trial start for each service on its restored volumes. A test starts any service. A real restore starts only
 * known databases: another program may fail just because it has no network, so its failure would prove nothing.
 */
export function planStarts(
  tx: ReadTransaction,
  request: RestoreRequest,
  volumes: readonly RestoredVolume[],
  judge: JudgeEntry,
): RestoredVolume[] {
  const isTest = request.mode === RestoreMode.TEST;
  if (request.skipsStart || !(isTest || request.mode === RestoreMode.REPLACE)) return [...volumes];
  const candidates = volumes
    .filter(({ snapshot, loadedWith }) => snapshot !== undefined && loadedWith === '')
    .map((restored) => ({ restored, ...serverAccessFor(tx, request, restored, judge) }))
    .sort((a, b) => Number(isQueried(b.restored, b.server)) - Number(isQueried(a.restored, a.server)));
  // For each volume: `first` is the volume whose job starts their common service, and `obstacle` is why it cannot.
  const plans = new Map<string, { readonly first: string; readonly obstacle: string | undefined }>();
  for (const { restored, ...access } of candidates) {
    const { volume } = placeOf(restored);
    const { server } = access;
    const isDatabase = server !== undefined && isQueried(restored, server) && !isReplicaSetMember(server);
    if (plans.has(volume) || !(isTest || isDatabase)) continue;
    // The members of Patroni all get the same snapshot, so only the first of them is started.
    const firstWithSnapshot = candidates.find((other) => other.restored.snapshot?.id === restored.snapshot?.id);
    if (firstWithSnapshot?.restored !== restored) continue;
    const plan = { first: volume, obstacle: startObstacle(tx, restored, access) };
    plans.set(volume, plan);
    for (const other of server === undefined ? [] : otherVolumes(server)) if (!plans.has(other)) plans.set(other, plan);
  }
  return volumes.map((restored) => {
    const { first = '', obstacle } = plans.get(placeOf(restored).volume) ?? {};
    if (obstacle === undefined) return { ...restored, startedWith: first };
    return isTest ? withNotice(restored, onlyFiles(obstacle)) : restored;
  });
}

/** Whether the trial start of the service is this volume's job, and has not begun yet. */
export function awaitsStart(restored: RestoredVolume): boolean {
  return restored.startedWith === placeOf(restored).volume && restored.start === RestoredVolume_Start.NOT_BEGUN;
}

/** Whether the volume's current job is a trial start. */
export function isStarting({ start }: RestoredVolume): boolean {
  return start === RestoredVolume_Start.RUNNING;
}

/** The task of the job that makes the volume's trial start. */
export function startTask(
  tx: ReadTransaction,
  request: RestoreRequest,
  restored: RestoredVolume,
  judge: JudgeEntry,
  restore: Restore,
): TaskSpec {
  const { incoming, nodeId } = placeOf(restored);
  const { server, refusal: refused } = serverAccessFor(tx, request, restored, judge);
  if (server === undefined || refused !== undefined) throw refusal(refused ?? 'its service was removed meanwhile');
  const filled = restore.volumes.filter((other) => other.snapshot !== undefined && placeOf(other).nodeId === nodeId);
  return resticTask(
    { task: sourceInRestore(tx, request, restored).repository },
    {
      kind: 'start',
      isAutomatic: request.isAutomatic,
      mount: create(MountSchema, { type: Mount_Type.VOLUME, source: incoming }),
      server: { ...server, copies: incomingOf(settingsFor(restore, restored)), restored: incomingOf(filled) },
      isQueried: isQueried(restored, server),
    },
  );
}

/** The volumes with restored files that the scratch server of a trial start has mounted writable. */
export function writtenByStart({ volumes }: Restore, start: Task): readonly RestoredVolume[] {
  const mounts = containerOfSpec(scratchIn(start.spec))?.mounts ?? [];
  const written = mounts.filter(({ readonly }) => !readonly).map(({ source }) => source);
  return volumes.filter(
    (restored) => restored.snapshot?.kind === 'files' && written.includes(placeOf(restored).incoming),
  );
}

/**
 * If the restore may continue after this failed trial start, returns a note for the user. Undefined if it must fail.
 */
export function toleratedFailure(restored: RestoredVolume, task: Task, lines: readonly string[]): Notice | undefined {
  const { notStarted } = BACKUP_FAILURES;
  if (!isStarting(restored) || backupFailureOf(task) !== notStarted) return undefined;
  const pipe = pipeIn(task.spec);
  const output = lines.join('; ').replace(`${notStarted.why}: `, '');
  if (pipe?.script === '') return onlyFiles(`service ${pipe.serviceName} does not start alone on them: ${output}`);
  // If the volume's node is lost, the restore continues: there is no working database to protect, and the scratch
  // server may only have lacked its network.
  return restored.isHomeLost
    ? warningNotice(`the database did not start on these files before the switch: ${output}`)
    : undefined;
}

function onlyFiles(reason: string): Notice {
  return noteNotice(`only the files were verified, because ${reason}`);
}

/**
 * Whether the trial start is checked by the database's built-in script. That needs the database's client in the
 * container, which a dump in the backup proves. Without a dump, the service must be recognised as that database. For
 * Redis that is not enough, because a missing dump means that its client could not connect.
 */
function isQueried({ snapshot, alternative }: RestoredVolume, server: DatabaseServer | undefined): boolean {
  if (server?.program === undefined) return false;
  const { kind, database } = server.program;
  if ([snapshot?.kind, alternative?.kind].includes(kind) || runsPatroni(server)) return true;
  return kind !== 'redis' && serviceAsWriter(server.service).program.serves === database;
}

/** Why the service cannot be tried on these files. Undefined if it can. */
function startObstacle(tx: ReadTransaction, restored: RestoredVolume, access: ServerAccess): string | undefined {
  const { server } = access;
  const node = tx.get('node', placeOf(restored).nodeId);
  if (server === undefined) return 'no service writes to the volume';
  if (access.refusal !== undefined) return BACKUP_FAILURES.notAllowed.why;
  if (!isQueried(restored, server)) return undefined;
  const fitting = ['', fingerprintOf(server, server.service.spec?.task, node)];
  return fitting.includes(restored.snapshot?.fingerprint ?? '')
    ? undefined
    : 'the service has changed since the backup';
}
