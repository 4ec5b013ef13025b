// Turns the end of a restore or a test into the stored result for each volume's backup.
import {
  BackupTestResult_Kind,
  BackupTestResultSchema,
  create,
  hasFailed,
  msFromTimestamp,
  nameOf,
  Restore_State,
  RestoredVolume_Start,
  RestoreMethod,
  RestoreMode,
  taskReason,
  textMask,
  timestampFromMs,
  type BackupSnapshot,
  type BackupTestResult,
  type BackupTests,
  type Restore,
  type RestoredVolume,
  type RestoreRequest,
  type Service,
} from '../../../api/index.js';
import { errorText, oneLine, type Random } from '../../../base/index.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { fellowVolumes } from '../../data/model/fellow-volumes.js';
import { mountsOfVolume, nodeTrouble } from '../../data/model/index.js';
import { BACKUP_FAILURES, backupFailureOf, lastFailure, putTests, testsOf } from '../model/index.js';

const { NONE, FILES, DUMP } = BackupTestResult_Kind;

const ERROR_LENGTH_MAX = 1_000;

/** The failures that are about the node, and say nothing about the backup. */
const INCONCLUSIVE: readonly unknown[] = [BACKUP_FAILURES.noRoom, BACKUP_FAILURES.stockNode];

/** Whether the request takes the volume's latest backup from its usual repository, as a restore after a loss would. */
export function takesOwnBackup({ snapshot, from, repository }: RestoreRequest): boolean {
  return (snapshot ?? 'latest') === 'latest' && from === undefined && repository === undefined;
}

/** Records what a restore that has just ended has shown about the backups of its volumes. */
export function recordResults(tx: WriteTransaction, random: Random, restore: Restore): void {
  const { request } = restore;
  if (request === undefined || !takesOwnBackup(request) || request.skipsStart) return;
  for (const restored of restore.volumes.filter(({ snapshot }) => snapshot !== undefined)) {
    const volume = restored.place?.volume ?? '';
    // If the snapshot was that of another member of the replicated group, it says nothing about this volume's backups.
    if (fellowVolumes(tx, volume).includes(restored.snapshot?.volume ?? '')) continue;
    const before = testsOf(tx, volume);
    const outcome = outcomeOf(tx, restore, restored);
    let tests = typeof outcome === 'string' ? before : withResult(before, outcome, kindOf(restored.alternative));
    // A volume that was only included in another volume's test counts as tested, unless its backup has a second
    // snapshot (files or dump) that is still untested.
    const isCovered = typeof outcome !== 'string' && restored.alternative === undefined;
    if (request.isAutomatic && (isCovered || request.volumes.includes(tests.volume))) {
      const postponed = typeof outcome === 'string' ? outcome : '';
      const remaining =
        postponed === '' && request.method === RestoreMethod.UNSPECIFIED ? kindOf(restored.alternative) : NONE;
      tests =
        remaining === NONE ? afterAttempt(tests, msFromTimestamp(restore.endedAt), postponed) : { ...tests, remaining };
    }
    if (tests !== before) putTests(tx, random, tests);
  }
}

/** Records a failed test after all, for the restored volumes of a service that keeps failing after the switch. */
export function recordFailingService(tx: WriteTransaction, random: Random, restore: Restore, service: Service): void {
  const { request, endedAt } = restore;
  if (request === undefined || !takesOwnBackup(request)) return;
  const error = `service ${nameOf(service)} kept failing after a restore`;
  for (const { place: { volume = '' } = {}, snapshot } of restore.volumes) {
    if (snapshot === undefined || mountsOfVolume(service, volume).length === 0) continue;
    const result = create(BackupTestResultSchema, { kind: kindOf(snapshot), snapshotId: snapshot.id, endedAt, error });
    putTests(tx, random, withResult(testsOf(tx, volume), result, NONE));
  }
}

/** The record after a test for which no plan could be made. */
export function withRefusal(
  tests: BackupTests,
  kind: BackupTestResult_Kind,
  cause: unknown,
  nowMs: number,
): BackupTests {
  const error = textMask([])(oneLine(errorText(cause))).slice(0, ERROR_LENGTH_MAX);
  return withResult(tests, create(BackupTestResultSchema, { kind, error, endedAt: timestampFromMs(nowMs) }), NONE);
}

/** The record after an automatic test has ended or was postponed. */
export function afterAttempt(tests: BackupTests, nowMs: number, postponed = ''): BackupTests {
  const setbacks = postponed === '' && lastFailure(tests) === undefined ? 0 : tests.setbacks + 1;
  return { ...tests, attemptedAt: timestampFromMs(nowMs), postponed, setbacks, remaining: NONE, isRequested: false };
}

/**
 * The record with a new result. A failure replaces the earlier result of the same kind (files or dump). A success
 * replaces all earlier results, except that of the backup's other snapshot.
 * @param other the kind of that other snapshot, or NONE.
 */
function withResult(tests: BackupTests, result: BackupTestResult, other: BackupTestResult_Kind): BackupTests {
  if (result.error !== '')
    return { ...tests, results: [...tests.results.filter(({ kind }) => kind !== result.kind), result] };
  const kept = tests.results.filter(({ kind }) => kind === other && kind !== NONE);
  return { ...tests, results: [...kept, result], restoredAt: result.endedAt };
}

/** The result for one volume, or why there is none. */
function outcomeOf(tx: ReadTransaction, restore: Restore, restored: RestoredVolume): BackupTestResult | string {
  const { state, endedAt, errorLines, request } = restore;
  const result = create(BackupTestResultSchema, {
    kind: kindOf(restored.snapshot),
    snapshotId: restored.snapshot?.id ?? '',
    endedAt,
  });
  const starter = restore.volumes.find(({ place }) => place?.volume === restored.startedWith);
  const isTest = request?.mode === RestoreMode.TEST;
  const isFilesOnly = isTest && result.kind === FILES && starter?.start !== RestoredVolume_Start.PASSED;
  if (state === Restore_State.DONE) return { ...result, isFilesOnly };
  if (restore.isCancelled) return restore.cancelReason || 'it was cancelled';
  const trouble = nodeTrouble(tx.get('node', restored.place?.nodeId ?? ''));
  if (trouble !== undefined) return `node ${restored.nodeName} was ${trouble}`;
  const jobId = restored.jobId || starter?.jobId;
  const task = jobId ? tx.find('task', by.service(jobId)).find(hasFailed) : undefined;
  const known = backupFailureOf(task);
  if (task === undefined || !(isTest || known === BACKUP_FAILURES.notStarted))
    return 'its job could not start, or was stopped';
  const error = known?.why ?? (textMask([task.spec], task.spec)(oneLine(taskReason(task))) || 'its task has failed');
  return INCONCLUSIVE.includes(known) ? error : { ...result, error, errorLines };
}

function kindOf(snapshot: BackupSnapshot | undefined): BackupTestResult_Kind {
  if (snapshot === undefined) return NONE;
  return snapshot.kind === 'files' ? FILES : DUMP;
}
