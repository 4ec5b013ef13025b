import { isDeepStrictEqual } from 'node:util';

import { itemKey, namesOf, type FoundItem, type Item, type ItemOf } from './items.js';
import type { Changes } from './machine.js';

/** The changes that turn the found items of a place into the wanted ones. A wanted item that is unknown stays. */
export function difference(wanted: readonly FoundItem[], found: readonly FoundItem[]): Changes {
  // Most decisions leave most places as they are.
  if (isDeepStrictEqual(wanted, found)) return { put: [], remove: [] };
  const existing = new Map(found.map((item) => [itemKey(item), item]));
  const keys = new Set(wanted.map(itemKey));
  const known = wanted.filter((item): item is Item => !('isUnknown' in item));
  const changed = new Set(known.filter((item) => !matches(item, existing.get(itemKey(item)))));
  const surplus = found.filter((item) => !keys.has(itemKey(item)));
  const emptied = new Set(namesOf([...changed, ...surplus], 'tunnel'));
  const goesWithTunnel = (item: FoundItem): boolean => 'tunnel' in item && emptied.has(item.tunnel);
  // The kernel cannot overwrite an association.
  const replaced = [...changed].filter((item) => item.kind === 'association' && existing.has(itemKey(item)));
  return {
    put: known.filter((item) => changed.has(item) || goesWithTunnel(item)),
    remove: [...surplus.filter((item) => !goesWithTunnel(item)), ...replaced],
  };
}

/** The items of the first list, and those of the second that it does not name. */
export function withOthers(first: readonly FoundItem[], second: readonly FoundItem[]): readonly FoundItem[] {
  const keys = new Set(first.map(itemKey));
  return [...first, ...second.filter((item) => !keys.has(itemKey(item)))];
}

function matches(wanted: Item, found: FoundItem | undefined): boolean {
  if (found === undefined) return false;
  if (wanted.kind === 'balancer' && 'endpoints' in found) return balancesAs(wanted, found);
  return wanted.kind === 'association' ? !('isUnknown' in found) : isDeepStrictEqual(wanted, found);
}

/** A new endpoint has no balanced connections that the rules could reset, so they need it only once they send to it. */
function balancesAs(wanted: ItemOf<'balancer'>, found: ItemOf<'balancer'>): boolean {
  const existing = new Set(wanted.endpoints);
  const hasLostNone = found.endpoints.every((address) => existing.has(address));
  return hasLostNone && isDeepStrictEqual({ ...wanted, endpoints: found.endpoints }, found);
}
