import { parseIp } from '../../base/index.js';
import { namesOf, type Changes, type Diversion, type FoundItem, type ItemOf } from '../../overlay/index.js';
import { EngineResolver, RESOLVER } from './engine-resolver.js';
import { DNS_PORT } from './name-clients.js';
import { excessPort } from './name-sockets.js';
import { ReturnRoutes } from './return-routes.js';
import { TABLE } from './rules.js';
import { putSettings } from './settings.js';
import { chain, Table, type Rules } from './tables.js';
import { runAll } from './tools.js';

/** Lets packets with loopback addresses pass between the devices of a namespace. */
const ROUTE_LOCALNET = 'ipv4/conf/all/route_localnet';

/** A container's share of the name server's main socket. Further queries go to its socket for the excess. */
const QUERY_SHARE = '200/second burst 100 packets';
const ZONES = 65_535;

/** Our rules in the namespace of one container. */
export class ContainerRules {
  readonly resolver = new EngineResolver();
  readonly #shield = new Table('shield', TABLE, shieldRules);
  readonly #names = new Table('names', `${TABLE}-names`, nameRules);
  readonly #delivery = new Table('delivery', `${TABLE}-delivery`, deliveryRules);
  readonly #returnRoutes = new ReturnRoutes();
  #routesLoopback = false;
  /** Most containers never have such rules. */
  #hasDelivery = false;

  async read(namespace: string): Promise<readonly FoundItem[]> {
    const names = (await this.#names.read(namespace)).map(
      (item): FoundItem => (this.#routesLoopback ? item : { kind: 'names', name: '', isUnknown: true }),
    );
    const delivery = this.#hasDelivery ? await this.#delivery.read(namespace) : [];
    return [
      ...names,
      ...delivery,
      ...(await this.#shield.read(namespace)),
      ...(await this.#returnRoutes.read(namespace)),
    ];
  }

  apply(namespace: string, changes: Changes): Promise<void> {
    this.#hasDelivery ||= namesOf(changes.put, 'delivery').length > 0;
    return runAll([
      () => this.#applyNames(namespace, changes),
      () => this.#shield.apply(namespace, changes),
      () => this.#delivery.apply(namespace, changes),
      () => this.#returnRoutes.apply(namespace, changes),
    ]);
  }

  /** The loopback addresses are routed only while the rules protect them. */
  async #applyNames(namespace: string, changes: Changes): Promise<void> {
    if (namesOf(changes.remove, 'names').length > 0) await this.#routeLoopback(namespace, false);
    await this.#names.apply(namespace, changes);
    if (namesOf(changes.put, 'names').length > 0) await this.#routeLoopback(namespace, true);
  }

  async #routeLoopback(namespace: string, isOn: boolean): Promise<void> {
    await putSettings(namespace, { [ROUTE_LOCALNET]: Number(isOn) });
    this.#routesLoopback = isOn;
  }
}

/** Nodes with a stock engine send to the published port instead of the container's port. */
function shieldRules({ address, ports, tcpTo }: ItemOf<'shield'>): Rules {
  const redirects = ports
    .filter(({ port, targetPort }) => port !== targetPort)
    .map(({ protocol, port, targetPort }) => {
      const to = protocol === 'tcp' && tcpTo !== undefined ? `dnat to ${tcpTo}` : 'redirect to ';
      return `ip daddr ${address} ${protocol} dport ${port} ${to}:${targetPort}`;
    });
  const input = [
    ...ports.map(({ protocol, targetPort }) => `ip daddr ${address} ${protocol} dport ${targetPort} accept`),
    `ip daddr ${address} ct state established,related accept`,
    `ip daddr ${address} ip protocol icmp accept`,
    `ip daddr ${address} drop`,
  ];
  const chains = [
    chain('ports', 'nat hook prerouting priority dstnat', redirects),
    chain('open', 'filter hook input priority filter', input),
  ];
  return { chains };
}

/**
 * The container's own NAT rules come first. UDP is left alone: a server on 0.0.0.0 would answer from another address than
 * it was asked at.
 */
function deliveryRules({ address, from, ports }: ItemOf<'delivery'>): Rules {
  const rules = from.map(
    (one) => `ip daddr ${one} fib daddr type local tcp dport { ${ports.join(', ')} } dnat to ${address}`,
  );
  return { chains: [chain('ports', 'nat hook prerouting priority dstnat + 10', rules)] };
}

/** Only the name server may reach the engine's resolver from outside, and nothing else on the loopback device. */
function nameRules({ address, gateway, diversions }: ItemOf<'names'>): Rules {
  const dns = 'meta l4proto { udp, tcp } th dport 53';
  // In a zone of their own, resolvers that keep their port start over, and do not stay with the server before.
  const zone = 1 + (Number(parseIp(address)?.value ?? 0n) % ZONES);
  // The kernel picks a destination once for each flow, so the excess of a flow needs another zone.
  const excessZone = 1 + ((zone + (ZONES >> 1)) % ZONES);
  const query = `ip daddr ${RESOLVER} udp dport 53`;
  const excess = excessPort(DNS_PORT);
  const chains = [
    chain('zones', 'filter hook output priority raw', [
      `${query} limit rate over ${QUERY_SHARE} ct original zone set ${excessZone} accept`,
      `${query} ct original zone set ${zone}`,
    ]),
    chain('loopback', 'filter hook prerouting priority raw', ['iifname != "lo" ip daddr 127.0.0.0/8 drop']),
    chain('questions', 'nat hook output priority -110', [
      `${query} ct original zone ${excessZone} dnat to ${gateway}:${excess}`,
      `ip daddr ${RESOLVER} ${dns} dnat to ${gateway}`,
    ]),
    chain('askers', 'nat hook postrouting priority srcnat - 10', [
      `ip daddr ${gateway} ${dns} snat to ${address}`,
      `ip daddr ${gateway} udp dport ${excess} snat to ${address}`,
    ]),
    chain('resolver', 'nat hook prerouting priority dstnat', [
      `ip saddr ${gateway} ip daddr ${address} udp sport != 53 dnat to ${RESOLVER}`,
    ]),
    ...(diversions === undefined ? [] : diversionChains(diversions)),
  ];
  return { chains };
}

/** They use no set, which a packet could find empty while the table is replaced. */
function diversionChains(diversions: readonly Diversion[]): Rules['chains'] {
  const diverted: string[] = [];
  const refused: string[] = [];
  for (const { address, port, to, isGone } of diversions) {
    const match = `ip daddr ${address} tcp dport ${port}`;
    if (to === undefined) refused.push(`${match} ct state new reject with icmp type host-unreachable`);
    else diverted.push(`${match} dnat to ${to}`);
    if (isGone) refused.push(`${match} reject with tcp reset`);
  }
  return [
    chain('diverted', 'nat hook output priority -109', diverted),
    chain('refused', 'filter hook output priority filter', refused),
  ];
}
