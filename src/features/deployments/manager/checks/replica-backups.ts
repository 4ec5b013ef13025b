import { listOf } from '../../../../base/index.js';
import { swarmRepositorySettings, uncoveredReplicas } from '../../../backups/model/index.js';
import { writtenServices, type Change, type Problem } from './change.js';

/** Warns if a service is scaled up, and the volumes of the new replicas lack the backups that the others have. */
export function replicaBackups(change: Change): readonly Problem[] {
  // With a repository, the leader gives those volumes default jobs.
  if (swarmRepositorySettings(change.tx) !== undefined) return [];
  return writtenServices(change).flatMap(({ name, old, next }) => {
    if (old === undefined) return [];
    const tasksOf = () => change.facts.tasks.filter(({ serviceId }) => serviceId === old.id);
    const known = new Set(uncoveredReplicas(old, tasksOf, change.before).map(({ volume }) => volume));
    const volumes = uncoveredReplicas(next, tasksOf, change.after).flatMap(({ volume }) =>
      known.has(volume) ? [] : volume,
    );
    if (volumes.length === 0) return [];
    const remedy = 'set replicas in the Compose file, and deploy it';
    return { service: name, text: `${name} gets ${listOf(volumes)}, which no job backs up: ${remedy}` };
  });
}
