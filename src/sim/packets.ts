import { decode, encode } from 'dns-packet';

import { withoutPrefixLength } from '../base/index.js';
import {
  ENCRYPTED_SOURCE_PORT,
  ENCRYPTION,
  HOST,
  placeKey,
  type Item,
  type ItemOf,
  type Place,
  type Port,
} from '../overlay/index.js';
import { sandboxPlace, type Device, type Sandbox, type SimKernel } from './kernel.js';

/** Says where a packet was lost. */
export class LostPacket extends Error {}

/** A place on a machine. */
export interface NetworkLocation {
  readonly kernel: SimKernel;
  readonly place: Place;
}

/** The end of a connection from outside. */
interface Arrival {
  readonly sandbox: Sandbox;
  readonly seesClient: boolean;
}

/** What has an address in a network: a container's device, or else the bridge. */
interface Station extends NetworkLocation {
  readonly mac: string;
  readonly device?: Device;
}

/**
 * Follows packets through the items that the kernels hold now, there and back. Where a balancer chooses, it follows
 * every choice. It has no ARP caches and no connection tracking. All methods throw {@link LostPacket}.
 */
export class SimPackets {
  /** `route`: the kernel that gets what one host sends to another; undefined if none does. */
  constructor(private readonly route: (from: string, to: string) => SimKernel | undefined) {}

  /** The addresses for a name. During a handover two processes listen: `choice` selects one. */
  async lookUp({ kernel, path, devices }: Sandbox, name: string, choice = 0): Promise<readonly string[]> {
    const own = { kernel, place: sandboxPlace(path) };
    const { address: asker, gateway: server } = need(own, 'names');
    const site = siteOf(devices.find(({ address }) => address === asker) ?? lose(own, `no device has ${asker}`));
    this.#exchange(site, asker, server);
    const sockets = kernel.entries(site.place, 'name-server').filter(({ item }) => item.name === server);
    const listener = sockets[choice % sockets.length]?.writer.listener ?? lose(site, 'no name server listens');
    const message = encode({ type: 'query', questions: [{ type: 'A', name }] });
    const network = site.place.kind === 'network' ? site.place.key : '';
    const answer = await listener.onQuestion({ network, server, asker, way: 'udp', message });
    const { answers = [] } = decode(answer ?? lose(site, 'the name server does not answer'));
    return answers.flatMap((record) => (record.type === 'A' ? record.data : []));
  }

  /** The containers that a connection from a container may reach. */
  connect(from: Device, address: string): readonly Sandbox[] {
    const site = siteOf(from);
    const { device } = this.#exchange(site, from.address, address);
    if (device !== undefined) return [device.sandbox];
    const service = need(site, 'balancer').services.find(({ virtualAddress }) => virtualAddress === address);
    return (service ?? lose(site, `no rule balances ${address}`)).backends.map((to) => this.#balance(site, to));
  }

  /** The containers that a connection from outside to a published port may reach. */
  enter(kernel: SimKernel, { protocol, port }: Port): readonly Arrival[] {
    const host = { kernel, place: HOST };
    const isMeant = (one: Port): boolean => one.protocol === protocol && one.port === port;
    const entrance = need(host, 'entrance');
    if (!entrance.ports.some(isMeant)) lose(host, `port ${port} is closed`);
    need(host, 'pass');
    const [place, rival] = kernel.places.filter((one) => {
      const uplink = kernel.entry(one, 'uplink')?.item;
      return uplink?.bridge === entrance.bridge && withoutPrefixLength(uplink.address) === entrance.address;
    });
    if (place === undefined || rival !== undefined) lose(host, `not exactly one uplink has ${entrance.address}`);
    const site = { kernel, place };
    const { targets } = need(site, 'balancer').ports.find(isMeant) ?? lose(site, `no rule balances port ${port}`);
    return targets.map((target) => {
      const sandbox = this.#balance(site, target.address);
      // A packet would pass without a shield, but then so would all others.
      const inside = { kernel: sandbox.kernel, place: sandboxPlace(sandbox.path) };
      const { address, ports } = need(inside, 'shield');
      const isOpen = ports.some((one) => one.protocol === protocol && one.targetPort === target.port);
      if (!isOpen || address !== target.address) lose(inside, `the shield closes port ${target.port}`);
      const seesClient = target.keepsOutside !== undefined && entrance.kept?.ports.some(isMeant) === true;
      if (seesClient) answerThrough(site, inside);
      return { sandbox, seesClient };
    });
  }

  /** Carries a packet from a bridge to an address, one way. */
  send(from: NetworkLocation, address: string): Station {
    const { kernel, place } = from;
    const local = stationAt(from, address);
    const neighbour = kernel.entries(place, 'neighbour').find(({ item }) => item.name.startsWith(`${address} `))?.item;
    if (neighbour === undefined) return local ?? lose(from, `nothing answers for ${address}`);
    if (local !== undefined) lose(from, `a tunnel also answers for ${address}`);
    const { host } = need(from, 'forward', `${neighbour.mac} dev ${neighbour.tunnel}`);
    const to = this.#tunnel(from, need(from, 'tunnel', neighbour.tunnel), host);
    const station = stationAt(to, address);
    return station?.mac === neighbour.mac ? station : lose(to, `nothing has ${address} with ${neighbour.mac}`);
  }

  #balance(site: NetworkLocation, backend: string): Sandbox {
    need(site, 'tuning');
    const { balancer, endpoints } = need(site, 'balancer');
    if (!endpoints.includes(backend)) lose(site, `connections to ${backend} are reset`);
    return this.#exchange(site, balancer, backend).device?.sandbox ?? lose(site, `${backend} is no container`);
  }

  #exchange(from: NetworkLocation, source: string, destination: string): Station {
    const station = this.send(from, destination);
    if (this.send(station, source).kernel !== from.kernel) lose(station, `answers to ${source} go to another node`);
    return station;
  }

  #tunnel(from: NetworkLocation, tunnel: ItemOf<'tunnel'>, host: string): NetworkLocation {
    if (![from.kernel.address, ''].includes(tunnel.source)) lose(from, `the machine does not have ${tunnel.source}`);
    const kernel = this.route(from.kernel.host, host) ?? lose(from, `${host} is unreachable`);
    const isGuarded = kernel.entry(ENCRYPTION, 'guard')?.item.vnis.includes(tunnel.vni) ?? false;
    if (tunnel.isEncrypted) encrypt(from.kernel, kernel, tunnel.port);
    if (isGuarded !== tunnel.isEncrypted) lose({ kernel, place: ENCRYPTION }, `the guard is wrong about ${tunnel.vni}`);
    const { place } = kernel.tunnelOf(tunnel) ?? lose(from, `${host} has no tunnel ${tunnel.vni}`);
    return placeKey(place) === placeKey(from.place) ? { kernel, place } : lose(from, `it leads to ${placeKey(place)}`);
  }
}

function answerThrough(entry: NetworkLocation, inside: NetworkLocation): void {
  const { mac } = need(entry, 'bridge');
  const route = need(inside, 'return-routes').entries.find((one) => one.mac === mac);
  if (route?.address !== need(entry, 'balancer').balancer) lose(inside, `no route leads back to ${entry.kernel.host}`);
}

/** NAT changes the addresses on the way, so each side knows its own address and the other's public one. */
function encrypt(from: SimKernel, to: SimKernel, port: number): void {
  const sender = { kernel: from, place: ENCRYPTION };
  const receiver = { kernel: to, place: ENCRYPTION };
  const selector = `src ${from.address}/32 dst ${to.host}/32 proto udp sport ${ENCRYPTED_SOURCE_PORT} dport ${port}`;
  const { index } = need(sender, 'policy', selector);
  const sealed = need(sender, 'association', `src ${from.address} dst ${to.host} proto esp spi ${index}`);
  const opened = need(receiver, 'association', `src ${from.host} dst ${to.address} proto esp spi ${index}`);
  if (sealed.secret !== opened.secret) lose(receiver, `the secret of ${index} differs`);
}

function stationAt({ kernel, place }: NetworkLocation, address: string): Station | undefined {
  for (const { item, device } of kernel.entries(place)) {
    if (device?.address === address) return { kernel, place, mac: device.mac, device };
    if (item.kind === 'address' && item.name.startsWith(`${address}/`)) {
      return { kernel, place, mac: need({ kernel, place }, 'bridge').mac };
    }
  }
  return undefined;
}

function siteOf(device: Device): NetworkLocation {
  const site = { kernel: device.sandbox.kernel, place: device.network };
  return site.kernel.isPlugged(device) ? site : lose(site, `${device.address} has lost its cable`);
}

function need<Kind extends Item['kind']>(site: NetworkLocation, kind: Kind, name = ''): ItemOf<Kind> {
  return site.kernel.entry(site.place, kind, name)?.item ?? lose(site, `no ${kind} ${name}`.trimEnd());
}

function lose({ kernel, place }: NetworkLocation, reason: string): never {
  throw new LostPacket(`${kernel.host}, ${placeKey(place)}: ${reason}`);
}
