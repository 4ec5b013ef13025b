import type { Upstream } from '../agent/exec/index.js';
import type { Diversion } from './items.js';
import type { NetworkView } from './view.js';

/**
 * The proxy's routes come from the leader, and may be outdated. A connection to an address that is no live task of its
 * service goes to another task, or else to the virtual address. All nodes choose the same task, for sticky sessions.
 */
export function diversionsOf(
  upstreams: readonly Upstream[],
  { serviceIds, endpoints }: Pick<NetworkView, 'serviceIds' | 'endpoints'>,
): readonly Diversion[] {
  const existing = new Set(endpoints);
  const isLive = ({ address, serviceId }: Upstream): boolean => serviceIds.get(address) === serviceId;
  const balancers = Map.groupBy(upstreams, ({ serviceId, balancer }) => `${serviceId} ${balancer}`);
  return [...balancers.values()].flatMap((all) => {
    const substitutes = all.filter((one) => one.isSubstitute && isLive(one));
    // The newest one is the first, and has the port of the current tasks.
    const virtual = all.find(({ address, virtualAddress }) => address === virtualAddress);
    return all
      .filter((one) => !isLive(one))
      .flatMap(({ address, port, serviceId, virtualAddress }, at): Diversion[] => {
        const owner = serviceIds.get(virtualAddress);
        const isReused = owner === undefined ? existing.has(virtualAddress) : owner !== serviceId;
        if (address === virtualAddress) return isReused ? [{ address, port, isGone: false }] : [];
        const target =
          substitutes[at % substitutes.length] ??
          (isReused ? undefined : (virtual ?? { address: virtualAddress, port }));
        return [{ address, port, ...(target && { to: keyOf(target) }), isGone: !existing.has(address) }];
      });
  });
}

/** The proxy may still use the earlier upstreams, so their addresses cannot pass to another service. */
export function withUpstreams(earlier: readonly Upstream[], wanted: readonly Upstream[]): readonly Upstream[] {
  const owners = new Map(earlier.map(({ address, serviceId }) => [address, serviceId]));
  const added = wanted.filter(({ address, serviceId }) => (owners.get(address) ?? serviceId) === serviceId);
  const keys = new Set(added.map(keyOf));
  return [...added, ...earlier.filter((one) => !keys.has(keyOf(one))).map((one) => ({ ...one, isSubstitute: false }))];
}

function keyOf({ address, port }: Pick<Upstream, 'address' | 'port'>): string {
  return `${address}:${port}`;
}
