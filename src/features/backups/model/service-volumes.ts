// Finds the other volumes that a volume's service writes to. Those with a backup job are the volume's partners, and
// their backups share one pause.
import { isJob, type Mount, type Service } from '../../../api/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import {
  mountsOfVolume,
  slotOfVolume,
  sourcesWith,
  volumeInSlot,
  volumePattern,
  volumePatterns,
} from '../../data/model/index.js';
import { backedUpBy, volumeMountsOf } from './backup-job.js';
import { settingsOf } from './job-settings.js';

/** One replica of a service, identified by the service and one of the replica's volumes. */
export interface VolumeUser {
  readonly service: Service;
  /** The volume's real name, with the templates of its mount expanded. */
  readonly volume: string;
}

/** Whether the service is long-running: no job, cron job, run of a cron job or one-off command. */
export function keepsRunning(service: Service): boolean {
  return isDeclared(service) && !isJob(service) && service.spec?.annotations?.labels[CRON_LABEL] === undefined;
}

/** The name of the volume that the given replica gets for a mount, with its templates expanded. */
export function volumeOf({ source }: Mount, { service, volume }: VolumeUser): string | undefined {
  const pattern = volumePattern(source, service.id, service.spec?.annotations);
  if (slotOfVolume(pattern ?? source, volume) !== undefined) return volume;
  const slots = volumePatterns(service).map((other) => slotOfVolume(other, volume));
  return pattern && volumeInSlot(pattern, slots.find((slot) => typeof slot === 'bigint') ?? 1n);
}

/** The other named volumes that the replica can write to. */
export function otherVolumes(user: VolumeUser): readonly string[] {
  const task = user.service.spec?.task;
  const inMemory = sourcesWith(task, 'memory');
  const mounts = volumeMountsOf(task).filter(({ source, readonly }) => !readonly && !inMemory.includes(source));
  return [...new Set(mounts.flatMap((mount) => volumeOf(mount, user) || []))].filter(
    (volume) => volume !== user.volume,
  );
}

/**
 * The volume's partners: the volumes with a backup job that its services also write to, and in turn their partners. All
 * of them are backed up together.
 */
export function partnersOf(services: readonly Service[], volume: string): readonly string[] {
  const covered = new Set(services.filter((job) => settingsOf(job) !== undefined).map(backedUpBy));
  const found = new Set([volume]);
  for (const known of found) {
    for (const other of writtenWith(services, known)) if (covered.has(other)) found.add(other);
  }
  return [...found].slice(1).sort();
}

/** The other volumes that this volume's services write to, and that have no backup job. */
export function leftOutWith(services: readonly Service[], volume: string): readonly string[] {
  const covered = new Set(services.map(backedUpBy));
  return [...new Set(writtenWith(services, volume))].filter((other) => !covered.has(other)).sort();
}

/** The other volumes that this volume's services write to. */
export function writtenWith(services: readonly Service[], volume: string): readonly string[] {
  return services
    .filter((service) => keepsRunning(service) && mountsOfVolume(service, volume).length > 0)
    .flatMap((service) => otherVolumes({ service, volume }));
}
