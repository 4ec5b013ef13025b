// The findings that say whether the swarm and its data could be restored.
import {
  BackupTestResult_Kind,
  minuteText,
  msFromTimestamp,
  VolumeContent,
  type BackupAttempts,
  type BackupTests,
  type DataRecord,
  type Finding,
} from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { usableStandby } from '../../data/model/index.js';
import { allTests, BACKUP_TEST_LABEL, lastFailure, swarmRepositorySettings, testsOf } from '../model/index.js';
import { attemptsOf, lastAttemptMs, STATE_SUBJECT } from './attempts.js';
import { isOnStockNode } from './default-jobs.js';
import { wantedBackups } from './default-rules.js';
import { checkedRepositories, prunedRepositories } from './repository-checks.js';
import { scheduledMs } from './state-plan.js';
import { candidateFor, otherWork, secondTestMs, testableJobs } from './test-rules.js';

/**
 * How long a backup or a test may be late. That is enough time to elect a leader, to wait for a repository's lock, and
 * to pull large images.
 */
const LATE_MS = 30 * 60_000;

/**
 * The findings on whether users can rely on their backups: about the swarm's own backup, the checks and prunes of
 * repositories, restore tests, and data without a backup.
 */
export function trustFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  return [
    ...stateFindings(tx, nowMs),
    ...checkFindings(tx),
    ...pruneFindings(tx),
    ...testFindings(tx),
    ...missedTestFindings(tx, nowMs),
    ...unprotectedFindings(tx, nowMs),
  ];
}

function stateFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  const settings = swarmRepositorySettings(tx);
  if (settings === undefined) return [];
  const attempts = attemptsOf(tx, STATE_SUBJECT);
  const now = remedy('try it now:', argv`swarmctl cluster backup`);
  const common = { id: 'swarm-backup', severity: 'warning', subject: '', ...now } as const;
  if (attempts.failures > 0) {
    const why = `${attempts.error}; ${lastGood(attempts)}`;
    const sinceMs = lastAttemptMs(attempts);
    return [{ ...common, code: 'swarm-backup-failed', what: 'the last backup of the swarm failed', why, sinceMs }];
  }
  const sinceMs = scheduledMs(settings, attempts);
  if (nowMs < sinceMs + LATE_MS) return [];
  const why = `it has not ended, or the leader runs stock Docker; ${lastGood(attempts)}`;
  return [{ ...common, code: 'swarm-backup-overdue', what: 'the backup of the swarm is overdue', why, sinceMs }];
}

function checkFindings(tx: ReadTransaction): readonly Finding[] {
  return checkedRepositories(tx).flatMap(({ subject, name }): Finding[] => {
    const attempts = attemptsOf(tx, subject);
    if (attempts.failures === 0) return [];
    return [
      {
        id: `repository:${subject}`,
        severity: 'warning',
        code: 'repository-check-failed',
        subject: '',
        what: `the check of ${name} failed`,
        why: `${attempts.error}; ${lastGood(attempts)}`,
        ...remedy(
          'run restic check --read-data with its restic.env, and do what that says; then:',
          argv`swarmctl cluster backup --check`,
        ),
        sinceMs: lastAttemptMs(attempts),
      },
    ];
  });
}

function pruneFindings(tx: ReadTransaction): readonly Finding[] {
  return prunedRepositories(tx).flatMap(({ subject, name }): Finding | [] => {
    const attempts = attemptsOf(tx, subject);
    if (attempts.failures === 0) return [];
    return {
      id: `repository:${subject}`,
      severity: 'warning',
      code: 'repository-prune-failed',
      subject: '',
      what: `${name} could not be pruned, so it keeps growing`,
      why: `${attempts.error}; ${lastGood(attempts)}`,
      ...remedy('run restic prune with its restic.env to see the error; the swarm tries again every day'),
      sinceMs: lastAttemptMs(attempts),
      event: `${lastAttemptMs(attempts)}`,
    };
  });
}

function testFindings(tx: ReadTransaction): readonly Finding[] {
  return allTests(tx).flatMap((tests): Finding | [] => {
    const { volume } = tests;
    const failure = lastFailure(tests);
    if (failure === undefined) return [];
    const method = failure.kind === BackupTestResult_Kind.NONE ? '' : BackupTestResult_Kind[failure.kind].toLowerCase();
    const flags = method === '' ? [] : ['--method', method];
    const sinceMs = msFromTimestamp(failure.endedAt);
    return {
      id: `backup-test:${volume}`,
      severity: 'warning',
      code: 'backup-test-failed',
      subject: volume,
      what: `a test could not restore the ${method || 'backup'} of volume ${volume}`,
      why: `${failure.error}; ${lastRestore(tests)}`,
      ...remedy('see the error:', argv`swarmctl data snapshots ${volume}`, 'after a fix, test again:', [
        ...argv`swarmctl data restore ${volume} --test`,
        ...flags,
      ]),
      sinceMs,
      event: `${sinceMs}`,
    };
  });
}

/** Reports backups that have missed two tests. Only the time counts, whatever keeps the tests from running. */
function missedTestFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  return [...testableJobs(tx)].flatMap(([volume, job]): Finding | [] => {
    const tests = testsOf(tx, volume);
    const sinceMs = secondTestMs(job, tests);
    if (nowMs < sinceMs + LATE_MS || lastFailure(tests) !== undefined) return [];
    const nodeId = candidateFor(tx, volume, job)?.nodeId;
    if (nodeId === undefined) return [];
    const off = `if you test it in another way, give the volume the label ${BACKUP_TEST_LABEL}: "off"`;
    return {
      id: `backup-test:${volume}`,
      severity: 'warning',
      code: 'backup-test-overdue',
      subject: volume,
      what: `the backup of volume ${volume} has missed two restore tests`,
      why: `${whyUntested(tx, tests, nodeId)}; ${lastRestore(tests)}`,
      ...remedy('test it now, with --to for another node:', argv`swarmctl data restore ${volume} --test`, off),
      sinceMs,
    };
  });
}

function whyUntested(tx: ReadTransaction, { postponed }: BackupTests, nodeId: string): string {
  if (isHeld(tx.find('cluster', by.all())[0])) return 'the swarm is on hold';
  if (postponed !== '') return `the last one was postponed, because ${postponed}`;
  const work = otherWork(tx, nodeId);
  return work === undefined ? 'no test has ended' : `the test waits for ${work}`;
}

function lastRestore({ restoredAt }: BackupTests): string {
  return restoredAt === undefined
    ? 'no backup of it has been restored yet'
    : `a backup of it was last restored at ${minuteText(msFromTimestamp(restoredAt))}`;
}

/**
 * Reports the databases and uploads that cannot get their default backup. These are notes, not warnings: the user may
 * back them up in another way, and a warning would change the exit code of `swarmctl cluster doctor`.
 */
function unprotectedFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  const hasRepository = swarmRepositorySettings(tx) !== undefined;
  const fix = hasRepository
    ? remedy('move the volume to a node that runs swarmd, because a node with stock Docker cannot pause or dump')
    : remedy('give the swarm a repository:', argv`swarmctl cluster backup --to restic.env --recovery-file FILE`);
  return wantedBackups(tx)
    .filter(({ record, schedule }) => schedule === undefined && (!hasRepository || isOnStockNode(tx, record)))
    .filter(({ record }) => record.database !== '' || record.content !== VolumeContent.OTHER)
    .map(({ record }) => ({
      id: `no-backup:${record.volume}`,
      severity: 'note',
      subject: record.volume,
      ...unprotected(record),
      why:
        usableStandby(record) === undefined
          ? 'no job backs up that volume, so its data would be lost with its node'
          : 'no job backs up that volume, and its standby copy repeats every deletion',
      ...fix,
      sinceMs: nowMs,
      // Only a finding with an event can be dismissed, and a new event brings it back. This one never changes, so the
      // dismissal lasts.
      event: 'ever',
    }));
}

function unprotected({ volume, database, content }: DataRecord): Pick<Finding, 'code' | 'what'> {
  return database === '' && content === VolumeContent.UPLOADS
    ? { code: 'uploads-without-backup', what: `the uploads in volume ${volume} have no backup` }
    : {
        code: 'database-without-backup',
        what: `the ${database || 'SQLite'} database in volume ${volume} has no backup`,
      };
}

function lastGood({ lastSuccess }: BackupAttempts): string {
  return lastSuccess === undefined
    ? 'none has succeeded yet'
    : `the last good one is from ${minuteText(msFromTimestamp(lastSuccess))}`;
}
