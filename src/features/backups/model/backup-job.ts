import { containerOfSpec, Mount_Type, stackOf, type Mount, type Service, type TaskSpec } from '../../../api/index.js';
import { CRON_LABEL, CRON_OF_LABEL, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { seriesIn } from './job-settings.js';
import { BACKUP_OF_LABEL } from './labels.js';
import type { Series } from './series.js';

/**
 * The volume that a cron job backs up; undefined for other services. The job has to mount it, so that no user can speak
 * for a volume of another stack.
 */
export function backedUpBy({ spec }: Pick<Service, 'spec'>): string | undefined {
  const labels = spec?.annotations?.labels ?? {};
  const { [BACKUP_OF_LABEL]: volume, [CRON_LABEL]: schedule } = labels;
  if (volume === undefined || schedule === undefined) return undefined;
  // The role deploy may write these without a stack, and they would pass for an admin's.
  if (labels[ONE_OFF_OF_LABEL] !== undefined || labels[CRON_OF_LABEL] !== undefined) return undefined;
  return volumeMountsOf(spec?.task).some(({ source }) => source === volume) ? volume : undefined;
}

/** The series of a backup job, unless its variables name another stack. Only admins create jobs outside a stack. */
export function ownSeries(job: Pick<Service, 'spec'>): Series | undefined {
  const series = backedUpBy(job) === undefined ? undefined : seriesIn(containerOfSpec(job.spec?.task)?.env ?? []);
  return [undefined, series?.host].includes(stackOf(job.spec)) ? series : undefined;
}

/** The mounts of volumes, whatever their driver. */
export function volumeMountsOf(spec: TaskSpec | undefined): readonly Mount[] {
  if (spec?.runtime.case !== 'container') return [];
  return spec.runtime.value.mounts.filter(({ type }) => type === Mount_Type.VOLUME);
}
