import type { Service, Task } from '../../../api/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { isPerSlot, slotOfVolume, volumePatterns, volumesOfPattern } from '../../data/model/index.js';
import { backedUpBy } from './backup-job.js';

/** A replica's volume that has no backup job, and the job of the same volume of another replica. */
export interface UncoveredReplica {
  readonly volume: string;
  readonly otherJob: Service;
}

/**
 * Finds the volumes of a service's slots that lack the backups which other slots have. Only a deployment makes the jobs,
 * so that happens when a service is scaled in another way.
 * @param all the services of the swarm.
 */
export function uncoveredReplicas(
  service: Service,
  tasksOf: () => readonly Task[],
  all: readonly Service[],
): readonly UncoveredReplica[] {
  return volumePatterns(service)
    .filter(isPerSlot)
    .flatMap((pattern) => {
      const jobs = all.filter((job) => slotOfVolume(pattern, backedUpBy(job) ?? '') !== undefined);
      const otherJob = jobs.find(isDeclared);
      if (otherJob === undefined) return [];
      const covered = new Set(jobs.map(backedUpBy));
      const volumes = volumesOfPattern(pattern, service, tasksOf());
      return volumes.filter((volume) => !covered.has(volume)).map((volume) => ({ volume, otherJob }));
    });
}
