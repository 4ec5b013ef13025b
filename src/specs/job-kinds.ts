import { stackOf, type Annotations, type Service } from '../api/index.js';
import { by, type ReadTransaction } from '../store/index.js';
import { CRON_LABEL, CRON_OF_LABEL, DEFAULT_BACKUP_LABEL, ONE_OFF_OF_LABEL } from './labels.js';

/** With its suffix, the name must fit into the 63 characters of a service's name. */
const STEM_LENGTH_MAX = 50;

/** How the names of a service's one-off commands begin. Up to eight characters follow. */
export function oneOffPrefix(service: string): string {
  return `${service.slice(0, STEM_LENGTH_MAX)}-run-`;
}

/**
 * The name of the service for which this job runs a one-off command, if it does. Such a job has no stack label, so
 * deployments and revisions do not count it.
 */
export function oneOffOf(annotations: Annotations | undefined): string | undefined {
  const service = annotations?.labels[ONE_OFF_OF_LABEL];
  if (service === undefined || stackOf({ annotations }) !== undefined) return undefined;
  return annotations?.name.startsWith(oneOffPrefix(service)) === true ? service : undefined;
}

/** Whether a user has declared the service. Runs of cron jobs, one-off commands and default backups are derived. */
export function isDeclared({ spec }: Pick<Service, 'spec'>): boolean {
  return (
    (spec?.annotations?.labels[CRON_OF_LABEL] ?? oneOffOf(spec?.annotations)) === undefined &&
    !isDefaultBackup({ spec })
  );
}

/** Whether the service is a backup job that the leader has made by itself, or a run of one. */
export function isDefaultBackup({ spec }: Pick<Service, 'spec'>): boolean {
  return spec?.annotations?.labels[DEFAULT_BACKUP_LABEL] !== undefined;
}

/** The name of the cron job that this service is a run of, if any. */
export function runOf({ spec }: Service): string | undefined {
  return spec?.annotations?.labels[CRON_OF_LABEL];
}

export function isCronJob({ spec }: Service): boolean {
  return spec?.annotations?.labels[CRON_LABEL] !== undefined;
}

/** The existing runs of a cron job. */
export function runsOf(tx: ReadTransaction, name: string): readonly Service[] {
  return tx.find('service', by.namePrefix(`${name}-`)).filter((service) => runOf(service) === name);
}
