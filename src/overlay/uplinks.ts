import { formatIp, parseSubnet } from '../base/index.js';
import type { Facts } from './facts.js';

/** The addresses of ingress networks on the engine's bridge, by network id. Published ports need them. */
export function uplinkAddresses({ spec }: Facts): ReadonlyMap<string, string> {
  const addresses = new Map<string, string>();
  const subnet = parseSubnet(spec.wayOut?.subnet ?? '');
  if (subnet === undefined) return addresses;
  const size = 2 ** (32 - subnet.prefixLength);
  const start = Math.floor(Number(subnet.address.value) / size) * size;
  const taken = new Set([spec.wayOut?.gateway]);
  for (const { plan } of Object.values(spec.networks).filter((network) => network.plan.isIngress)) {
    // Engines assign addresses from the start of a subnet. The network's number picks one in the other half.
    for (let at = size - 2 - (plan.subnets[0].vni % (size / 2)); at > 0 && !addresses.has(plan.id); at--) {
      const address = formatIp({ version: 4, value: BigInt(start + at) });
      if (!taken.has(address)) addresses.set(plan.id, address);
      taken.add(address);
    }
  }
  return addresses;
}
