import { CRON_LABEL } from '../../../api/index.js';
import { deployedAs, deployedContainer, type Site } from './placement.js';
import { isGlobal, isJob, replicasOf, type Member } from './project.js';
import type { Remarks } from './remarks.js';

/** A dot would make a domain of the rest. */
const HOSTNAME = /^[\w-]{1,63}$/;

/**
 * Under Compose a container has its service's name from the start, and can listen on it. In a swarm the name is a
 * virtual address, and exists only once a task is healthy. So a single replica gets the name as its hostname. A service
 * that was deployed without it stays so, or its task would be replaced.
 */
export function hostnameOf(member: Member, site: Site, remarks: Remarks): string | undefined {
  const { name, service } = member;
  const hostname = service.hostname ?? (takesName(member, site) ? name : undefined);
  const check = service.healthcheck?.disable === true ? '' : (service.healthcheck?.test?.join(' ') ?? '');
  const asked = [...check.matchAll(/(?<=\/\/)[\w.-]+|[\w.-]+(?=:\d)/g)].map(([host]) => host);
  const aliases = Object.values(service.networks ?? {}).flatMap((attachment) => attachment?.aliases ?? []);
  const late = asked.find((host) => host !== hostname && [name, service.container_name, ...aliases].includes(host));
  if (late !== undefined) {
    const remedy = `ask localhost, or set hostname: ${late}`;
    remarks.note(`services.${name}.healthcheck`, `${late} has no address until a task is healthy: ${remedy}`);
  }
  return hostname;
}

function takesName(member: Member, site: Site): boolean {
  const { name, service } = member;
  const runsOnce = isJob(member) || service.deploy?.labels?.[CRON_LABEL] !== undefined;
  if (runsOnce || isGlobal(service) || replicasOf(service) > 1 || service.network_mode !== undefined) return false;
  return deployedAs(member, site) === undefined
    ? HOSTNAME.test(name)
    : deployedContainer(member, site)?.hostname === name;
}
