import {
  acceptsTasks,
  NodeSpec_Availability,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  type Node,
  type PortConfig,
  type Service,
} from '../../../api/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { localVolumesOf } from './mounts.js';
import {
  deployedAs,
  deployedPinOf,
  isConstrained,
  isSpread,
  namesItsNode,
  pinnedNodeOf,
  projectNodeIdOf,
  staysWithData,
  type DeployTarget,
} from './placement.js';
import { replicasOf, type NamedService, type Port, type ProjectService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * Matches the ways in which a container addresses its own machine: `host-gateway`, or the address of the default
 * bridge.
 */
const HOST_ADDRESS = /\bhost-gateway\b|(?<![\d.])172\.17\.0\.1(?![\d./])/;

/**
 * Matches the address of a log driver that means the node itself. A log driver connects from the node, and not from the
 * container, so localhost is the node.
 */
const LOCAL_ADDRESS = /localhost|127\.0\.0\.1|\[::1\]|^unix/;

/** The log drivers that send to localhost unless an option names another address. */
const LOCAL_LOG_DRIVERS = ['syslog', 'fluentd', 'gelf'];

/**
 * Returns the constraint that pins a service to the project's node, if the service depends on that machine, as through
 * `host-gateway`. There is no constraint if the Compose file has a placement for the service. Mounted paths and the
 * addresses of ports are handled by `pinnedNodeOf`.
 */
export function hostDependencyConstraints(
  namedService: NamedService,
  group: PlacementGroup,
  deployTarget: DeployTarget,
  remarks: Remarks,
): readonly string[] {
  const cause = hostDependencyOf(namedService, deployTarget);
  if (cause === undefined || namesItsNode(namedService) || pinnedNodeOf(namedService, deployTarget) !== undefined)
    return [];
  const key = `services.${namedService.name}`;
  const isPlaced = isSpread(namedService) || isConstrained(namedService);
  const nodeId = isPlaced ? undefined : nodeForDependency(namedService, group, deployTarget);
  const remedy = 'to choose its node, write a constraint on node.hostname';
  if (nodeId !== undefined) {
    const text = `runs only on ${deployTarget.hostnames.get(nodeId)}, because it uses`;
    if (deployTarget.nodes.length > 1) remarks.note('host-dependency', key, text, { about: cause, remedy });
    return [`node.id==${nodeId}`];
  }
  // A service with a placement usually needs no note. In a takeover it does, because Compose has ignored the placement,
  // which now takes effect for the first time.
  const isSurprise = !isPlaced || deployTarget.takeoverContainers !== undefined;
  if (isSurprise && deployTarget.nodes.length > 1)
    remarks.note('host-dependency', key, 'its tasks may change their node, although it uses', { about: cause, remedy });
  return [];
}

function nodeForDependency(
  namedService: NamedService,
  { namedServices, nodes }: PlacementGroup,
  deployTarget: DeployTarget,
): string | undefined {
  if (deployTarget.takeoverContainers !== undefined) return projectNodeIdOf(deployTarget);
  const earlier = deployedPinOf(namedService, deployTarget);
  const id =
    earlier ??
    namedServices.map((one) => deployedPinOf(one, deployTarget)).find(Boolean) ??
    projectNodeIdOf(deployTarget);
  const node = nodes.find((one) => one.id === id);
  if (node === undefined) return undefined;
  if (earlier !== undefined) return id;
  // Deployed services are pinned only with --new-defaults, because their tasks may have to move.
  const mayMove =
    deployTarget.wantsNewDefaults === true || namedServices.every((one) => deployedAs(one, deployTarget) === undefined);
  return mayMove && acceptsTasks(node) && hasAbility(node, CONTAINERS_ABILITY) ? id : undefined;
}

/** Names what the service needs of its machine, for a message. Undefined if it needs nothing. */
function hostDependencyOf(namedService: NamedService, deployTarget: DeployTarget): string | undefined {
  const { name, service } = namedService;
  if (deployTarget.isPreview === true) return undefined;
  const address = hostAddressIn(service);
  if (address !== undefined || deployTarget.adopted?.services.includes(name) !== true) return address;
  // An image that is named by its id exists only on the project's node. That is no reason to pin a service that stays
  // with its volumes, because `swarmctl data move` takes the image along.
  const needsNodesImage = service.image?.startsWith('sha256:') === true && !staysWithData(namedService, deployTarget);
  return machinePartOf(service) ?? (needsNodesImage ? 'an image that no registry has' : undefined);
}

/** The address by which the service reaches its own machine, if it names one. */
export function hostAddressIn({ extra_hosts, dns, environment, command }: ProjectService): string | undefined {
  return HOST_ADDRESS.exec(JSON.stringify([extra_hosts, dns, environment, command]))?.[0];
}

/**
 * Names a key through which the service uses its machine, such as `devices` or `network_mode: host`. Another node may
 * serve just as well, so such a key pins only a service that was taken over from Compose.
 */
function machinePartOf(service: ProjectService): string | undefined {
  const { network_mode, devices = [], privileged, pid } = service;
  if (network_mode === 'host' || network_mode === 'bridge') return `network_mode: ${network_mode}`;
  if (devices.length > 0) return 'devices';
  if (privileged === true) return 'privileged';
  if (pid === 'host') return 'pid: host';
  return logsToMachine(service) ? `the log driver ${service.logging?.driver}` : undefined;
}

function logsToMachine({ logging: { driver = '', options = {} } = {} }: ProjectService): boolean {
  const address = options[`${driver}-address`] ?? 'localhost';
  return LOCAL_LOG_DRIVERS.includes(driver) && LOCAL_ADDRESS.test(String(address));
}

/** The services that share a node, and the nodes that their constraints and volumes allow. */
export interface PlacementGroup {
  readonly namedServices: readonly NamedService[];
  readonly nodes: readonly Node[];
}

/**
 * Returns the constraint that pins a service with a `mode: host` port to the project's node, where Compose would open
 * that port. There is no constraint if the service is placed otherwise, needs several nodes, or cannot run on that
 * node.
 */
export function hostPortConstraints(
  namedService: NamedService,
  group: PlacementGroup,
  deployTarget: DeployTarget,
  remarks: Remarks,
): readonly string[] {
  const isPlaced =
    isSpread(namedService) || isConstrained(namedService) || pinnedNodeOf(namedService, deployTarget) !== undefined;
  // The ports of a database follow its data.
  if (hostPortsOf(namedService).every(({ isOfDatabase }) => isOfDatabase) || isPlaced) return [];
  const key = `services.${namedService.name}`;
  const nodeId = needsSeveralNodes(namedService) ? undefined : nodeForPorts(namedService, group, deployTarget);
  if (nodeId !== undefined) {
    const text = `runs only on ${deployTarget.hostnames.get(nodeId)}, because it uses`;
    if (deployTarget.nodes.length > 1) remarks.note('home', key, text, { about: 'a port with mode: host' });
    return [`node.id==${nodeId}`];
  }
  if (deployTarget.nodes.length > 1) {
    remarks.note('host-port', `${key}.ports`, 'with mode: host, a port answers only on the node of its task', {
      remedy: 'to open it on every node, remove the mode; to choose the node, write a constraint',
    });
  }
  return [];
}

function nodeForPorts(
  namedService: NamedService,
  { namedServices, nodes }: PlacementGroup,
  deployTarget: DeployTarget,
): string | undefined {
  const earlier = namedServices.map((one) => deployedPinOf(one, deployTarget));
  const id = earlier.find(Boolean) ?? projectNodeIdOf(deployTarget);
  const node = nodes.find((one) => one.id === id);
  if (node === undefined) return undefined;
  if (deployedPinOf(namedService, deployTarget) === id) return id;
  const takesTasks = node.spec?.availability === NodeSpec_Availability.ACTIVE && hasAbility(node, CONTAINERS_ABILITY);
  return takesTasks &&
    namedServices.every((one) => mayMove(one, deployTarget)) &&
    !isPortTaken(namedService, deployTarget)
    ? id
    : undefined;
}

/**
 * Whether a new constraint may move the service to another node. A deployed service may not be moved if it has local
 * volumes, or host ports whose clients know the node's address.
 */
function mayMove(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const deployed = deployedAs(namedService, deployTarget);
  if (deployed === undefined) return true;
  return localVolumesOf(namedService).length === 0 && heldPortsOf(deployed).length === 0;
}

/** Whether two tasks of the service may run at once. They cannot share a node, because they need the same host port. */
function needsSeveralNodes({ service }: NamedService): boolean {
  const { update_config, rollback_config } = service.deploy ?? {};
  return replicasOf(service) > 1 || [update_config?.order, rollback_config?.order].includes('start-first');
}

function isPortTaken(namedService: NamedService, { services }: DeployTarget): boolean {
  const keyOf = ({ published, protocol = 'tcp' }: Port): string => `${published}/${protocol.toUpperCase()}`;
  const others = Object.entries(namedService.project.services).filter(([name]) => name !== namedService.name);
  const taken = [
    ...services.flatMap(heldPortsOf).map((port) => `${port.publishedPort}/${PortConfig_Protocol[port.protocol]}`),
    ...others.flatMap(([, service]) => hostPortsOf({ service })).map(keyOf),
  ];
  return hostPortsOf(namedService).some((port) => taken.includes(keyOf(port)));
}

function hostPortsOf({ service: { ports = [], network_mode } }: Pick<NamedService, 'service'>): readonly Port[] {
  if (network_mode === 'host' || network_mode === 'none') return [];
  return ports.filter(({ mode, published }) => mode === 'host' && Number(published) > 0);
}

function heldPortsOf({ spec }: Service): readonly PortConfig[] {
  return (spec?.endpoint?.ports ?? []).filter(({ publishMode }) => publishMode === PortConfig_PublishMode.HOST);
}
