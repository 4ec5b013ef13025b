import { withoutPrefixLength } from '../../base/index.js';
import { RELAYED_SUBNET } from '../../features/ports/model/index.js';
import type { BalancedService, Balancing, ItemOf, Port, PublishedPort } from '../../overlay/index.js';
import { BRIDGE, OUT } from './links.js';
import { chain, tableText, type Rules } from './tables.js';

export const TABLE = 'ip swarmkit-ts';

/** Marks balanced connections, so that their replies return through this machine. */
export const MARK = '0x53574b';

export const ACCEPT_MARK_REMEDY = `add "bridge-accept-fwmark": "${MARK}" to /etc/docker/daemon.json and restart Docker, or start dockerd with --bridge-accept-fwmark=${MARK}`;

/** How long a connection may wait for an answer after the client has ended its side. The kernel's default is 60. */
export const HALF_CLOSED_S = 3_600;

/** Sets that for our connections alone. Not every kernel has such objects. */
export const CONNTRACK_TIMEOUT = `ct timeout patience { protocol tcp; l3proto ip; policy = { close_wait: ${HALF_CLOSED_S} }; }`;

/**
 * For UDP, the kernel keeps sending packets between the same two ports to the first destination, until the sender
 * pauses. When that task is gone, the flow must start again. It then gets a random zone of connection tracking, where
 * the kernel has no record of it. This map stores the zones of such flows.
 */
const ZONES = 'udp_zones';
const FLOW = 'ip saddr . udp sport . ip daddr . udp dport';
const ZONES_MAP = `  map ${ZONES} {
    typeof ${FLOW} : ct zone
    flags dynamic,timeout
    timeout 10m
    size 65535
  }
`;
/** For an existing entry, the update only extends its lifetime and ignores the value. */
const ENTER_ZONE = `ct original zone set ${FLOW} map @${ZONES} update @${ZONES} { ${FLOW} : 0 }`;
const BEGIN_ANEW = `delete @${ZONES} { ${FLOW} : 0 } add @${ZONES} { ${FLOW} : numgen random mod 65535 offset 1 }`;

/** The rules for a network's namespace. They distribute connections over the tasks in turn. */
export function balancerRules({ isInternal, balancer, services, ports, endpoints }: Balancing): Rules {
  const toGone = `ct mark ${MARK} ct direction original ip daddr != { ${[balancer, ...endpoints].join(', ')} }`;
  const chains = [
    chain('zones', 'filter hook prerouting priority raw', [ENTER_ZONE]),
    chain('strayed', 'filter hook prerouting priority mangle', [
      ...strayedToServices(services),
      ...strayedToPorts(ports),
    ]),
    chain('services', 'nat hook prerouting priority dstnat - 10', destinationRules(services, ports)),
    chain('closed', 'filter hook forward priority filter', [
      // From outside, only connections to published ports may enter.
      `iifname "${OUT}" ct state new ct mark != ${MARK} drop`,
      ...(isInternal ? [`oifname "${OUT}" ct state new reject`] : []),
      `${toGone} meta l4proto tcp reject with tcp reset`,
    ]),
    chain('answers', 'nat hook postrouting priority srcnat - 10', [
      ...keptSources(ports),
      `oifname "${BRIDGE}" ct mark ${MARK} snat to ${balancer}`,
      `oifname "${OUT}" masquerade`,
    ]),
  ];
  return { objects: [ZONES_MAP], chains };
}

/** Rules of every kind, in a table of their own, to find out whether this machine accepts them. */
export function sampleRules(): string {
  const [balancer, virtualAddress, ...backends] = ['192.0.2.1', '192.0.2.2', '192.0.2.3', '192.0.2.4'] as const;
  const services = [{ virtualAddress, backends }];
  const ports = [{ protocol: 'udp', port: 53, targets: backends.map((address) => ({ address, port: 53 })) }] as const;
  const rules = balancerRules({ isInternal: true, balancer, services, ports, endpoints: backends });
  return tableText(`${TABLE}-check`, rules, 'check');
}

/** The rules for this machine, which forward published ports to the ingress network. */
export function entranceRules(
  { bridge, address, ports, kept, hasRelays }: ItemOf<'entrance'>,
  hasConntrackTimeout: boolean,
): Rules {
  const published = ports.map((port) => `${toPort(port)} ct mark set ${MARK} dnat to ${address}`);
  // Clients may have sent packets before the port was published.
  const strayed = strayedToPorts(ports.map((port) => ({ ...port, targets: [{ address, port: port.port }] })));
  const entering = `oifname "${bridge}" ct mark ${MARK}`;
  const unchanged = kept?.ports.map(
    ({ protocol, port }) => `${entering} ${protocol} dport ${port} ${notFrom(kept.outside)} accept`,
  );
  // Only root may send from the relayed subnet, because tasks believe the headers that come from there.
  const relayed = hasRelays
    ? [`oifname "${bridge}" ct original ip daddr ${address} ip saddr 127.0.0.0/8 meta skuid 0`]
    : [];
  const moved = relayed.map(
    (rule) => `${rule} snat to ip saddr & 0.255.255.255 | ${withoutPrefixLength(RELAYED_SUBNET)}`,
  );
  const timeoutRules = (hasConntrackTimeout ? [`ct mark ${MARK}`, ...relayed] : []).map(
    (rule) => `${rule} ct state new meta l4proto tcp ct timeout set "patience"`,
  );
  const chains = [
    chain('zones', 'filter hook prerouting priority raw', [ENTER_ZONE]),
    chain('own-zones', 'filter hook output priority raw', [ENTER_ZONE]),
    chain('strayed', 'filter hook prerouting priority mangle', strayed),
    chain('own-strayed', 'filter hook output priority mangle', strayed),
    chain('services', 'nat hook prerouting priority dstnat - 10', published),
    chain('own', 'nat hook output priority -110', published),
    // For the engine's --bridge-accept-fwmark.
    chain('marks', 'filter hook forward priority mangle', [
      `ct mark ${MARK} ct direction original meta mark set ${MARK}`,
    ]),
    chain('timeouts', 'filter hook postrouting priority mangle', timeoutRules),
    chain('answers', 'nat hook postrouting priority srcnat - 10', [
      ...moved,
      ...(unchanged ?? []),
      `${entering} masquerade`,
    ]),
    // Packets from this machine to itself may return over the bridge. Others with loopback addresses may not.
    chain('loopback', 'filter hook prerouting priority raw', [`iifname "${bridge}" ip daddr 127.0.0.0/8 drop`]),
  ];
  return { objects: [ZONES_MAP, ...(hasConntrackTimeout ? [CONNTRACK_TIMEOUT] : [])], chains };
}

/** Not a set, because the subnets may overlap. */
export function notFrom(subnets: readonly string[]): string {
  return subnets.map((subnet) => `ip saddr != ${subnet}`).join(' ');
}

function keptSources(ports: readonly PublishedPort[]): readonly string[] {
  const keeping = ports.flatMap(({ targets }) => targets.filter(({ keepsOutside }) => keepsOutside !== undefined));
  return [...Map.groupBy(keeping, ({ keepsOutside = [] }) => notFrom(keepsOutside))].map(([clients, targets]) => {
    const addresses = new Set(targets.map(({ address }) => address));
    return `oifname "${BRIDGE}" ip daddr { ${[...addresses].join(', ')} } ${clients} accept`;
  });
}

/**
 * While the table is replaced, a packet can meet the old rules with maps that are already empty, and would be refused.
 * So a rule without a map follows, which leads to the first task.
 */
function destinationRules(services: readonly BalancedService[], ports: readonly PublishedPort[]): readonly string[] {
  const balanced: string[] = [];
  const direct: string[] = [];
  for (const { virtualAddress, backends } of services) {
    const dnat = `iifname "${BRIDGE}" ip daddr ${virtualAddress} ct mark set ${MARK} dnat`;
    if (backends.length > 1) balanced.push(`${dnat} to ${inTurn(backends)}`);
    direct.push(`${dnat} to ${backends[0]}`);
  }
  for (const { targets, ...published } of ports) {
    const dnat = `iifname "${OUT}" ${toPort(published)} ct mark set ${MARK} dnat`;
    const pairs = targets.map(({ address, port }) => `${address} . ${port}`);
    if (targets.length > 1) balanced.push(`${dnat} ip addr . port to ${inTurn(pairs)}`);
    direct.push(`${dnat} to ${targets[0]?.address}:${targets[0]?.port}`);
  }
  return [...balanced, ...direct];
}

function toPort({ protocol, port }: Port): string {
  return `fib daddr type local ${protocol} dport ${port}`;
}

/** Restarts UDP flows that go to none of a service's tasks. */
function strayedToServices(services: readonly BalancedService[]): readonly string[] {
  if (services.length === 0) return [];
  const addresses = services.map(({ virtualAddress }) => virtualAddress);
  const ways = services.flatMap(({ virtualAddress, backends }) =>
    backends.map((backend) => `${virtualAddress} . ${backend}`),
  );
  return [strayedRule(`iifname "${BRIDGE}" ip daddr { ${addresses.join(', ')} }`, 'ip daddr', ways)];
}

/** Restarts UDP flows that go to none of a published port's tasks. */
function strayedToPorts(ports: readonly PublishedPort[]): readonly string[] {
  const ours = ports.filter(({ protocol }) => protocol === 'udp');
  if (ours.length === 0) return [];
  const ways = ours.flatMap(({ port, targets }) => targets.map(({ address }) => `${port} . ${address}`));
  const numbers = ours.map(({ port }) => port).join(', ');
  return [strayedRule(`udp dport { ${numbers} } fib daddr type local`, 'udp dport', ways)];
}

function strayedRule(which: string, to: string, ways: readonly string[]): string {
  const known = 'meta l4proto udp ct direction original ct status confirmed';
  return `${which} ${known} ${to} . ct reply ip saddr != { ${ways.join(', ')} } ${BEGIN_ANEW}`;
}

function inTurn(targets: readonly string[]): string {
  const map = targets.map((target, at) => `${at} : ${target}`).join(', ');
  return `numgen inc mod ${targets.length} map { ${map} }`;
}
