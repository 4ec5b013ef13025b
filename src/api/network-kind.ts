import { PortConfig_PublishMode, type Driver, type Network, type Node, type ServiceSpec } from './messages.js';

/** Marks networks that mirror the predefined ones of every engine. Source: SwarmKit. */
export const PREDEFINED_NETWORK_LABEL = 'com.docker.swarm.predefined';

/** Our own label on an engine's network: the id of the swarm network that it copies for this node's tasks. */
export const NETWORK_COPY_LABEL = 'com.docker.swarm.network.id';

/** Our own label on such a copy: the name of the swarm network. The engine's name may differ. */
export const NETWORK_NAME_LABEL = 'com.docker.swarm.network.name';

/** The start of the name of our network driver, which the copies of overlay networks have. */
export const COPY_DRIVER = 'swarmkit-ts-overlay';

/** Options of an endpoint for that driver: the id of the swarm network, and addresses with their prefix lengths. */
export const ENDPOINT_OPTIONS = {
  network: 'com.swarmkit.network',
  address: 'com.swarmkit.address',
  address6: 'com.swarmkit.address6',
} as const;

/** Networks that every engine has from the start, by name and driver. Source: Docker Engine. */
export const PREDEFINED_NETWORKS = [
  { name: 'bridge', driver: 'bridge' },
  { name: 'host', driver: 'host' },
] as const;

/** The driver of networks that span nodes, and the default for networks without a driver. Source: Docker Engine. */
export const OVERLAY_DRIVER = 'overlay';

/** The IPAM driver of networks that name none. Source: Docker Engine. */
export const DEFAULT_IPAM_DRIVER = 'default';

/** Option with the virtual network ids of an overlay network, one per subnet. Source: Docker Engine. */
export const VXLAN_IDS_OPTION = 'com.docker.network.driver.overlay.vxlanid_list';

/** Port of virtual networks between nodes, if the cluster names none. Source: Docker Engine. */
export const DEFAULT_VXLAN_PORT = 4789;

/** Drivers whose networks each node creates for itself. Source: Docker Engine. */
const NODE_LOCAL_DRIVERS: ReadonlySet<string> = new Set(['bridge', 'host', 'ipvlan', 'macvlan']);

/** What to use in place of a network driver that is a plugin. */
export const NO_NETWORK_PLUGINS =
  'swarm networks have no driver plugins: use overlay, or bridge, host, ipvlan or macvlan, which are local to each node';

/** Marks the ingress network in clusters that are older than its field `ingress`. Source: SwarmKit. */
const LEGACY_INGRESS_LABEL = 'com.docker.swarm.internal';
const LEGACY_INGRESS_NAME = 'ingress';

/** Whether the network carries ports published in ingress mode. */
export function isIngressNetwork({ spec }: Network): boolean {
  if (spec?.ingress === true) return true;
  const annotations = spec?.annotations;
  return annotations?.name === LEGACY_INGRESS_NAME && Object.hasOwn(annotations.labels, LEGACY_INGRESS_LABEL);
}

/** Option with the size of an overlay network's packets between the nodes, and its default. Source: Docker Engine. */
export const MTU_OPTION = 'com.docker.network.driver.mtu';
const MTU = 1_500;

/** Bytes that VXLAN adds to a packet, by the IP version of the nodes, and those that ESP adds. Source: Docker Engine. */
export const TUNNEL_BYTES = { 4: 50, 6: 70 } as const;
export const ENCRYPTION_BYTES = 26;

export function mtuOf({ spec, driverState }: Network): number {
  return Number(driverState?.options[MTU_OPTION] ?? spec?.driverConfig?.options[MTU_OPTION]) || MTU;
}

/** Option for encrypted traffic between the nodes. Any value turns it on, even `false`. Source: Docker Engine. */
export const ENCRYPTED_OPTION = 'encrypted';

export function isEncryptedNetwork({ spec, driverState }: Network): boolean {
  return ENCRYPTED_OPTION in { ...spec?.driverConfig?.options, ...driverState?.options };
}

/** Whether the service publishes a port in ingress mode. */
export function needsIngress(spec: ServiceSpec | undefined): boolean {
  return spec?.endpoint?.ports.some(({ publishMode }) => publishMode === PortConfig_PublishMode.INGRESS) ?? false;
}

/** Whether the node serves ports published in ingress mode, for tasks on any node. */
export function isInMesh({ description }: Node): boolean {
  const plugins = description?.engine?.plugins ?? [];
  return plugins.some(({ type, name }) => type === 'Network' && name === OVERLAY_DRIVER);
}

/** Whether the network mirrors a predefined one of every engine. */
export function isPredefinedNetwork({ spec }: Network): boolean {
  return spec?.annotations?.labels[PREDEFINED_NETWORK_LABEL] === 'true';
}

/** Where networks of the driver are created: across nodes or on each node; `unknown` for a driver that is not known. */
export function networkDriverScope(driver: Driver | undefined): 'global' | 'local' | 'unknown' {
  const name = driverName(driver?.name ?? '', OVERLAY_DRIVER);
  if (name === OVERLAY_DRIVER) return 'global';
  return NODE_LOCAL_DRIVERS.has(name) ? 'local' : 'unknown';
}

/** Whether the cluster itself assigns the addresses. */
export function isDefaultIpamDriver(driver: Driver | undefined): boolean {
  return driverName(driver?.name ?? '', DEFAULT_IPAM_DRIVER) === DEFAULT_IPAM_DRIVER;
}

/** Whether the cluster assigns addresses in this network to tasks and nodes. */
export function isOverlayNetwork({ driverState, spec }: Network): boolean {
  return driverState?.name === OVERLAY_DRIVER || spec?.driverConfig?.name === OVERLAY_DRIVER;
}

/** Whether an engine's network copies one that was made with `--config-from`. Engines refuse labels on these. */
export function isUnlabelledCopy(
  { Name, ConfigFrom }: { readonly Name: string; readonly ConfigFrom?: { readonly Network?: string } },
  { spec }: Network,
): boolean {
  return (
    spec?.configFrom.case === 'network' &&
    spec.configFrom.value === ConfigFrom?.Network &&
    spec.annotations?.name === Name
  );
}

function driverName(name: string, otherwise: string): string {
  return name === '' ? otherwise : name.toLowerCase();
}

export function networkName({ id, spec }: Network): string {
  return spec?.annotations?.name ?? id;
}
