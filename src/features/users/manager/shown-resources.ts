import {
  HIDDEN,
  NAMESPACE_LABEL,
  textMask,
  type DeployedService,
  type Deployment,
  type Resource,
  type Service,
  type Task,
} from '../../../api/index.js';
import { by } from '../../../store/index.js';
import { adoptedProjects } from '../../adoption/model/adopted-projects.js';
import { DATA_KIND } from '../../data/model/index.js';
import { CRON_RECORD_KIND } from '../../jobs/manager/index.js';
import { PREVIEW_KIND } from '../../previews/model/records.js';
import { deploymentIn, deploymentResource, REVISION_KIND } from '../../stacks/model/index.js';
import { variableSources } from '../../variables/model/records.js';
import type { Guard } from './guard.js';

/** A resource as a user with the role view or deploy may see it. Undefined for all kinds that are not named here. */
export function shownResource(guard: Guard, resource: Resource): Resource | undefined {
  const { kind, annotations } = resource;
  if (kind === DATA_KIND || kind === CRON_RECORD_KIND || kind === PREVIEW_KIND) return resource;
  // A revision holds specs, with the values of their variables.
  if (kind === REVISION_KIND) return guard.ownsStack(annotations?.labels[NAMESPACE_LABEL]) ? resource : undefined;
  const record = adoptedProjects.recordIn(resource) ?? variableSources.recordIn(resource);
  if (record !== undefined) return guard.ownsStack(record.stack) ? resource : undefined;
  const deployment = deploymentIn(resource);
  if (deployment === undefined) return undefined;
  if (guard.ownsStack(deployment.stack)) return resource;
  const hidden = guard.swarm.store.view((tx) =>
    hiddenDeployment(
      { serviceOf: (id) => tx.get('service', id), tasksOf: (id) => tx.find('task', by.service(id)) },
      deployment,
    ),
  );
  return { ...resource, payload: deploymentResource(hidden).payload };
}

interface Quoted {
  readonly serviceOf: (id: string) => Service | undefined;
  readonly tasksOf: (serviceId: string) => readonly Task[];
}

/** A deployment with its reasons masked. They quote the errors of tasks, which may quote their specs. */
export function hiddenDeployment(swarm: Quoted, deployment: Deployment): Deployment {
  const masks = new Map(deployment.services.map((one) => [one, maskOf(swarm, one)]));
  return {
    ...deployment,
    reason: [...masks.values()].reduce((text, mask) => mask(text), deployment.reason),
    services: [...masks].map(([one, mask]) => ({ ...one, reason: mask(one.reason) })),
  };
}

/**
 * Returns the function that masks a service's reason. If the quoted task is gone, its secret values are unknown. The
 * text that the leader masked at the time is then used, and without one the whole reason is hidden.
 */
function maskOf(swarm: Quoted, deployed: DeployedService): (text: string) => string {
  const { serviceId, reason, maskedReason, endedTaskIds } = deployed;
  if (reason === '') return (text) => text;
  const service = swarm.serviceOf(serviceId);
  const tasks = swarm.tasksOf(serviceId);
  const quoted = endedTaskIds.at(-1);
  if (service === undefined || (quoted !== undefined && !tasks.some(({ id }) => id === quoted))) {
    return (text) => (maskedReason === '' ? text && HIDDEN : text.replaceAll(reason, () => maskedReason));
  }
  const specs = new Set(tasks.map(({ spec }) => spec));
  return textMask([service, ...specs], service.spec?.task);
}
