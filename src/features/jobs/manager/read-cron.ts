import type { Service, Task } from '../../../api/index.js';
import { isCronJob, runOf } from '../../../specs/job-kinds.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import { isHeld } from '../../automation/model/index.js';
import type { ControlAccess } from '../../automation/manager/ask-by-label.js';
import type { CronSurroundings } from './cron-next.js';

/** The runs of those services that are cron jobs. */
export async function readRuns(
  { control, call }: ControlAccess,
  services: readonly Service[],
): Promise<readonly Service[]> {
  const jobs = new Set(services.filter(isCronJob).map(({ spec }) => spec?.annotations?.name));
  if (jobs.size === 0) return [];
  const { services: runs } = await control.listServices({ filters: { labels: { [CRON_OF_LABEL]: '' } } }, call);
  return runs.filter((run) => jobs.has(runOf(run)));
}

export async function surroundingsOf(access: ControlAccess, services: readonly Service[]): Promise<CronSurroundings> {
  if (!services.some(isCronJob)) return { runs: [], tasks: [], isHeld: false };
  const [runs, { clusters }] = await Promise.all([
    readRuns(access, services),
    access.control.listClusters({}, access.call),
  ]);
  return { runs, tasks: await tasksOf(access, runs), isHeld: isHeld(clusters[0]) };
}

/** The tasks of services, and of the runs of those that are cron jobs. */
export async function tasksWithRuns(access: ControlAccess, services: readonly Service[]): Promise<readonly Task[]> {
  return tasksOf(access, [...services, ...(await readRuns(access, services))]);
}

async function tasksOf({ control, call }: ControlAccess, services: readonly Service[]): Promise<readonly Task[]> {
  if (services.length === 0) return [];
  return (await control.listTasks({ filters: { serviceIds: services.map(({ id }) => id) } }, call)).tasks;
}
