import { withoutPrefixLength } from '../../base/index.js';
import { itemsOf, namesOf, type FoundItem, type ItemId } from '../../overlay/index.js';

/** What answers ARP requests for an address: a tunnel, the bridge, or a container on this node. */
type Holder = 'tunnel' | 'bridge' | 'container';

interface Entry {
  readonly address: string;
  readonly holder: Holder;
  readonly mac: string;
}

/**
 * The last MAC address of each address in a network. An address that nothing holds stays known, because ARP caches
 * outlast the time between two holders. So the size of the network's subnets is the limit.
 */
export class KnownMacs {
  readonly #entries = new Map<string, Entry>();
  #bridgeMac = '';

  /** Notes items that were found or changed. Returns the addresses for which an ARP cache may be wrong now. */
  note(present: readonly FoundItem[], removed: readonly ItemId[] = []): readonly string[] {
    const outdated = new Set<string>();
    this.#bridgeMac = itemsOf(present, 'bridge')[0]?.mac ?? this.#bridgeMac;
    for (const entry of entriesIn(present, this.#bridgeMac)) {
      const earlier = this.#entries.get(entry.address);
      if (earlier !== undefined && earlier.mac !== entry.mac) outdated.add(entry.address);
      this.#entries.set(entry.address, entry);
    }
    // A holder that stayed beside its successor has answered until now.
    for (const { address, holder } of entriesEndedBy(removed)) {
      const latest = this.#entries.get(address);
      if (latest !== undefined && latest.holder !== holder) outdated.add(address);
    }
    return [...outdated];
  }
}

function entriesIn(items: readonly FoundItem[], bridgeMac: string): readonly Entry[] {
  return [
    ...itemsOf(items, 'local-mac').map(({ name, mac }): Entry => ({ address: name, holder: 'container', mac })),
    ...itemsOf(items, 'neighbour').map(({ name, mac }): Entry => ({ ...ofTunnel(name), mac })),
    ...namesOf(items, 'address').map((name): Entry => ({ ...ofBridge(name), mac: bridgeMac })),
  ];
}

function entriesEndedBy(removed: readonly ItemId[]): readonly Omit<Entry, 'mac'>[] {
  return [...namesOf(removed, 'neighbour').map(ofTunnel), ...namesOf(removed, 'address').map(ofBridge)];
}

/** @param name of a neighbour: `ADDRESS dev TUNNEL`. */
function ofTunnel(name: string): Omit<Entry, 'mac'> {
  return { address: name.split(' ')[0] ?? '', holder: 'tunnel' };
}

function ofBridge(name: string): Omit<Entry, 'mac'> {
  return { address: withoutPrefixLength(name), holder: 'bridge' };
}
