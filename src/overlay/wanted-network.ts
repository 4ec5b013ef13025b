import { withOthers } from './difference.js';
import type { NetworkFacts, OwnAddress } from './facts.js';
import { namesOf, type FoundItem, type Item } from './items.js';
import type { GatewayBridge } from './node-spec.js';
import { innerMtu, macOf, versionOf, type OverlayPlan } from './plan.js';
import { keptAtBalancer } from './wanted-clients.js';
import { withIsolation } from './wanted-isolation.js';

/** The items in a network's namespace. Undefined while too little is known. */
export function wantedNetwork(facts: NetworkFacts): readonly FoundItem[] | undefined {
  const { network, node, source, gatewayBridge, view, found, endpoints, isComplete } = facts;
  const { plan, balancer } = network;
  if (found === undefined) return undefined;
  const nameServers = plan.isIngress
    ? []
    : plan.subnets.map(({ gateway }): Item => ({ kind: 'name-server', name: gateway }));
  if (node === undefined || source === undefined || view === undefined || balancer === '') {
    return found.length === 0 ? undefined : withOthers(nameServers, found);
  }
  const mtu = innerMtu(plan, versionOf(source));
  const { services } = view;
  // A task may still have the address that its service's next tasks share.
  const taken = new Set([...view.endpoints, ...endpoints.map(({ address }) => address)]);
  const virtual = services.map(({ virtualAddress }) => virtualAddress).filter((address) => !taken.has(address));
  const addresses = new Set([
    ...plan.subnets.map(({ gateway, prefixLength }) => `${gateway}/${prefixLength}`),
    ...[balancer, ...virtual].map((address) => `${address}/32`),
  ]);
  const known = new Set([...endpoints, ...facts.lost].map(({ cable }) => cable));
  const kept = namesOf(found, 'veth').filter((name) => !isComplete && !known.has(name));
  const names = new Set([...kept, ...endpoints.map(({ cable }) => cable)]);
  const veths = [...names].map((name): Item => ({ kind: 'veth', name, mtu }));
  const items: FoundItem[] = [
    // With this MAC address, the ARP caches on other nodes stay right after a reboot.
    { kind: 'bridge', name: '', mac: macOf(balancer) },
    { kind: 'tuning', name: '' },
    ...[...addresses].map((name): Item => ({ kind: 'address', name })),
    ...withIsolation(veths, { network, view, endpoints, found, isComplete }),
    ...clampOf(plan, source, facts.linkMtu),
    ...(facts.maySend
      ? [...tunnelsOf(plan, node, source, mtu), ...view.routes]
      : found.filter((item) => item.kind === 'tunnel' || 'tunnel' in item)),
    ...(gatewayBridge === undefined
      ? found.filter(({ kind }) => kind === 'uplink')
      : uplinkOf(gatewayBridge, facts.uplink)),
    ...nameServers,
  ];
  // The rules and entries of an earlier run serve until the other nodes have been heard.
  if (!view.isSynced) return withOthers(items, found);
  const { isInternal } = plan;
  const ports = keptAtBalancer(view.ports, gatewayBridge);
  const balancing = { balancer, isInternal, services, ports, endpoints: view.endpoints };
  return [...items, ...view.localMacs, { kind: 'balancer', name: '', ...balancing }];
}

function clampOf(plan: OverlayPlan, source: string, linkMtu = Infinity): readonly Item[] {
  if (linkMtu >= plan.outerMtu) return [];
  return [{ kind: 'clamp', name: '', mtu: innerMtu({ ...plan, outerMtu: linkMtu }, versionOf(source)) }];
}

function tunnelsOf({ subnets, isEncrypted }: OverlayPlan, node: OwnAddress, own: string, mtu: number): readonly Item[] {
  // Behind NAT the routes choose the source. But policies match only one, and without one a tunnel uses IPv4.
  const source = own === node.dataHost || isEncrypted || versionOf(own) === 6 ? own : '';
  const port = node.vxlanPort;
  return subnets.map(({ tunnel: name, vni }) => ({ kind: 'tunnel', name, vni, port, source, mtu, isEncrypted }));
}

function uplinkOf({ bridge, subnet, gateway }: GatewayBridge, address: string | undefined): readonly Item[] {
  if (address === undefined) return [];
  return [{ kind: 'uplink', name: '', bridge, gateway, address: `${address}/${subnet.split('/')[1]}` }];
}
