import { hasComposeDefaults } from './defaults.js';
import { isWithin } from './mounts.js';
import { deployedContainer, homeOf, namesItsNode, type DeployTarget } from './placement.js';
import { isGlobal, type Mount, type NamedService } from './project.js';

/**
 * Whether the node creates the source of a bind mount if it is missing, as Compose does. A task that may change its node
 * must not find an empty directory in the place of its data, and neither must one whose project has had files there.
 */
export function createsSource(member: NamedService, mount: Mount, site: DeployTarget): boolean {
  const { type, source = '', bind, read_only } = mount;
  if (type !== 'bind' || bind === undefined || bind.create_host_path === false) return false;
  if (mount['x-on-node'] === true || isWithin(source, site.directory)) return false;
  const earlier = deployedContainer(member, site)?.mounts.find((one) => one.source === source);
  if (earlier?.bindOptions?.createmountpoint === true) return true;
  // It always exists, and stock and older nodes cannot mount it with bind options.
  if (source === '/') return false;
  if (earlier !== undefined && !hasComposeDefaults(member, site)) return false;
  const hasOneNode = homeOf(member, site) !== undefined || namesItsNode(member);
  return read_only === true || hasOneNode || isGlobal(member.service);
}
