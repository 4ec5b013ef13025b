import type { CronHooks } from '../../jobs/manager/cron-hooks.js';
import { recordBackup, removeBackupRecord } from '../model/backup-records.js';
import { declaredPart, taskOfRun } from '../model/backup-run.js';
import type { JudgeEntry } from '../model/job-author.js';
import { runPrunes } from '../model/pruning.js';

/**
 * The functions that the cron scheduler calls for backup jobs.
 * @param judgeEntry checks the rights of a job's author. Without it, jobs written by users with the role `deploy` may
 * run no command in another container.
 */
export function backupHooks(judgeEntry: JudgeEntry | undefined): CronHooks {
  return {
    taskOfRun: (tx, job, nowMs) => taskOfRun(tx, job, judgeEntry, runPrunes(tx, job, nowMs)),
    declaredPart,
    recordRuns: recordBackup,
    forgetJob: removeBackupRecord,
  };
}
