import { AnnotationsSchema, create, UpdateConfig_UpdateOrder } from '../../../api/index.js';
import { MEMBER_OF_LABEL } from '../../../specs/labels.js';
import { isPerSlot } from '../../data/model/index.js';
import { keepsAddress } from '../../ports/model/index.js';
import { hasHostLabel } from '../../proxy/model/labels.js';
import { hasComposeDefaults } from './defaults.js';
import { deployedAs, type DeployTarget } from './placement.js';
import { hasAddress } from './ports.js';
import { isJob, mapValues, replicasOf, type NamedService, type Project, type ProjectService } from './project.js';

/**
 * Lets the services that the proxy routes to start their new tasks before the old ones stop. A version that crashes
 * then costs no request.
 */
export function withStartFirst(project: Project, deployTarget: DeployTarget): Project {
  const services = mapValues(project.services, (service, name): ProjectService => {
    const namedService = { name, service, project };
    if (!wantsOverlap(namedService, deployTarget) || !canOverlap(namedService)) return service;
    const order = hasImageVolume(namedService, deployTarget) ? 'stop-first' : 'start-first';
    const { update_config, rollback_config } = service.deploy ?? {};
    const orders = { update_config: { ...update_config, order }, rollback_config: { order, ...rollback_config } };
    return { ...service, needsBalancer: true, deploy: { ...service.deploy, ...orders } };
  });
  return { ...project, services };
}

/** A routed service that was deployed with another order keeps it, because changing it may replace its task. */
function wantsOverlap(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const { labels = {}, update_config } = namedService.service.deploy ?? {};
  const isRouted = hasHostLabel({ annotations: create(AnnotationsSchema, { labels }) });
  if (!isRouted || update_config?.order !== undefined || !hasComposeDefaults(namedService, deployTarget)) return false;
  const deployed = deployedAs(namedService, deployTarget)?.spec;
  if (deployed === undefined || !hasHostLabel(deployed) || deployTarget.wantsNewDefaults === true) return true;
  const hasLostOrderToVolume = hasImageVolume(namedService, deployTarget) && !keepsAddress(deployed.task);
  return deployed.update?.order === UpdateConfig_UpdateOrder.START_FIRST || hasLostOrderToVolume;
}

/** Whether its only task hands a `VOLUME` of its image on to the next. That is known once a task has had it. */
function hasImageVolume({ name, project }: NamedService, { records }: DeployTarget): boolean {
  return records.some(({ keptFor }) => keptFor?.service === `${project.name}_${name}`);
}

/** Whether two tasks of one replica can run at once, and find room for that. */
function canOverlap(namedService: NamedService): boolean {
  const { name, service, project } = namedService;
  const { deploy = {}, volumes = [], ports = [], networks = {} } = service;
  const written = volumes.filter(({ type, source, read_only }) => type !== 'tmpfs' && source && read_only !== true);
  const isSoleWriter = written.some(
    ({ source = '' }) => replicasOf(service) === 1 || isPerSlot(project.volumes?.[source]?.name ?? source),
  );
  const holdsSomething =
    ports.some((port) => port.mode === 'host' || hasAddress(port)) ||
    Object.values(networks).some((attachment) => attachment?.ipv4_address !== undefined) ||
    [service.devices, service.gpus, service.mem_reservation].some((wanted) => wanted !== undefined) ||
    deploy.resources?.reservations !== undefined ||
    deploy.placement?.max_replicas_per_node !== undefined;
  const isTied =
    service.network_mode !== undefined ||
    deploy.labels?.[MEMBER_OF_LABEL] !== undefined ||
    Object.values(project.services).some(({ network_mode }) => network_mode === `service:${name}`);
  return !isJob(namedService) && !isSoleWriter && !holdsSomething && !isTied;
}
