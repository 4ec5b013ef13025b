import { CachedReading } from './cached-reading.js';
import { DeviceEvents, GROUPS, isNewAddress } from './device-events.js';
import { listLinks, type Link } from './links.js';

/** Finds the MTU of this machine's device with an address. */
export class LinkMtu {
  readonly #events = new DeviceEvents(
    undefined,
    GROUPS.links | GROUPS.addresses | GROUPS.ipv6Addresses,
    (event) => !this.#isFound || !isNewAddress(event),
  );
  readonly #reading = new CachedReading<number | undefined>();
  #isFound = false;

  async of(address: string): Promise<number | undefined> {
    return this.#reading.get([address, this.#events.count()], async () => {
      // Some versions print an empty object for each other device.
      const links: readonly Partial<Link>[] = await listLinks(undefined, 'to', address);
      const mtu = links.find((link) => link.mtu !== undefined)?.mtu;
      this.#isFound = mtu !== undefined;
      return mtu;
    });
  }

  close(): void {
    this.#events.close();
  }
}
