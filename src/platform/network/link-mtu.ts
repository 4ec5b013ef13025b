import { CachedReading } from './cached-reading.js';
import { DeviceEvents, deviceIndexOf, GROUPS, isNewAddress } from './device-events.js';
import { listLinks, type Link } from './links.js';

/** Finds the MTU of this machine's device with an address. */
export class LinkMtu {
  readonly #events = new DeviceEvents(
    undefined,
    GROUPS.links | GROUPS.addresses | GROUPS.ipv6Addresses,
    (event) => this.#index === undefined || (deviceIndexOf(event) === this.#index && !isNewAddress(event)),
  );
  readonly #reading = new CachedReading<number | undefined>();
  /** The index of the device that had the address at the last reading. */
  #index: number | undefined;

  async of(address: string): Promise<number | undefined> {
    return this.#reading.get([address, this.#events.count()], async () => {
      // Some versions print an empty object for each other device.
      const links: readonly Partial<Link>[] = await listLinks(undefined, 'to', address);
      const link = links.find(({ mtu }) => mtu !== undefined);
      this.#index = link?.ifindex;
      return link?.mtu;
    });
  }

  close(): void {
    this.#events.close();
  }
}
