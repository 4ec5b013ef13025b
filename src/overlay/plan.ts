import {
  ENCRYPTION_BYTES,
  isEncryptedNetwork,
  isIngressNetwork,
  mtuOf,
  TUNNEL_BYTES,
  VXLAN_IDS_OPTION,
  type Network,
} from '../api/index.js';
import {
  Code,
  formatIp,
  parseIp,
  parseSubnet,
  subnetContains,
  SwarmError,
  withoutPrefixLength,
} from '../base/index.js';

/** Number of letters of the network id in device names, which have at most 15 characters. */
const ID_LETTERS = 12;

/** The start of MAC addresses that end with an IPv4 address. Source: Docker Engine. */
const MAC_PREFIX = '02:42:';

/** Prefix of the devices that route to other nodes. */
export const TUNNEL_PREFIX = 'vx-';

/** An IPv4 subnet of an overlay network. */
export interface PlannedSubnet {
  /** With its prefix length. */
  readonly subnet: string;
  readonly prefixLength: number;
  /** This machine's address in the subnet; it is the same on every machine. */
  readonly gateway: string;
  /** Its VXLAN number. */
  readonly vni: number;
  /** Device that routes to the subnet's containers on other nodes. */
  readonly tunnel: string;
}

/** The settings of an overlay network on this machine. */
export interface OverlayPlan {
  readonly id: string;
  readonly name: string;
  /** The start of the id, for the names of its namespace and devices. */
  readonly key: string;
  readonly subnets: readonly [PlannedSubnet, ...PlannedSubnet[]];
  /** Subnets of IPv6 with their gateways; none unless the network has IPv6. */
  readonly subnets6: readonly { readonly subnet: string; readonly gateway: string }[];
  /** Size of the packets between the nodes. */
  readonly outerMtu: number;
  readonly isEncrypted: boolean;
  readonly isIngress: boolean;
  /** Whether containers cannot reach anything outside the network. */
  readonly isInternal: boolean;
}

/** Derives the settings of an overlay network. Throws FailedPrecondition with the reason if it cannot exist here. */
export function planOf(network: Network): OverlayPlan {
  const { id, spec, driverState } = network;
  const options = { ...spec?.driverConfig?.options, ...driverState?.options };
  const letters = id.slice(0, ID_LETTERS);
  const [first, ...others] = subnetsOf(network, options[VXLAN_IDS_OPTION] ?? '', letters);
  const name = spec?.annotations?.name ?? id;
  if (first === undefined || !/^[\w-]+$/.test(id)) {
    throw new SwarmError(Code.FAILED_PRECONDITION, `network ${name}: the managers have not allocated it`);
  }
  return {
    id,
    name,
    key: letters,
    subnets: [first, ...others],
    subnets6: spec?.ipv6Enabled === true ? subnets6Of(network) : [],
    outerMtu: mtuOf(network),
    isEncrypted: isEncryptedNetwork(network),
    isIngress: isIngressNetwork(network),
    isInternal: spec?.internal ?? false,
  };
}

export function vethOf(endpointId: string): string {
  return `veth${endpointId.slice(0, 11)}`;
}

/** An address that returns has the same MAC address, so ARP caches stay right. */
export function macOf(address: string): string {
  const bytes = address.split('.').map((byte) => Number(byte).toString(16).padStart(2, '0'));
  return `${MAC_PREFIX}${bytes.join(':')}`;
}

export function versionOf(address: string): 4 | 6 {
  return address.includes(':') ? 6 : 4;
}

/** The first IPv4 address, without its prefix length. */
export function version4Of(addresses: readonly string[]): string | undefined {
  return addresses.map(withoutPrefixLength).find((address) => parseIp(address)?.version === 4);
}

export function withPrefixLength(plan: OverlayPlan, address: string): string {
  return `${address}/${subnetWith(plan, address).prefixLength}`;
}

/** The subnet with this address; the first one if there is none. */
export function subnetWith({ subnets }: Pick<OverlayPlan, 'subnets'>, address: string): PlannedSubnet {
  if (subnets.length === 1) return subnets[0];
  return subnets.find((subnet) => hasAddress(subnet, address)) ?? subnets[0];
}

export function hasAddress({ subnet }: PlannedSubnet, address: string): boolean {
  const range = parseSubnet(subnet);
  const parsed = parseIp(address);
  return range !== undefined && parsed !== undefined && subnetContains(range, parsed);
}

/**
 * The IPv6 address of the container with this IPv4 address: it ends with the same 32 bits. So it is unique in the
 * network, and other nodes know it without being told. Undefined without IPv6, or if the subnet is too small.
 */
export function version6Of({ subnets6 }: Pick<OverlayPlan, 'subnets6'>, address: string): string | undefined {
  const subnet = parseSubnet(subnets6[0]?.subnet ?? '');
  const parsed = parseIp(address);
  if (subnet === undefined || subnet.prefixLength > 96 || parsed?.version !== 4) return undefined;
  return formatIp({ version: 6, value: ((subnet.address.value >> 32n) << 32n) | parsed.value });
}

/** The IPv4 subnets. None if one of them is not allocated completely. */
function subnetsOf({ ipam }: Network, vnis: string, letters: string): readonly PlannedSubnet[] {
  const numbers = vnis.split(',').map(Number);
  const subnets = (ipam?.configs ?? [])
    .filter(({ subnet }) => parseSubnet(subnet)?.address.version === 4)
    .map(({ subnet, gateway }, at) => ({
      subnet,
      prefixLength: parseSubnet(subnet)?.prefixLength ?? 24,
      gateway: withoutPrefixLength(gateway),
      vni: numbers[at] ?? 0,
      tunnel: `${TUNNEL_PREFIX}${at === 0 ? letters : numbers[at]}`,
    }));
  return subnets.every(({ gateway, vni }) => parseIp(gateway) !== undefined && vni > 0) ? subnets : [];
}

function subnets6Of({ ipam }: Network): OverlayPlan['subnets6'] {
  return (ipam?.configs ?? [])
    .filter(({ subnet }) => parseSubnet(subnet)?.address.version === 6)
    .map(({ subnet, gateway }) => ({ subnet, gateway: withoutPrefixLength(gateway) }));
}

/** The MTU between containers: that between nodes, minus the overhead of the tunnel. */
export function innerMtu({ outerMtu, isEncrypted }: OverlayPlan, hostVersion: 4 | 6): number {
  const left = outerMtu - TUNNEL_BYTES[hostVersion];
  return isEncrypted ? left - ENCRYPTION_BYTES - ((left - ENCRYPTION_BYTES) % 4) : left;
}
