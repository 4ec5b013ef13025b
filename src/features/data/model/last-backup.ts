import type { BackupTestStatus } from '../../../api/index.js';

export interface LastBackup {
  /** The name of the backup job. */
  readonly job: string;
  /** When the last backup that succeeded has ended; undefined if none has. */
  readonly succeededMs: number | undefined;
  /** Whether the last run that has ended has failed, or was stopped. */
  readonly hasFailed: boolean;
  readonly test: BackupTestStatus | undefined;
}

/** Looks up the last backup of a volume. Returns undefined if no job backs the volume up. */
export type BackupOf = (volume: string) => LastBackup | undefined;
