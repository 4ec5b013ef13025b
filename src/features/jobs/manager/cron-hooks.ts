import type { Service, TaskSpec } from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import type { ReadTransaction, WriteTransaction } from '../../../store/index.js';
import type { AutomationDeps } from '../../automation/manager/index.js';

/** How another feature takes part in cron jobs. Each hook is called for every job. */
export interface CronHooks {
  readonly taskOfRun: (tx: ReadTransaction, job: Service, nowMs: number) => TaskSpec | undefined;
  /** The task of a job or a run, without what `taskOfRun` adds. */
  readonly declaredPart: (service: Service) => TaskSpec | undefined;
  /** Called before old runs are removed. */
  readonly recordRuns: (tx: WriteTransaction, random: Random, job: Service) => void;
  readonly forgetJob: (tx: WriteTransaction, jobId: string) => void;
}

export interface CronDeps extends AutomationDeps {
  readonly hooks: CronHooks;
}
