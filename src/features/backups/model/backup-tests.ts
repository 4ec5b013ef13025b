// The stored results of restore tests, one record for each volume.
import {
  BackupTestsSchema,
  BackupTestStatusSchema,
  create,
  withCaseKept,
  type BackupTestResult,
  type BackupTests,
  type BackupTestStatus,
  type Service,
} from '../../../api/index.js';
import { resourceKind, type ReadTransaction } from '../../../store/index.js';
import { settingsOf } from './job-settings.js';

export const TESTS_KIND = { name: 'com.swarmkit.backup.tests', description: 'The results of restore tests' };

/** The value of a volume's label `com.swarmkit.backup.test` that turns automatic restore tests off. */
export const TESTS_OFF = 'off';

const nameFor = (volume: string): string => `${TESTS_KIND.name}/${withCaseKept(volume)}`;

const TESTS = resourceKind(TESTS_KIND, BackupTestsSchema, ({ volume }) => volume, nameFor);

export const { all: allTests, put: putTests, remove: removeTests } = TESTS;

/** The volume's record, or an empty one. */
export function testsOf(tx: ReadTransaction, volume: string): BackupTests {
  return TESTS.get(tx, volume) ?? create(BackupTestsSchema, { volume });
}

/** The latest result of a test that has failed, if the record has one. */
export function lastFailure({ results }: BackupTests): BackupTestResult | undefined {
  return results.findLast(({ error }) => error !== '');
}

/** What listings show about the tests of a job's volume. Undefined if the job runs a program of the user's own. */
export function testStatusOf(tx: ReadTransaction, job: Service): BackupTestStatus | undefined {
  const settings = settingsOf(job);
  if (settings === undefined) return undefined;
  const tests = testsOf(tx, settings.volume);
  const { restoredAt, postponed, isRequested } = tests;
  const hasFailed = lastFailure(tests) !== undefined;
  const isOff = settings.test === TESTS_OFF;
  return create(BackupTestStatusSchema, { restoredAt, postponed, isRequested, hasFailed, isOff });
}

/** How the last test of this snapshot has ended; empty if that is not recorded. */
export function verdictOn(snapshotId: string, tests: readonly BackupTests[]): 'passed' | 'failed' | '' {
  const result = tests.flatMap(({ results }) => results).find((candidate) => candidate.snapshotId === snapshotId);
  if (result === undefined) return '';
  return result.error === '' ? 'passed' : 'failed';
}

/** Whether the last test of this snapshot has only verified the files, without a successful trial start. */
export function hasOnlyFilesTested(snapshotId: string, tests: readonly BackupTests[]): boolean {
  return tests.some(({ results }) =>
    results.some((candidate) => candidate.snapshotId === snapshotId && candidate.isFilesOnly),
  );
}
