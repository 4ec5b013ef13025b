import { ENCRYPTED_SOURCE_PORT, namesOf, TUNNEL_PREFIX, type FoundItem, type Item } from '../../overlay/index.js';
import { CachedReading } from './cached-reading.js';
import { DeviceEvents, GROUPS, isConfiguration } from './device-events.js';
import { addressesOf, BRIDGE, hostLink, OUT, uplinkName, type Link } from './links.js';
import { namespaceId, namespacePath } from './namespaces.js';
import { runTool } from './tools.js';

/** Each command prints one line. */
const LISTING = `ip -json -details address; ip -json neighbour show nud permanent; ip -json route; bridge -json fdb`;

type Listing = [
  links: Link[],
  neighbours: { readonly dst: string; readonly dev: string; readonly lladdr: string }[],
  routes: { readonly dst: string; readonly gateway?: string }[],
  forwards: { readonly mac: string; readonly ifname: string; readonly dst?: string }[],
];

/** The devices in a network's namespace, with their addresses and entries. It lists them only after a change. */
export class DeviceReader {
  readonly #events: DeviceEvents;
  /** Those of the machine's end of the uplink. */
  readonly #uplinkEvents: DeviceEvents;
  readonly #reading = new CachedReading<readonly FoundItem[]>();
  #namespaceId: number | undefined;

  constructor(private readonly key: string) {
    const groups = GROUPS.links | GROUPS.addresses | GROUPS.routes | GROUPS.neighbours;
    this.#events = new DeviceEvents(namespacePath(key), groups, isConfiguration);
    this.#uplinkEvents = new DeviceEvents(undefined, GROUPS.links, ({ body }) => body.includes(uplinkName(key)));
  }

  async read(): Promise<readonly FoundItem[]> {
    const namespace = namespacePath(this.key);
    const id = namespaceId(namespace);
    // Another program may have replaced the namespace.
    if (id !== this.#namespaceId) this.close();
    this.#namespaceId = id;
    const versions = [this.#events.count(), this.#uplinkEvents.count()];
    return this.#reading.get(versions, () => readDevices(namespace, this.key));
  }

  /** Lets go of the namespace until the next reading. */
  close(): void {
    this.#events.close();
    this.#uplinkEvents.close();
  }
}

async function readDevices(namespace: string, key: string): Promise<readonly FoundItem[]> {
  const lines = (await runTool(namespace, ['sh', '-ec', LISTING])).trim().split('\n');
  const [links, neighbours, routes, forwards] = lines.map((line): unknown => JSON.parse(line)) as Listing;
  const [bridge, out] = [BRIDGE, OUT].map((name) => links.find(({ ifname }) => ifname === name));
  const ports = links.filter((link) => link !== out).flatMap(portOf);
  const tunnels = new Set(namesOf(ports, 'tunnel'));
  const gateway = routes.find(({ dst }) => dst === 'default')?.gateway ?? '';
  return [
    bridge !== undefined && isUp(bridge) ? { kind: 'bridge', name: '', mac: bridge.address } : damaged('bridge', ''),
    ...addressesOf(bridge).map((name): Item => ({ kind: 'address', name })),
    ...ports,
    ...neighbours.flatMap(({ dst, dev: tunnel, lladdr: mac }): Item[] =>
      tunnels.has(tunnel) ? [{ kind: 'neighbour', name: `${dst} dev ${tunnel}`, tunnel, mac }] : [],
    ),
    ...forwards.flatMap(({ mac, ifname: tunnel, dst: host }): Item[] =>
      tunnels.has(tunnel) && host !== undefined
        ? [{ kind: 'forward', name: `${mac} dev ${tunnel}`, tunnel, host }]
        : [],
    ),
    ...(out === undefined ? [] : [uplinkOf(out, await hostLink(uplinkName(key)), gateway)]),
  ];
}

function portOf(link: Link): readonly FoundItem[] {
  const { ifname: name, mtu, master, linkinfo } = link;
  const isWhole = master === BRIDGE && isUp(link);
  if (linkinfo?.info_kind === 'veth') return [isWhole ? { kind: 'veth', name, mtu } : damaged('veth', name)];
  if (!name.startsWith(TUNNEL_PREFIX)) return [];
  const { id: vni = 0, port = 0, port_range: range, local = '', local6: source = local } = linkinfo?.info_data ?? {};
  const isEncrypted = range?.low === ENCRYPTED_SOURCE_PORT;
  return [isWhole ? { kind: 'tunnel', name, vni, port, source, mtu, isEncrypted } : damaged('tunnel', name)];
}

function uplinkOf(inner: Link, outer: Link | undefined, gateway: string): FoundItem {
  if (outer?.linkinfo?.info_slave_data?.hairpin !== true || !isUp(outer) || !isUp(inner)) return damaged('uplink', '');
  return { kind: 'uplink', name: '', bridge: outer.master ?? '', gateway, address: addressesOf(inner).join() };
}

function isUp({ flags }: Link): boolean {
  return flags.includes('UP');
}

function damaged(kind: Item['kind'], name: string): FoundItem {
  return { kind, name, isUnknown: true };
}
