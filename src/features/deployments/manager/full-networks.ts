import {
  EndpointSpec_ResolutionMode,
  isIngressNetwork,
  needsIngress,
  networkDriverScope,
  networkName,
  serviceNetworks,
  type Network,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { parseSubnet } from '../../../base/index.js';
import { clusterPools } from '../../../manager/allocator/index.js';
import { previewWords } from '../../../specs/preview-tasks.js';
import { by, type Index, type ReadTransaction } from '../../../store/index.js';
import { keepsAddress } from '../../ports/model/index.js';
import { routedPreviews } from '../../previews/model/size.js';
import { storedSettings } from '../../proxy/model/index.js';

/** Stands for the id of the ingress network. */
const INGRESS = '';

const USERS: Index<Service> = { keys: (service) => [...demandOf([service]).keys()], same: (a, b) => a.spec === b.spec };

/**
 * Returns a message for each network that would have too few IP addresses after a change, so that some tasks would wait
 * forever. Only addresses that are certain to be needed are counted.
 * @param tx must contain the networks as they are after the change.
 * @param before the services that change, before the change, and any others. A network is reported only if the change
 * raises its demand.
 */
export function fullNetworks(
  tx: ReadTransaction,
  before: readonly Service[],
  after: readonly Service[],
): readonly string[] {
  const [earlier, later] = [demandOf(before), demandOf(after)];
  const listed = new Set([...before, ...after].map(({ id }) => id));
  const { subnetSize } = clusterPools(tx.find('cluster', by.all())[0]);
  return [...later].flatMap(([key, own]) => {
    if (own <= (earlier.get(key) ?? 0)) return [];
    const network = key === INGRESS ? tx.find('network', by.all()).find(isIngressNetwork) : tx.get('network', key);
    if (network === undefined || networkDriverScope(network.spec?.driverConfig) !== 'global') return [];
    const others = tx.find('service', by.key(USERS, key)).filter(({ id }) => !listed.has(id));
    const needed = own + (demandOf(others).get(key) ?? 0);
    const capacity = capacityOf(network, subnetSize);
    // `needed` must stay below the capacity, because at least one node needs an address in the network too.
    if (needed < capacity) return [];
    return `network ${networkName(network)} has ${capacity} addresses, but its services need ${needed}, and each node one: ${remedyFor(tx, network)}`;
  });
}

function remedyFor(tx: ReadTransaction, network: Network): string {
  if (isIngressNetwork(network)) return 'publish fewer services, or create it again with a larger subnet';
  if (network.id !== storedSettings(tx)?.networkId)
    return 'write a larger subnet under its ipam.config, such as 10.20.0.0/16, and give it a new name if it exists';
  const move =
    'an admin can move the proxy to a larger subnet, such as with: swarmctl proxy enable --subnet 10.200.0.0/16';
  const previews = routedPreviews(tx);
  return previews.length === 0 ? move : `scale down or remove ${previewWords(previews)}, or ${move}`;
}

/** The number of addresses that the services need, by network id. */
function demandOf(services: readonly Service[]): ReadonlyMap<string, number> {
  const demand = new Map<string, number>();
  const add = (id: string, count: number): unknown => demand.set(id, (demand.get(id) ?? 0) + count);
  for (const { spec } of services) {
    const tasks = spec?.mode.case === 'replicated' ? Number(spec.mode.value.replicas) : 0;
    for (const { target } of serviceNetworks(spec)) add(target, addressesOf(spec, tasks));
    if (needsIngress(spec)) add(INGRESS, tasks + 1);
  }
  return demand;
}

function addressesOf(spec: ServiceSpec | undefined, tasks: number): number {
  if (keepsAddress(spec?.task)) return Math.max(tasks, 1);
  return spec?.endpoint?.mode === EndpointSpec_ResolutionMode.DNSRR ? tasks : tasks + 1;
}

/**
 * The number of IPv4 addresses that a network can assign: all but each subnet's first address, last address and
 * gateway. An `ip_range` does not lower the count, because static addresses may lie outside it.
 */
function capacityOf({ ipam, spec }: Network, defaultLength: number): number {
  const configs = (ipam?.configs.length ? ipam : spec?.ipam)?.configs ?? [];
  const lengths = configs
    .filter(({ subnet }) => !subnet.includes(':'))
    .map(({ subnet }) => parseSubnet(subnet)?.prefixLength || defaultLength);
  return (lengths.length > 0 ? lengths : [defaultLength]).reduce((sum, length) => sum + 2 ** (32 - length) - 3, 0);
}
