import {
  areTwins,
  createdMs,
  DATA_SHARED_LABEL,
  msFromTimestamp,
  mountsVolume,
  stackOf,
  type DataRecord,
  type Finding,
  type Service,
} from '../../api/index.js';
import { serviceName } from './users.js';

/**
 * `docker stack deploy` writes every service of its file, also an unchanged one, so two services that were written
 * within this time stand in one file. Services that differ in nothing get the least benefit of the doubt.
 */
const DEPLOYMENT_MS = { alike: 2_000, withOtherVariables: 60_000 };

/** A service that was renamed in its file, or whose stack was, and that still runs under its old name. */
export function twinFinding({ volume }: DataRecord, services: readonly Service[]): Finding | undefined {
  const users = services.filter((service) => mountsVolume(service, volume)).sort((a, b) => createdMs(a) - createdMs(b));
  for (const [at, successor] of users.entries()) {
    const old = users
      .slice(0, at)
      .find((one) => !wereDeployedTogether(one, successor) && areTwins(one, successor, volume));
    if (old === undefined) continue;
    const [oldName, newName] = [serviceName(old), serviceName(successor)];
    return {
      id: `data-twins:${volume}`,
      severity: 'critical',
      code: 'data-two-writers',
      subject: volume,
      what: `services ${oldName} and ${newName} both write to volume ${volume}`,
      why: 'they run the same program, as after a rename; two database servers on the same files destroy them',
      action:
        `remove one at once: swarmctl service rm ${oldName}; if they are meant to share the volume: ` +
        `docker service update --label-add ${DATA_SHARED_LABEL}=true ${newName}`,
      sinceMs: createdMs(successor),
      serviceId: successor.id,
    };
  }
  return undefined;
}

function wereDeployedTogether(old: Service, successor: Service): boolean {
  const withinMs = DEPLOYMENT_MS[variablesOf(old) === variablesOf(successor) ? 'alike' : 'withOtherVariables'];
  const pauseMs = createdMs(successor) - msFromTimestamp(old.meta?.updatedAt);
  return stackOf(old.spec) === stackOf(successor.spec) && pauseMs < withinMs;
}

function variablesOf({ spec }: Service): string {
  return spec?.task?.runtime.case === 'container' ? spec.task.runtime.value.env.toSorted().join('\n') : '';
}
