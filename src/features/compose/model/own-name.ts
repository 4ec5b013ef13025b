import { CRON_LABEL } from '../../../specs/labels.js';
import { ownsAddress } from './addresses.js';
import { deployedAs, deployedContainer, type DeployTarget } from './placement.js';
import { isGlobal, isJob, replicasOf, type NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * An engine writes the first part of a hostname into the container's own /etc/hosts, and tells only the whole to others.
 * The bare name would lead them to the task's address, which does not outlast an update.
 */
const DOMAIN = '.task-{{.Task.Slot}}';

/** A hostname has at most 64 characters. */
const NAME = /^[\w-]{1,50}$/;

/**
 * Under Compose a container has its service's name from the start, and can listen on it. Behind a load balancer the
 * name is a virtual address, and exists only once a task is healthy. So a single replica gets a hostname that begins
 * with it. A service that was deployed without it stays so, or its task would be replaced.
 */
export function hostnameOf(member: NamedService, site: DeployTarget, remarks: Remarks): string | undefined {
  const { name, service } = member;
  const hostname = service.hostname ?? (takesName(member, site) ? name + DOMAIN : undefined);
  if (ownsAddress(member, site)) return hostname;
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

function takesName(member: NamedService, site: DeployTarget): boolean {
  const { name, service } = member;
  const runsOnce = isJob(member) || service.deploy?.labels?.[CRON_LABEL] !== undefined;
  if (runsOnce || isGlobal(service) || replicasOf(service) > 1 || service.network_mode !== undefined) return false;
  return deployedAs(member, site) === undefined
    ? NAME.test(name)
    : deployedContainer(member, site)?.hostname === name + DOMAIN;
}
