import { createHash } from 'node:crypto';

import { Code, parseIp, SwarmError, withoutPrefixLength } from '../../base/index.js';
import { itemsOf, namesOf, type Changes, type FoundItem, type ItemOf } from '../../overlay/index.js';
import { CachedReading } from './cached-reading.js';
import { addressesOf, type Link } from './links.js';
import { NativeSockets } from './native-sockets.js';
import { askKernelInBackground, NETLINK_ROUTE } from './netlink.js';
import { notFrom, TABLE } from './rules.js';
import { hasSettings, putSettings } from './settings.js';
import { chain, Table, type Rules } from './tables.js';
import { runBatch, runTool } from './tools.js';

/** Tells our routing rules from those of the container. It precedes the ones that VPN programs choose. */
const PRIORITY = 53;

const SETTINGS = {
  // A strict rp_filter then finds the client behind the device that its packets come from.
  'ipv4/conf/all/src_valid_mark': 1,
  // Connections then have the MTU of the ingress network from their start.
  'ipv4/tcp_fwmark_accept': 1,
};

/** The netlink queries for IPv4's routes and routing rules. */
const RTM_GETROUTE = 26;
const RTM_GETRULE = 34;
const ALL_OF_IPV4 = Buffer.of(2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0);

/** Each command prints one line. */
const LISTING = 'ip -json address; ip -4 -json route show table all; ip -json rule';

type Listing = [
  links: Link[],
  routes: { readonly dst: string; readonly dev?: string; readonly table?: string }[],
  rules: { readonly priority: number; readonly table: string }[],
];

type Wanted = ItemOf<'return-routes'>;

interface Routing {
  readonly links: readonly Link[];
  readonly defaultDevice: string | undefined;
  /** The routing tables that have a rule of ours, and those that have a default route. */
  readonly ruled: readonly string[];
  readonly routed: readonly string[];
}

/**
 * Sends a container's answers back through the node at which their connection has entered. The MAC address of the
 * sender tells that node. Its address, as a number, is the mark of the connection and the name of a routing table.
 */
export class ReturnRoutes {
  #routing: Routing = { links: [], defaultDevice: undefined, ruled: [], routed: [] };
  readonly #reading = new CachedReading<Routing>();
  readonly #table = new Table('return-routes', `${TABLE}-clients`, (item) => markRules(item, this.#routing));

  async read(namespace: string): Promise<readonly FoundItem[]> {
    // Most containers never have such routes.
    if (this.#routing.links.length === 0) return [];
    const found = await this.#table.read(namespace);
    const [item] = itemsOf(found, 'return-routes');
    if (item === undefined) return found;
    // Routes that cannot be listed count as damaged, so that the container's other rules are still kept.
    const isWhole = await this.#isWhole(namespace, item).catch(() => false);
    return isWhole ? found : [{ kind: item.kind, name: '', isUnknown: true }];
  }

  async #isWhole(namespace: string, item: ItemOf<'return-routes'>): Promise<boolean> {
    const routing = await this.#reading.get([await routingVersion(namespace)], () => readRouting(namespace));
    const isSame = routing.defaultDevice === this.#routing.defaultDevice && routeChanges(item, routing).length === 0;
    return isSame && hasSettings(namespace, SETTINGS);
  }

  async apply(namespace: string, changes: Changes): Promise<void> {
    const [item] = itemsOf(changes.put, 'return-routes');
    if (item === undefined && namesOf(changes.remove, 'return-routes').length === 0) return;
    this.#routing = await readRouting(namespace);
    if (item !== undefined) await putSettings(namespace, SETTINGS);
    const lines = item === undefined ? this.#routing.ruled.flatMap(removal) : routeChanges(item, this.#routing);
    await runBatch(namespace, 'ip', lines);
    await this.#table.apply(namespace, changes);
  }
}

/**
 * A hash of the routes and routing rules. The routes include the container's own addresses. A socket for the kernel's
 * reports would keep the namespace alive after the container has ended.
 */
async function routingVersion(namespace: string): Promise<string | undefined> {
  const native = NativeSockets.shared();
  if (native === undefined) return undefined;
  const hash = createHash('sha256');
  for (const type of [RTM_GETROUTE, RTM_GETRULE]) {
    const query = { protocol: NETLINK_ROUTE, type, isList: true, body: ALL_OF_IPV4 };
    for (const { body } of (await askKernelInBackground(native, namespace, query)) ?? []) hash.update(body);
  }
  return hash.digest('hex');
}

async function readRouting(namespace: string): Promise<Routing> {
  const lines = (await runTool(namespace, ['sh', '-ec', LISTING])).trim().split('\n');
  const [links, routes, rules] = lines.map((line): unknown => JSON.parse(line)) as Listing;
  const defaults = routes.filter(({ dst }) => dst === 'default');
  return {
    links,
    defaultDevice: defaults.find(({ table = 'main' }) => table === 'main')?.dev,
    ruled: rules.filter(({ priority }) => priority === PRIORITY).map(({ table }) => table),
    routed: defaults.flatMap(({ table }) => table ?? []),
  };
}

function routeChanges(item: Wanted, { links, ruled, routed }: Routing): readonly string[] {
  const device = deviceOf(item, links);
  const gateways = new Map(item.entries.map(({ address }) => [`${numberOf(address)}`, address]));
  return [
    ...[...gateways].flatMap(([table, gateway]) => [
      ...(routed.includes(table) ? [] : [`route replace default via ${gateway} dev ${device} onlink table ${table}`]),
      ...(ruled.includes(table) ? [] : [`rule add priority ${PRIORITY} fwmark ${table} table ${table}`]),
    ]),
    ...ruled.filter((table) => !gateways.has(table)).flatMap(removal),
  ];
}

function removal(table: string): readonly string[] {
  return [`route delete default table ${table}`, `rule delete priority ${PRIORITY} table ${table}`];
}

function markRules(item: Wanted, routing: Routing): Rules {
  const { entries, subnets, udpPorts } = item;
  const device = deviceOf(item, routing.links);
  const fromClient = `iifname "${device}" ${notFrom(subnets)}`;
  const byEntry = (valueOf: (address: string) => number): string =>
    `ether saddr map { ${entries.map(({ mac, address }) => `${mac} : ${valueOf(address)}`).join(', ')} }`;
  // A client may use one port for two nodes. With a zone for each node, the kernel gives the second another port.
  const zone = byEntry((address) => 1 + (numberOf(address) % 65_535));
  const marks = entries.map(({ address }) => numberOf(address)).join(', ');
  const datagrams = udpPorts.length === 0 ? [] : toAnsweringAddress(device, routing);
  const chains = [
    chain('entries', 'filter hook prerouting priority raw', [
      `${fromClient} ct original zone set ${zone} meta mark set ${byEntry(numberOf)} accept`,
      // The node has just joined. The answer would leave by the default route.
      `${fromClient} drop`,
    ]),
    chain('connections', 'nat hook prerouting priority dstnat - 10', [
      `${fromClient} ct mark set meta mark`,
      ...datagrams.map((rule) => `${fromClient} udp dport { ${udpPorts.join(', ')} } ${rule}`),
    ]),
    chain('answers', 'route hook output priority mangle', [`ct mark { ${marks} } meta mark set ct mark`]),
  ];
  return { chains };
}

/** A UDP server answers from the address that its ordinary routes choose, so the question must have gone there too. */
function toAnsweringAddress(ingressDevice: string, { links, defaultDevice }: Routing): readonly string[] {
  const others = links.filter(({ ifname }) => !['lo', ingressDevice, defaultDevice].includes(ifname));
  const to = (address: string): string => `dnat to ${withoutPrefixLength(address)}`;
  return [
    ...others.flatMap(addressesOf).map((address) => `ip saddr ${address} ${to(address)}`),
    ...addressesOf(links.find(({ ifname }) => ifname === defaultDevice)).map(to),
  ];
}

function deviceOf({ address }: Wanted, links: readonly Link[]): string {
  const link = links.find((one) => addressesOf(one).some((own) => own.startsWith(`${address}/`)));
  // The container can rename its devices, and the name becomes part of commands.
  if (link !== undefined && /^[\w.-]+$/.test(link.ifname)) return link.ifname;
  throw new SwarmError(Code.FAILED_PRECONDITION, `the container has no usable device with the address ${address}`);
}

function numberOf(address: string): number {
  return Number(parseIp(address)?.value ?? 0n);
}
