import { CRON_LABEL } from '../../../specs/labels.js';
import { ownsAddress } from './addresses.js';
import { deployedAs, deployedContainer, type DeployTarget } from './placement.js';
import { isGlobal, isJob, replicasOf, type NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * The suffix of a generated hostname. An engine writes the first part of a hostname into the container's own
 * /etc/hosts, but publishes only the whole name. A bare name would resolve to the task's address for others too, and
 * that changes with each update.
 */
const DOMAIN = '.task-{{.Task.Slot}}';

/** A hostname has at most 64 characters. */
const NAME = /^[\w-]{1,50}$/;

/**
 * The hostname of a service. Under Compose a container can listen on its service's name from the start. Behind a load
 * balancer, that name resolves only once a task is healthy, so a single replica gets a hostname that begins with it. A
 * service that was deployed without one gets none, because that would replace its task.
 */
export function hostnameOf(member: NamedService, deployTarget: DeployTarget, remarks: Remarks): string | undefined {
  const { name, service } = member;
  const hostname = service.hostname ?? (getsOwnHostname(member, deployTarget) ? name + DOMAIN : undefined);
  if (ownsAddress(member, deployTarget)) return hostname;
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

function getsOwnHostname(member: NamedService, deployTarget: DeployTarget): boolean {
  const { name, service } = member;
  const runsOnce = isJob(member) || service.deploy?.labels?.[CRON_LABEL] !== undefined;
  if (runsOnce || isGlobal(service) || replicasOf(service) > 1 || service.network_mode !== undefined) return false;
  return deployedAs(member, deployTarget) === undefined
    ? NAME.test(name)
    : deployedContainer(member, deployTarget)?.hostname === name + DOMAIN;
}
