import type { BackupTestStatus } from '../../../api/index.js';

/** The state of the backups of one volume, as listings and findings show it. */
export interface LastBackup {
  /** The name of the backup job. */
  readonly job: string;
  /** When the last backup that succeeded has ended; undefined if none has. */
  readonly succeededMs: number | undefined;
  /** When that one has begun. It has all writes before this time. */
  readonly startedMs?: number | undefined;
  /** Whether the last run that has ended has failed, or was stopped. */
  readonly hasFailed: boolean;
  /** The result of the backup's restore test, if there was one. */
  readonly test: BackupTestStatus | undefined;
}

/** Looks up the last backup of a volume. Returns undefined if no job backs the volume up. */
export type LastBackupLookup = (volume: string) => LastBackup | undefined;
