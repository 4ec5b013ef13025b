import type { CronHooks } from '../../jobs/manager/cron-hooks.js';
import { recordBackup, removeBackupRecord } from '../model/backup-records.js';
import { declaredPart, taskOfRun } from '../model/backup-run.js';
import type { JudgeEntry } from '../model/job-author.js';
import { runPrunes } from '../model/pruning.js';

/**
 * What the cron scheduler calls for backup jobs.
 * @param judgeEntry without it, no backup job of the role deploy runs a command in another container.
 */
export function backupHooks(judgeEntry: JudgeEntry | undefined): CronHooks {
  return {
    taskOfRun: (tx, job, nowMs) => taskOfRun(tx, job, judgeEntry, runPrunes(tx, job, nowMs)),
    declaredPart,
    recordRuns: recordBackup,
    forgetJob: removeBackupRecord,
  };
}
