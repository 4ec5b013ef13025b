import {
  create,
  DEFAULT_IPAM_DRIVER,
  DriverSchema,
  IPAMConfig_AddressFamily,
  IPAMConfigSchema,
  IPAMOptionsSchema,
  isDefaultIpamDriver,
  isIngressNetwork,
  networkDriverScope,
  OVERLAY_DRIVER,
  VXLAN_IDS_OPTION,
  type IPAMConfig,
  type Network,
  type SubnetUsage,
} from '../../../api/index.js';
import { parseIp, withoutPrefixLength, type IpAddress } from '../../../base/index.js';
import { NO_FREE_ADDRESS } from '../../../specs/shortage-words.js';
import {
  addressOf,
  allocated,
  networkItself,
  NOTHING,
  SUBNETS,
  thisAddressOf,
  waiting,
  type Allocation,
  type Waiting,
} from '../outcome.js';
import { NetworkSubnets } from './network-subnets.js';
import { SubnetSpace } from './subnet-space.js';
import { parseVnis, VniSpace, vniText } from './vni-space.js';

interface AllocatedNetwork {
  readonly network: Network;
  /** Undefined when each node assigns the addresses itself. */
  readonly subnets: NetworkSubnets | undefined;
  readonly vnis: readonly bigint[];
}

/** Pools for subnets; fixed for the life of a cluster. */
export interface NetworkPools {
  readonly pools: readonly string[];
  readonly subnetSize: number;
}

export interface FreedAddress {
  readonly networkId: string;
  readonly address: bigint;
}

/** Option that marks addresses as assigned serially. Docker Engine stores it next to the options that the user gave. */
const SERIAL_OPTION = 'com.docker.network.ipam.serial';

/** The cluster's networks with their subnets, virtual network ids and addresses. */
export class NetworkTable {
  readonly #space: SubnetSpace;
  readonly #vnis = new VniSpace();
  readonly #networks = new Map<string, AllocatedNetwork>();
  #ingress: Network | undefined;

  constructor({ pools, subnetSize }: NetworkPools) {
    this.#space = new SubnetSpace(pools, subnetSize);
  }

  /** The network as allocated; undefined before that. */
  get(networkId: string): Network | undefined {
    return this.#networks.get(networkId)?.network;
  }

  /** Whether the cluster assigns the addresses of this network, not each node. */
  givesAddresses(networkId: string): boolean {
    return this.#networks.get(networkId)?.subnets !== undefined;
  }

  /** The allocated ingress network; the first by id when the store has several. */
  get ingress(): Network | undefined {
    return this.#ingress;
  }

  /** Restores an allocated network. Returns false when its allocation is incomplete. */
  restore(network: Network): boolean {
    if (network.driverState === undefined || network.ipam === undefined) return false;
    if (networkDriverScope(network.driverState) !== 'global') {
      this.#keep(network, undefined, []);
      return true;
    }
    const vnis = parseVnis(network.driverState.options[VXLAN_IDS_OPTION]) ?? [];
    for (const vni of vnis) this.#vnis.hold(vni);
    this.#keep(network, NetworkSubnets.restore(this.#space, network.ipam.configs), vnis);
    return true;
  }

  /** Allocates subnets, gateways and virtual network ids, and returns the network to store. */
  allocate(network: Network): Allocation<Network> {
    const name = network.spec?.annotations?.name ?? network.id;
    const driver = network.spec?.driverConfig;
    switch (networkDriverScope(driver)) {
      case 'unknown':
        return waiting(`network ${name}: its driver ${driver?.name ?? ''} is not known`, NOTHING);
      case 'local':
        return allocated(this.#keep(nodeLocal(network, driver?.name ?? ''), undefined, []));
      case 'global':
        return isDefaultIpamDriver(network.spec?.ipam?.driver)
          ? this.#allocateOverlay(network, name)
          : waiting(`network ${name}: its address driver is not known`, NOTHING);
    }
  }

  #allocateOverlay(network: Network, name: string): Allocation<Network> {
    const { spec } = network;
    const subnets = NetworkSubnets.allocate(this.#space, wantedConfigs(network));
    if (typeof subnets === 'string') return waiting(`network ${name}: ${subnets}`, SUBNETS);
    const count = subnets.configs.filter(({ family }) => family !== IPAMConfig_AddressFamily.IPV6).length;
    const options = { ...spec?.driverConfig?.options };
    const vnis = this.#vnis.take(count, options[VXLAN_IDS_OPTION]);
    if (typeof vnis === 'string') {
      subnets.release(this.#space);
      return waiting(`network ${name}: ${vnis}`, SUBNETS);
    }
    const given = spec?.ipam?.driver?.options ?? {};
    const ipamOptions = Object.keys(given).length === 0 ? {} : { [SERIAL_OPTION]: 'true', ...given };
    const stored: Network = {
      ...network,
      driverState: create(DriverSchema, {
        name: OVERLAY_DRIVER,
        options: { ...options, [VXLAN_IDS_OPTION]: vniText(vnis) },
      }),
      ipam: create(IPAMOptionsSchema, {
        driver: create(DriverSchema, { name: DEFAULT_IPAM_DRIVER, options: ipamOptions }),
        configs: [...subnets.configs],
      }),
    };
    return allocated(this.#keep(stored, subnets, vnis));
  }

  #keep(network: Network, subnets: NetworkSubnets | undefined, vnis: readonly bigint[]): Network {
    this.#networks.set(network.id, { network, subnets, vnis });
    if (isIngressNetwork(network) && network.id <= (this.#ingress?.id ?? network.id)) this.#ingress = network;
    return network;
  }

  /** Keeps an allocated network as the store returned it. */
  keepStored(network: Network): void {
    const known = this.#networks.get(network.id);
    if (known !== undefined) this.#keep(network, known.subnets, known.vnis);
  }

  /** Frees everything that the network has. Returns whether it had anything. */
  release(networkId: string): boolean {
    const known = this.#networks.get(networkId);
    if (known === undefined) return false;
    this.#networks.delete(networkId);
    if (this.#ingress?.id === networkId) this.#ingress = this.#nextIngress();
    known.subnets?.release(this.#space);
    for (const vni of known.vnis) this.#vnis.release(vni);
    return true;
  }

  #nextIngress(): Network | undefined {
    const all = [...this.#networks.values()].map(({ network }) => network).filter(isIngressNetwork);
    return all.sort((a, b) => (a.id < b.id ? -1 : 1))[0];
  }

  /** Takes the wanted address, or else the next free one. Returns it with the prefix length of its subnet. */
  takeAddress(networkId: string, wanted = ''): Allocation<string> {
    const known = this.#networks.get(networkId);
    if (known?.subnets === undefined) return notAllocated(networkId, known?.network);
    const name = known.network.spec?.annotations?.name ?? networkId;
    if (wanted === '') {
      const next = known.subnets.takeNext();
      return next === undefined ? waiting(`${NO_FREE_ADDRESS} ${name}`, addressOf(networkId)) : allocated(next);
    }
    const address = addressIn(wanted);
    if (address === undefined) return waiting(`${wanted} is not an address for network ${name}`, NOTHING);
    const taken = known.subnets.take(address);
    switch (taken.kind) {
      case 'taken':
        return allocated(taken.text);
      case 'outside':
        return waiting(`address ${wanted} is outside of the subnets of network ${name}`, NOTHING);
      case 'in-use':
        return waiting(`address ${wanted} is in use in network ${name}`, thisAddressOf(networkId, address.value));
    }
  }

  /** Whether {@link takeAddress} would find any address. */
  hasFreeAddress(networkId: string): boolean {
    return this.#networks.get(networkId)?.subnets?.hasFree() ?? false;
  }

  /** Usage of each subnet; undefined when the cluster does not assign the network's addresses. */
  usageOf(networkId: string): readonly SubnetUsage[] | undefined {
    return this.#networks.get(networkId)?.subnets?.usage();
  }

  /** Marks an address from the store as taken. */
  holdAddress(networkId: string, text: string): void {
    const address = addressIn(text);
    if (address !== undefined) this.#networks.get(networkId)?.subnets?.hold(address);
  }

  /** Frees an address. Returns it unless another object still holds it. */
  releaseAddress(networkId: string, text: string): FreedAddress | undefined {
    const address = addressIn(text);
    if (address === undefined) return undefined;
    const freed = this.#networks.get(networkId)?.subnets?.releaseAddress(address) ?? false;
    return freed ? { networkId, address: address.value } : undefined;
  }
}

/** The address in a text with or without prefix length. */
function addressIn(text: string): IpAddress | undefined {
  return parseIp(withoutPrefixLength(text));
}

function notAllocated(networkId: string, network: Network | undefined): Waiting {
  const name = network?.spec?.annotations?.name ?? networkId;
  return waiting(`network ${name} has no addresses yet`, networkItself(networkId));
}

/** Engines of every version expect both drivers to be set, even when empty. */
function nodeLocal(network: Network, driver: string): Network {
  return {
    ...network,
    driverState: create(DriverSchema, { name: driver.toLowerCase() }),
    ipam: create(IPAMOptionsSchema, { driver: create(DriverSchema) }),
  };
}

/** Subnets of an earlier allocation, or else the requested ones, or else one of IPv4. */
function wantedConfigs({ ipam, spec }: Network): readonly IPAMConfig[] {
  const stored = ipam?.configs ?? [];
  const wanted = stored.length > 0 ? stored : (spec?.ipam?.configs ?? []);
  return wanted.length > 0 ? wanted : [create(IPAMConfigSchema, { family: IPAMConfig_AddressFamily.IPV4 })];
}
