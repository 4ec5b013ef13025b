import type { Service } from '../../../api/index.js';
import { isCronJob } from '../../../specs/job-kinds.js';
import { stopText } from '../../../specs/stops.js';

/** Numbers of tasks of a service. */
export interface Counts {
  readonly desiredTasks: bigint;
  readonly runningTasks: bigint;
  readonly completedTasks: bigint;
}

/** Counts for a service without a known status. */
export const NO_COUNTS: Counts = { desiredTasks: 0n, runningTasks: 0n, completedTasks: 0n };

/** The mode of a service, spelt as in the flags. */
export function modeName(service: Service): string {
  if (isCronJob(service)) return 'cron';
  switch (service.spec?.mode.case) {
    case 'replicated':
      return 'replicated';
    case 'global':
      return 'global';
    case 'replicatedJob':
      return 'replicated-job';
    case 'globalJob':
      return 'global-job';
    default:
      return '';
  }
}

/** `2/3`: running and desired tasks. For a job, also the number of completed ones. */
export function replicasText(service: Service, counts: Counts): string {
  const running = `${counts.runningTasks}/${counts.desiredTasks}`;
  const mode = service.spec?.mode;
  const stop = stopText(service, counts.runningTasks > 0n);
  if (stop !== undefined)
    return mode?.case === 'replicated' ? `${counts.runningTasks}/${mode.value.replicas} (${stop})` : stop;
  switch (mode?.case) {
    case 'replicatedJob':
      return `${running} (${counts.completedTasks}/${mode.value.totalCompletions} completed)`;
    case 'globalJob':
      return `${running} (${counts.completedTasks} completed)`;
    default:
      return running;
  }
}
