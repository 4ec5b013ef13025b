import { listOf } from '../../../base/index.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import {
  ADDRESS_LABEL,
  ANY_ADDRESS,
  CLIENT_IP_LABEL,
  IPV6_LABEL,
  isInSubnet,
  LISTEN_LABEL,
} from '../../ports/model/index.js';
import { hasComposeDefaults, managersRunSwarmd } from './defaults.js';
import type { DeployTarget } from './placement.js';
import { hasAddress, wantsRelay } from './ports.js';
import {
  isGlobal,
  isJob,
  namedServicesOf,
  replicasOf,
  type Named,
  type NamedService,
  type Project,
} from './project.js';
import type { Remarks } from './remarks.js';

/** The container labels that make the service's names, addresses and ports behave as under Compose. */
export function addressLabels(
  namedService: NamedService,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Named<string | undefined> {
  const { name, service } = namedService;
  if (service.network_mode !== undefined) return {};
  const { ports = [], labels = {} } = service;
  const hasDefaults = hasComposeDefaults(namedService, deployTarget);
  // A published port asks for the real addresses of its clients, except in a privileged container. Such a container may
  // forward connections by NAT, as Docker in Docker does, and its replies to real client addresses would be lost.
  const wantsClients = service.privileged !== true && ports.some((port) => !hasAddress(port) && port.mode !== 'host');
  if (wantsClients && !hasDefaults && labels[CLIENT_IP_LABEL] === undefined && managersRunSwarmd(deployTarget)) {
    remarks.note('client-ip', `services.${name}.ports`, "the server sees a node's address instead of its clients'", {
      remedy: 'deploy once with --new-defaults, which replaces the tasks',
    });
  }
  const relayed = ports.filter(wantsRelay).map(({ published, protocol = 'tcp' }) => `${published}/${protocol}`);
  // An engine opens the ports of its node for IPv6 too, unless the label says otherwise.
  const ofDatabase = Map.groupBy(
    ports.filter((port) => port.isOfDatabase === true),
    ({ target }) => target,
  );
  const isIpv4Only = [...ofDatabase.values()].some((same) => same.every(({ host_ip }) => host_ip === '0.0.0.0'));
  const relayedPorts = hasDefaults && relayed.length > 0 ? [...new Set(relayed)].join() : undefined;
  return {
    [ADDRESS_LABEL]:
      checkedAddresses(namedService, deployTarget, remarks).join(',') ||
      (ownsAddress(namedService, deployTarget) ? ANY_ADDRESS : undefined),
    [CLIENT_IP_LABEL]: hasDefaults && wantsClients ? 'prefer' : undefined,
    [IPV6_LABEL]: isIpv4Only ? 'false' : relayedPorts,
    [LISTEN_LABEL]: hasDefaults && ports.length > 0 ? 'hostname' : undefined,
  };
}

/**
 * Whether the service's names resolve to the address of its only task, from that task's start, instead of to a load
 * balancer. That holds for a service with an `ipv4_address`. It also holds for a long-running service with one task and
 * the Compose defaults, unless the service has `endpoint_mode: vip` or `order: start-first`.
 */
export function ownsAddress(namedService: NamedService, deployTarget: DeployTarget): boolean {
  if (writtenAddressesOf(namedService).length > 0) return true;
  const { deploy, network_mode, needsBalancer = false } = namedService.service;
  const startsFirst = [deploy?.update_config?.order, deploy?.rollback_config?.order].includes('start-first');
  const wantsBalancer = startsFirst || needsBalancer || deploy?.endpoint_mode === 'vip';
  const isServer = hasOneTask(namedService) && !isJob(namedService) && network_mode === undefined;
  return isServer && !wantsBalancer && hasComposeDefaults(namedService, deployTarget);
}

/** The `ipv4_address` of each service that has one in this network. */
export function fixedAddressesIn(project: Project, network: string): readonly FixedAddress[] {
  return namedServicesOf(project)
    .flatMap(writtenAddressesOf)
    .filter((fixed) => fixed.network === network);
}

interface FixedAddress {
  readonly service: string;
  readonly network: string;
  readonly address: string;
}

function writtenAddressesOf({ name, service }: NamedService): readonly FixedAddress[] {
  return Object.entries(service.networks ?? {}).flatMap(([network, attachment]) =>
    attachment?.ipv4_address ? { service: name, network, address: attachment.ipv4_address } : [],
  );
}

export function hasOneTask({ service }: NamedService): boolean {
  return !isGlobal(service) && replicasOf(service) <= 1 && service.deploy?.labels?.[CRON_LABEL] === undefined;
}

function checkedAddresses(namedService: NamedService, deployTarget: DeployTarget, remarks: Remarks): readonly string[] {
  return writtenAddressesOf(namedService).map((fixed) => {
    const problem = problemOf(fixed, namedService, deployTarget);
    if (problem !== undefined)
      remarks.refuse(`services.${namedService.name}.networks.${fixed.network}.ipv4_address`, problem);
    return fixed.address;
  });
}

/**
 * Returns the reason why the service cannot have this fixed address, or undefined if it can. The leader checks what the
 * project does not show, such as the subnets of external networks.
 */
function problemOf(
  { network, address }: FixedAddress,
  namedService: NamedService,
  deployTarget: DeployTarget,
): string | undefined {
  const { name, project } = namedService;
  if (!managersRunSwarmd(deployTarget)) {
    return 'a stock manager gives no fixed addresses: upgrade or demote it, or remove the address';
  }
  if (!hasOneTask(namedService))
    return 'an address belongs to one task, and the service has several: remove it, or run one';
  const others = fixedAddressesIn(project, network).filter((one) => one.address === address && one.service !== name);
  if (others.length > 0) return `${listOf(others.map(({ service }) => service))} has ${address} too: choose another`;
  const { external, ipam } = project.networks?.[network] ?? {};
  const subnets = (ipam?.config ?? []).flatMap(({ subnet }) => subnet ?? []);
  if (external === true || subnets.some((subnet) => isInSubnet(address, subnet))) return undefined;
  return `${address} is in no subnet of the network: correct it, or write its subnet under networks.${network}.ipam.config`;
}
