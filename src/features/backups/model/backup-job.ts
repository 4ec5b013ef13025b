import { Mount_Type, type Mount, type Service, type TaskSpec } from '../../../api/index.js';
import { CRON_LABEL } from '../../automation/model/index.js';
import { BACKUP_OF_LABEL } from './labels.js';

/**
 * The volume that a cron job backs up; undefined for other services. The job has to mount it, so that no user can speak
 * for a volume of another stack.
 */
export function backedUpBy({ spec }: Pick<Service, 'spec'>): string | undefined {
  const { [BACKUP_OF_LABEL]: volume, [CRON_LABEL]: schedule } = spec?.annotations?.labels ?? {};
  if (volume === undefined || schedule === undefined) return undefined;
  return volumeMountsOf(spec?.task).some(({ source }) => source === volume) ? volume : undefined;
}

/** The mounts of volumes, whatever their driver. */
export function volumeMountsOf(spec: TaskSpec | undefined): readonly Mount[] {
  if (spec?.runtime.case !== 'container') return [];
  return spec.runtime.value.mounts.filter(({ type }) => type === Mount_Type.VOLUME);
}
