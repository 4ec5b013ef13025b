import { formatIp, parseSubnet } from '../base/index.js';
import type { Facts } from './facts.js';
import { namesOf } from './items.js';
import { networkPlace } from './machine.js';
import { MACVLAN_VETH } from './plan.js';

/**
 * The addresses of networks on the engine's bridge, by network id. The ingress network needs one for published ports,
 * and containers on a macvlan leave through their network.
 */
export function uplinkAddresses({ spec, found }: Facts): ReadonlyMap<string, string> {
  const addresses = new Map<string, string>();
  const subnet = parseSubnet(spec.wayOut?.subnet ?? '');
  if (subnet === undefined) return addresses;
  const size = 2 ** (32 - subnet.prefixLength);
  const start = Math.floor(Number(subnet.address.value) / size) * size;
  const taken = new Set([spec.wayOut?.gateway]);
  const plans = Object.values(spec.networks).map(({ plan }) => plan);
  for (const plan of plans.sort((a, b) => Number(b.isIngress) - Number(a.isIngress))) {
    const hasMacvlan = namesOf(found(networkPlace(plan)) ?? [], 'veth').includes(MACVLAN_VETH);
    if (!plan.isIngress && (plan.isInternal || !hasMacvlan)) continue;
    // Engines assign addresses from the start of a subnet. The network's number picks one in the other half.
    for (let at = size - 2 - (plan.subnets[0].vni % (size / 2)); at > 0 && !addresses.has(plan.id); at--) {
      const address = formatIp({ version: 4, value: BigInt(start + at) });
      if (!taken.has(address)) addresses.set(plan.id, address);
      taken.add(address);
    }
  }
  return addresses;
}
