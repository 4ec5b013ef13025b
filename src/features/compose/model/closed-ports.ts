import { PortConfig_Protocol, PortConfig_PublishMode, type PortConfig } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { RELAYED_SUBNET } from '../../ports/model/index.js';
import { hasComposeDefaults } from './defaults.js';
import { deployedAs, type DeployTarget } from './placement.js';
import { hasAddress, wantsRelay } from './ports.js';
import { mapValues, type NamedService, type Port, type Project } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * Looks up the project's external networks in the swarm, and copies their `internal` flag into the project.
 * {@link checkClosedPorts} needs that flag.
 */
export async function withExternalNetworks(connection: Connection, project: Project): Promise<Project> {
  const names = Object.values(project.networks ?? {}).flatMap(({ name, external }) => (external === true ? name : []));
  if (names.length === 0) return project;
  const found = (await connection.control.listNetworks({ filters: { names } }, connection.call)).networks;
  const internal = found.flatMap(({ spec }) => (spec?.internal === true ? spec.annotations?.name : []));
  const networks = mapValues(project.networks, (one) =>
    one.external === true ? { ...one, internal: internal.includes(one.name) } : one,
  );
  return { ...project, networks };
}

/**
 * Refuses published ports that the routing mesh would open more widely than Compose does: those of a service with only
 * internal networks, and those that are meant only for IPv6. A port that an earlier deployment has already opened only
 * gets a note, because clients may rely on it by now.
 */
export function checkClosedPorts(namedService: NamedService, deployTarget: DeployTarget, remarks: Remarks): void {
  const { name, service, project } = namedService;
  const ports = service.network_mode === 'host' ? [] : (service.ports ?? []);
  const networks = Object.keys(service.networks ?? {});
  const isInternalOnly = networks.length > 0 && networks.every((key) => project.networks?.[key]?.internal === true);
  for (const [at, port] of ports.entries()) {
    const key = `services.${name}.ports.${at}`;
    const isOpen = deployedPort(port, namedService, deployTarget) !== undefined;
    if (isInternalOnly) {
      const cause = 'the service has only internal networks, so Compose keeps this port closed';
      const remedy = 'remove it, or add a network that is not internal';
      const effect = isOpen ? 'but the swarm has it OPEN since an earlier deployment' : 'and a swarm would open it';
      remarks.refuse(key, `${cause}, ${effect}: ${remedy}`);
    } else if (port.host_ip === '::') {
      const hasIpv4 = ports.some((other) => other.host_ip !== '::' && !hasAddress(other) && isSame(other, port));
      const isRelayed = wantsRelay(port) && hasComposeDefaults(namedService, deployTarget);
      checkIpv6(port, { key, isOpen, hasIpv4, isRelayed }, remarks);
    }
  }
}

function checkIpv6(
  { mode, isOfDatabase }: Port,
  { key, isOpen, hasIpv4, isRelayed }: Readonly<{ key: string } & Record<'isOpen' | 'hasIpv4' | 'isRelayed', boolean>>,
  remarks: Remarks,
): void {
  const remedy = "name an IPv6 address of the node, or use mode: host, which opens both on the task's node";
  const isWrittenForHost = mode === 'host' && isOfDatabase !== true;
  if (!hasIpv4 && !isOpen && !isWrittenForHost) {
    remarks.refuse(key, `the swarm would open it for IPv4 too: list it for both, or ${remedy}`);
  } else if (mode === 'host') {
    if (!hasIpv4) remarks.note('ipv6-port', key, 'with mode: host the port is open for IPv4 too');
  } else if (isRelayed) {
    const text = `the nodes relay IPv6 clients, so the server sees them at addresses in ${RELAYED_SUBNET}`;
    remarks.note('ipv6-port', key, hasIpv4 ? text : `${text}; the port is open for IPv4 too`);
  } else remarks.note('ipv6-port', key, `the routing mesh opens it only for IPv4: ${remedy}`);
}

function isSame(a: Port, b: Port): boolean {
  return a.target === b.target && a.published === b.published && a.protocol === b.protocol;
}

/** Whether the deployed service has this port in the routing mesh. */
export function isInMesh(port: Port, namedService: NamedService, deployTarget: DeployTarget): boolean {
  return deployedPort(port, namedService, deployTarget)?.publishMode === PortConfig_PublishMode.INGRESS;
}

function deployedPort(port: Port, namedService: NamedService, deployTarget: DeployTarget): PortConfig | undefined {
  const { target, published = 0, protocol = 'tcp' } = port;
  return (hasAddress(port) ? [] : (deployedAs(namedService, deployTarget)?.spec?.endpoint?.ports ?? [])).find(
    (one) =>
      one.targetPort === target &&
      one.publishedPort === Number(published) &&
      PortConfig_Protocol[one.protocol] === protocol.toUpperCase(),
  );
}
