import { acceptsTasks } from '../../../api/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import type { Group } from './host-ports.js';
import {
  deployedAs,
  earlierHomeOf,
  homeIdOf,
  homeOf,
  isConstrained,
  isSpread,
  namesItsNode,
  staysWithData,
  type DeployTarget,
} from './placement.js';
import type { NamedService, ProjectService } from './project.js';
import type { Remarks } from './remarks.js';

/** The ways in which a container addresses its own machine: by Docker's word for it, or by the default bridge. */
const HOST_ADDRESS = /\bhost-gateway\b|(?<![\d.])172\.17\.0\.1(?![\d./])/;

/** A log driver connects from the machine, and not from the container. */
const LOCAL_ADDRESS = /localhost|127\.0\.0\.1|\[::1\]|^unix/;

/** These send to the machine itself unless an option names another. */
const LOCAL_LOG_DRIVERS = ['syslog', 'fluentd', 'gelf'];

/**
 * Ties a service to the project's node if it needs something of that machine besides paths and ports, unless the file
 * places it.
 */
export function hostDependencyConstraints(
  member: NamedService,
  group: Group,
  site: DeployTarget,
  remarks: Remarks,
): readonly string[] {
  const cause = hostDependencyOf(member, site);
  if (cause === undefined || namesItsNode(member) || homeOf(member, site) !== undefined) return [];
  const key = `services.${member.name}`;
  const isPlaced = isSpread(member) || isConstrained(member);
  const nodeId = isPlaced ? undefined : nodeFor(member, group, site);
  const remedy = 'to choose its node, write a constraint on node.hostname';
  if (nodeId !== undefined) {
    const text = `runs only on ${site.hostnames.get(nodeId)}, because it uses`;
    if (site.nodes.length > 1) remarks.note('host-dependency', key, text, { about: cause, remedy });
    return [`node.id==${nodeId}`];
  }
  // Compose ignores a placement, so a takeover is the first time that it counts.
  const isSurprise = !isPlaced || site.leaving !== undefined;
  if (isSurprise && site.nodes.length > 1)
    remarks.note('host-dependency', key, 'its tasks may change their node, although it uses', { about: cause, remedy });
  return [];
}

function nodeFor(member: NamedService, { members, nodes }: Group, site: DeployTarget): string | undefined {
  if (site.leaving !== undefined) return homeIdOf(site);
  const earlier = earlierHomeOf(member, site);
  const id = earlier ?? members.map((one) => earlierHomeOf(one, site)).find(Boolean) ?? homeIdOf(site);
  const node = nodes.find((one) => one.id === id);
  if (node === undefined) return undefined;
  if (earlier !== undefined) return id;
  // Services that were deployed without the tie stay so until the user asks, because their tasks may have to move.
  const mayMove = site.wantsNewDefaults === true || members.every((one) => deployedAs(one, site) === undefined);
  return mayMove && acceptsTasks(node) && hasAbility(node, CONTAINERS_ABILITY) ? id : undefined;
}

function hostDependencyOf(member: NamedService, site: DeployTarget): string | undefined {
  const { name, service } = member;
  if (site.isPreview === true) return undefined;
  const address = hostAddressIn(service);
  if (address !== undefined || site.adopted?.services.includes(name) !== true) return address;
  // A move of its volumes takes the image along.
  const needsNodesImage = service.image?.startsWith('sha256:') === true && !staysWithData(member, site);
  return machinePartOf(service) ?? (needsNodesImage ? 'an image that no registry has' : undefined);
}

function hostAddressIn({ extra_hosts, dns, environment, command }: ProjectService): string | undefined {
  return HOST_ADDRESS.exec(JSON.stringify([extra_hosts, dns, environment, command]))?.[0];
}

/** Other nodes may have these too, so they tie only a service that has used those of one server. */
function machinePartOf(service: ProjectService): string | undefined {
  const { network_mode, devices = [], privileged } = service;
  if (network_mode === 'host' || network_mode === 'bridge') return `network_mode: ${network_mode}`;
  if (devices.length > 0) return 'devices';
  if (privileged === true) return 'privileged';
  return logsToMachine(service) ? `the log driver ${service.logging?.driver}` : undefined;
}

function logsToMachine({ logging: { driver = '', options = {} } = {} }: ProjectService): boolean {
  const address = options[`${driver}-address`] ?? 'localhost';
  return LOCAL_LOG_DRIVERS.includes(driver) && LOCAL_ADDRESS.test(String(address));
}
