import { withoutPrefixLength } from '../../base/index.js';
import { itemsOf, namesOf, type FoundItem, type ItemId } from '../../overlay/index.js';

/** What answers ARP requests for an address: a tunnel, the bridge, or a container on this node. */
type Holder = 'tunnel' | 'bridge' | 'container';

interface Claim {
  readonly address: string;
  readonly holder: Holder;
  readonly mac: string;
}

/**
 * The last MAC address of each address in a network. An address that nothing holds stays known, because ARP caches
 * outlast the time between two holders. So the size of the network's subnets is the limit.
 */
export class KnownMacs {
  readonly #claims = new Map<string, Claim>();
  #bridgeMac = '';

  /** Notes items that were found or changed. Returns the addresses for which an ARP cache may be wrong now. */
  note(present: readonly FoundItem[], removed: readonly ItemId[] = []): readonly string[] {
    const outdated = new Set<string>();
    this.#bridgeMac = itemsOf(present, 'bridge')[0]?.mac ?? this.#bridgeMac;
    for (const claim of claimsIn(present, this.#bridgeMac)) {
      const earlier = this.#claims.get(claim.address);
      if (earlier !== undefined && earlier.mac !== claim.mac) outdated.add(claim.address);
      this.#claims.set(claim.address, claim);
    }
    // A holder that stayed beside its successor has answered until now.
    for (const { address, holder } of claimsEndedBy(removed)) {
      const latest = this.#claims.get(address);
      if (latest !== undefined && latest.holder !== holder) outdated.add(address);
    }
    return [...outdated];
  }
}

function claimsIn(items: readonly FoundItem[], bridgeMac: string): readonly Claim[] {
  const local = itemsOf(items, 'balancer').flatMap(({ localEndpoints }) => localEndpoints);
  return [
    ...local.map(({ address, mac }): Claim => ({ address, holder: 'container', mac })),
    ...itemsOf(items, 'neighbour').map(({ name, mac }): Claim => ({ ...ofTunnel(name), mac })),
    ...namesOf(items, 'address').map((name): Claim => ({ ...ofBridge(name), mac: bridgeMac })),
  ];
}

function claimsEndedBy(removed: readonly ItemId[]): readonly Omit<Claim, 'mac'>[] {
  return [...namesOf(removed, 'neighbour').map(ofTunnel), ...namesOf(removed, 'address').map(ofBridge)];
}

/** @param name of a neighbour: `ADDRESS dev TUNNEL`. */
function ofTunnel(name: string): Omit<Claim, 'mac'> {
  return { address: name.split(' ')[0] ?? '', holder: 'tunnel' };
}

function ofBridge(name: string): Omit<Claim, 'mac'> {
  return { address: withoutPrefixLength(name), holder: 'bridge' };
}
