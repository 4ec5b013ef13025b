import { CRON_LABEL } from '../../../specs/labels.js';
import { ownsAddress } from './addresses.js';
import { deployedAs, deployedContainer, type DeployTarget } from './placement.js';
import { isGlobal, isJob, replicasOf, type NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * The suffix of a generated hostname, as in `db.task-1`. The engine writes the first part, `db`, into the container's
 * own /etc/hosts, but its DNS answers other containers only for the whole name. Without the suffix, `db` would resolve
 * to the task's address for other containers too, and that address changes with each update.
 */
const DOMAIN = '.task-{{.Task.Slot}}';

/** Matches the service names that fit into a hostname. With the suffix, a hostname may have at most 64 characters. */
const NAME = /^[\w-]{1,50}$/;

/**
 * Returns the `hostname` of a service, and notes a health check that uses a name which does not resolve yet. Under
 * Compose, a container can listen on its service's name from the start. Behind a swarm's load balancer, that name
 * resolves only once a task is healthy. So a new service with one replica gets a hostname that begins with its name. A
 * service that was deployed without such a hostname gets none, because adding it would replace the task.
 */
export function hostnameOf(
  namedService: NamedService,
  deployTarget: DeployTarget,
  remarks: Remarks,
): string | undefined {
  const { name, service } = namedService;
  const hostname = service.hostname ?? (getsOwnHostname(namedService, deployTarget) ? name + DOMAIN : undefined);
  if (ownsAddress(namedService, deployTarget)) return hostname;
  const check = service.healthcheck?.disable === true ? '' : (service.healthcheck?.test?.join(' ') ?? '');
  const asked = [...check.matchAll(/(?<=\/\/)[\w.-]+|[\w.-]+(?=:\d)/g)].map(([host]) => host);
  const aliases = Object.values(service.networks ?? {}).flatMap((attachment) => attachment?.aliases ?? []);
  const late = asked.find(
    (host) =>
      ![hostname, hostname?.split('.')[0]].includes(host) && [name, service.container_name, ...aliases].includes(host),
  );
  if (late !== undefined) {
    const remedy = `use localhost, or set hostname: ${late}.task`;
    remarks.note('late-name', `services.${name}.healthcheck`, `${late} has no address until a task is healthy`, {
      remedy,
    });
  }
  return hostname;
}

function getsOwnHostname(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const { name, service } = namedService;
  const runsOnce = isJob(namedService) || service.deploy?.labels?.[CRON_LABEL] !== undefined;
  if (runsOnce || isGlobal(service) || replicasOf(service) > 1 || service.network_mode !== undefined) return false;
  return deployedAs(namedService, deployTarget) === undefined
    ? NAME.test(name)
    : deployedContainer(namedService, deployTarget)?.hostname === name + DOMAIN;
}
