import type { LocalEndpoint, NetworkFacts } from './facts.js';
import { namesOf, type FoundItem, type Item } from './items.js';
import type { NetworkView } from './view.js';

interface IsolationFacts extends Pick<NetworkFacts, 'network' | 'endpoints' | 'isComplete'> {
  readonly view: Pick<NetworkView, 'isSynced' | 'proxies' | 'balancers'>;
  readonly found: readonly FoundItem[];
}

/**
 * The veth pairs of a network. In the proxy's network, any but the proxy's come with the rules that keep them apart.
 * Those rules close a veth pair that they do not name.
 */
export function withIsolation(veths: readonly Item[], facts: IsolationFacts): readonly FoundItem[] {
  const { network, view, endpoints, found, isComplete } = facts;
  const rules = found.filter(({ kind }) => kind === 'isolation');
  const existing = namesOf(found, 'veth');
  const owned = endpoints.filter(({ owner }) => owner !== undefined);
  const hasOrphans = existing.some((veth) => !owned.some(({ cable }) => cable === veth));
  const isProxyNetwork = view.proxies.length > 0 || owned.some((one) => isProxy(one) || one.owner?.attachment.added);
  if (!isProxyNetwork) return hasOrphans ? [...rules, ...veths] : veths;
  const proxies = owned.filter(isProxy);
  const hasOnlyProxies = [...existing, ...namesOf(veths, 'veth')].every((veth) =>
    proxies.some(({ cable }) => cable === veth),
  );
  if (hasOnlyProxies) return veths;
  // New rules would cut off the proxies and tasks that are not known yet. Until then, nothing more is connected.
  const awaitsOwners = hasOrphans && !isComplete && rules.some((item) => 'isUnknown' in item);
  if (!view.isSynced || awaitsOwners) return [...rules, ...veths.filter(({ name }) => existing.includes(name))];
  const bridged = ({ cable: device, address, mac }: LocalEndpoint) => ({ device, address, mac });
  const isolation: Item = {
    kind: 'isolation',
    name: '',
    tasks: owned.filter((one) => !isProxy(one)).map(bridged),
    proxies: proxies.map(bridged),
    remote: [...view.proxies, ...view.balancers],
    ownAddresses: [network.balancer, ...network.plan.subnets.map(({ gateway }) => gateway)],
  };
  return [isolation, ...veths];
}

export function isProxy({ owner }: LocalEndpoint): boolean {
  return owner?.attachment.role === 'proxy';
}
