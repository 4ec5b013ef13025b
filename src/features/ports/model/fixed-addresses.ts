import {
  hasEnded,
  nameOf,
  networkDriverScope,
  networkName,
  nodeName,
  serviceNetworks,
  type Network,
  type NetworkAttachment,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { formatIp, invalid, parseSubnet, withoutPrefixLength } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { ADDRESS_LABEL } from './labels.js';
import { fixedAddressesOf, isInSubnet } from './own-address.js';

type SuccessorOf = ((service: Service) => ServiceSpec | undefined) | undefined;

/** Refuses a fixed address that the allocator could not give the service, whose tasks would then wait forever. */
export function checkFixedAddresses(tx: ReadTransaction, spec: ServiceSpec, successorOf: SuccessorOf): void {
  const addresses = fixedAddressesOf(spec.task);
  if (addresses.length === 0) return;
  const networks = serviceNetworks(spec).flatMap(({ target }) => tx.get('network', target) ?? []);
  const served = new Set<Network>();
  for (const address of addresses) {
    const wrong = (problem: string): Error => invalid(`address ${address} (ipv4_address, ${ADDRESS_LABEL}) ${problem}`);
    const network = networks.find(
      (one) => networkDriverScope(one.spec?.driverConfig) === 'global' && subnetOf(one, address) !== undefined,
    );
    if (network === undefined) {
      throw wrong("is in no subnet of the service's overlay networks: correct it, or give the network that subnet");
    }
    if (served.has(network)) throw wrong(`is the second in network ${networkName(network)}: name only one`);
    served.add(network);
    const holder =
      purposeOf(network, address) ?? holderOf(tx, network, address, spec.annotations?.name ?? '', successorOf);
    if (holder !== undefined) throw wrong(`belongs to ${holder} in network ${networkName(network)}: choose another`);
  }
}

function subnetOf({ ipam, spec }: Network, address: string) {
  return (ipam?.configs.length ? ipam : spec?.ipam)?.configs.find(({ subnet }) => isInSubnet(address, subnet));
}

function purposeOf(network: Network, address: string): string | undefined {
  const config = subnetOf(network, address);
  const subnet = parseSubnet(config?.subnet ?? '');
  const range = parseSubnet(config?.range ?? '');
  if (config === undefined || subnet === undefined) return undefined;
  const size = 1n << BigInt(32 - subnet.prefixLength);
  const first = subnet.address.value - (subnet.address.value % size);
  const text = (value: bigint): string => formatIp({ version: 4, value });
  if ([text(first), text(first + size - 1n)].includes(address)) return 'the subnet itself';
  // A gateway that the allocator has yet to choose will be the first address that it may give.
  const lowest = range !== undefined && range.address.value > first ? range.address.value : first + 1n;
  if (address === (withoutPrefixLength(config.gateway) || text(lowest))) return 'the gateway';
  return Object.values(config.reserved).includes(address) ? 'an auxiliary address' : undefined;
}

/** The service or node that has the address. The tasks of a removed service do not count: they are about to stop. */
function holderOf(
  tx: ReadTransaction,
  { id }: Network,
  address: string,
  ownName: string,
  successorOf: SuccessorOf,
): string | undefined {
  const isIt = (text: string): boolean => withoutPrefixLength(text) === address;
  const hasIt = (attachments: readonly NetworkAttachment[]): boolean =>
    attachments.some(({ network, addresses }) => network?.id === id && addresses.some(isIt));
  const services = tx
    .find('service', by.all())
    .filter((service) => nameOf(service) !== ownName)
    .map((service) => ({ ...service, spec: successorOf?.(service) ?? service.spec }));
  const service = services.find(
    ({ id: serviceId, spec, endpoint }) =>
      (fixedAddressesOf(spec?.task).includes(address) && serviceNetworks(spec).some(({ target }) => target === id)) ||
      endpoint?.virtualIps.some(({ networkId, addr }) => networkId === id && isIt(addr)) === true ||
      tx.find('task', by.service(serviceId)).some((task) => !hasEnded(task) && hasIt(task.networks)),
  );
  if (service !== undefined) return `service ${nameOf(service)}`;
  const node = tx.find('node', by.all()).find(({ attachments }) => hasIt(attachments));
  return node && `node ${nodeName(node)}`;
}
