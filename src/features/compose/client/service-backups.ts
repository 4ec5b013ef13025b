import { isWithin } from '../../../base/index.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import { BACKUP_LABEL, BACKUP_OF_LABEL, seriesOf, serviceNameFor, TURN_SECONDS } from '../../backups/model/index.js';
import { IMAGE_VOLUME_LABEL } from '../../data/model/index.js';
import { NAME_LENGTH_MAX } from '../../jobs/manager/index.js';
import { namedServicesOf, type NamedService, type Project, type ProjectService } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';

/**
 * Adds a backup job for each `VOLUME` of an image whose path lies inside a volume with backup labels. Such a path gets
 * its own volume, but the user sees it as a folder of the labelled volume, and expects it in the backup. The new job is
 * a copy of the labelled volume's job. Both jobs then accept an empty volume, because all files may be in the other.
 */
export function withInheritedBackups(project: Project, remarks: Remarks): Project {
  const services = { ...project.services };
  for (const { name, service } of namedServicesOf(project)) {
    const mounts = (service.volumes ?? []).toSorted((a, b) => b.target.length - a.target.length);
    const ofImage = mounts.filter(({ source = '' }) => project.volumes?.[source]?.labels?.[IMAGE_VOLUME_LABEL]);
    for (const { source: key = '', target } of ofImage) {
      const above = mounts.find((one) => !ofImage.includes(one) && isWithin(target, one.target))?.source ?? '';
      const job = jobOf(project, above);
      if (job === undefined || jobOf(project, key) !== undefined) continue;
      const room = NAME_LENGTH_MAX - `${project.name}_-backup`.length;
      const jobName = serviceNameFor(key.slice(-room), 'backup');
      if (jobName in services) {
        const text = `the name ${jobName} is taken, so there is NO BACKUP of`;
        remarks.note('backup-label', `services.${name}.image`, text, {
          about: target,
          remedy: 'mount a labelled volume there',
        });
        continue;
      }
      const tolerant = { ...job, environment: { ...job.environment, BACKUP_EMPTY: 'allow' } };
      services[serviceNameFor(above, 'backup')] = tolerant;
      services[jobName] = copiedJob(tolerant, above, key, { ...project, services });
    }
  }
  return { ...project, services };
}

/**
 * Notes services whose writable volumes have different backup schedules. Only backups that run at the same time share
 * one pause of the service, and so capture its volumes in the same state.
 */
export function noteDifferentSchedules(project: Project, remarks: Remarks): void {
  for (const { name, service } of namedServicesOf(project)) {
    const written = (service.volumes ?? []).filter(({ read_only }) => read_only !== true);
    const schedules = written.flatMap(({ source = '' }) => jobOf(project, source)?.deploy?.labels?.[CRON_LABEL] ?? []);
    if (new Set(schedules).size < 2) continue;
    const text = 'they have different backup schedules, and are captured at one instant only when those coincide';
    remarks.note('backup-label', `services.${name}.volumes`, text, { remedy: `give them the same ${BACKUP_LABEL}` });
  }
}

export function hasBackedUpVolume({ service, project }: NamedService): boolean {
  return service.volumes?.some(({ source = '' }) => jobOf(project, source) !== undefined) === true;
}

function jobOf({ services }: Project, key: string): ProjectService | undefined {
  const job = services[serviceNameFor(key, 'backup')];
  return isBackupJob(job) ? job : undefined;
}

function isBackupJob(service: ProjectService | undefined): boolean {
  return service?.deploy?.labels?.[BACKUP_OF_LABEL] !== undefined && service.environment?.['BACKUP_PATH'] !== undefined;
}

/**
 * Makes the backup job for the volume `key` by copying the job of the volume `from`. The commands that dump and load a
 * database are not copied.
 */
function copiedJob(job: ProjectService, from: string, key: string, project: Project): ProjectService {
  const volume = project.volumes?.[key]?.name ?? '';
  const { path } = seriesOf(project.name, key);
  const { BACKUP_DUMP: _dump, BACKUP_LOAD: _load, ...environment } = job.environment ?? {};
  const turn = Object.values(project.services).filter(isBackupJob).length;
  return {
    ...job,
    environment: { ...environment, BACKUP_VOLUME: volume, BACKUP_PATH: path, BACKUP_TURN: `${turn * TURN_SECONDS}` },
    volumes: (job.volumes ?? []).map((one) => (one.source === from ? { ...one, source: key, target: path } : one)),
    deploy: { ...job.deploy, labels: { ...job.deploy?.labels, [BACKUP_OF_LABEL]: volume } },
  };
}
