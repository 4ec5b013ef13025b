import { existsSync } from 'node:fs';

import { withoutPrefixLength, type Logger } from '../../base/index.js';
import {
  itemsOf,
  namesOf,
  type Changes,
  type FoundItem,
  type Item,
  type MachineListener,
} from '../../overlay/index.js';
import { Clamp } from './clamp.js';
import { neighbourRemoval, putTunnel, putUplink } from './devices.js';
import { Isolation } from './isolation.js';
import { BRIDGE, listLinks, OUT } from './links.js';
import { DNS_PORT } from './name-clients.js';
import { NameListener } from './name-listener.js';
import { openNameSockets } from './name-sockets.js';
import { namespaceId, namespaceName, namespacePath } from './namespaces.js';
import type { NativeSockets } from './native-sockets.js';
import { balancerRules, TABLE } from './rules.js';
import { readDevices } from './namespace-reading.js';
import { Table } from './tables.js';
import { runAll, runBatch, runTool } from './tools.js';
import { isTuned, tune } from './tuning.js';

/** A network on this machine: a namespace with a bridge. The machine itself has no address or route in it. */
export class NetworkNamespace {
  /** By address. */
  readonly nameServers = new Map<string, NameListener>();
  readonly #namespace: string;
  readonly #balancer = new Table('balancer', TABLE, balancerRules);
  readonly #clamp: Clamp;
  readonly #isolation = new Isolation();
  /** The last MAC address of each remote address, also of those that are gone. */
  readonly #macs = new Map<string, string>();
  /** The addresses of containers, as the balancer last knew them. */
  #endpoints: ReadonlySet<string> = new Set();

  constructor(
    private readonly key: string,
    private readonly onQuestion: MachineListener['onQuestion'],
    /** Called for remote addresses that have got another MAC address. */
    private readonly onMoved: (addresses: readonly string[]) => void,
    private readonly sockets: NativeSockets | undefined,
    log: Logger,
  ) {
    this.#clamp = new Clamp(log);
    this.#namespace = namespacePath(key);
  }

  async read(): Promise<readonly FoundItem[]> {
    const namespace = this.#namespace;
    if (namespaceId(namespace) === undefined) {
      await this.#remove();
      return [];
    }
    // One after the other, because each program that runs beside another costs a new shell.
    const devices = await readDevices(namespace, this.key);
    const balancer = await this.#balancer.read(namespace);
    const clamp = await this.#clamp.read(namespace);
    const isolation = await this.#isolation.read(namespace);
    const tuned = await isTuned(namespace);
    this.#noteMacs(devices);
    const servers = [...this.nameServers.keys()].map((name): Item => ({ kind: 'name-server', name }));
    return [
      ...devices,
      ...balancer,
      ...clamp,
      ...isolation,
      ...(tuned ? [{ kind: 'tuning', name: '' } as const] : []),
      ...servers,
    ];
  }

  /** New tasks are reachable before the rules send to them, and old ones until the rules have stopped. */
  async apply(changes: Changes): Promise<void> {
    const [{ put, remove }, namespace] = [changes, this.#namespace];
    if (namesOf(remove, 'bridge').length > 0) return this.#remove();
    for (const { mac } of itemsOf(put, 'bridge')) await this.#putBridge(mac);
    await runAll([
      () => this.#clamp.apply(namespace, changes),
      () => this.#isolation.apply(namespace, changes),
      ...itemsOf(put, 'tunnel').map((tunnel) => () => putTunnel(this.key, tunnel)),
      () => runBatch(namespace, 'bridge', forwardAdditions(changes)),
      () => runBatch(namespace, 'ip', additions(this.#isolation.withoutOpenCables(changes))),
      async () => this.#noteMacs(put),
      async () => this.#noteTakeovers(put),
      ...namesOf(put, 'name-server').map((address) => () => this.#serveNames(address)),
      ...itemsOf(put, 'uplink').map((uplink) => () => putUplink(this.key, uplink)),
      () => this.#balancer.apply(namespace, changes),
      ...itemsOf(put, 'tuning').map(() => () => tune(namespace)),
      () => runBatch(namespace, 'bridge', forwardRemovals(changes)),
      () => runBatch(namespace, 'ip', removals(changes)),
      async () => this.close(namesOf(remove, 'name-server')),
    ]);
  }

  close(addresses: Iterable<string> = this.nameServers.keys()): void {
    for (const address of addresses) {
      this.nameServers.get(address)?.close();
      this.nameServers.delete(address);
    }
  }

  #noteMacs(items: readonly FoundItem[]): void {
    const neighbours = itemsOf(items, 'neighbour');
    const moved = neighbours.filter(({ name, mac }) => (this.#macs.get(name) ?? mac) !== mac);
    for (const { name, mac } of neighbours) this.#macs.set(name, mac);
    if (moved.length > 0) this.onMoved(moved.map(({ name }) => name.split(' ')[0] ?? ''));
  }

  /** An address that passes from a task to its service's load balancer gets the MAC address of the bridge. */
  #noteTakeovers(put: readonly Item[]): void {
    const moved = namesOf(put, 'address')
      .map(withoutPrefixLength)
      .filter((address) => this.#endpoints.has(address));
    if (moved.length > 0) this.onMoved(moved);
    for (const { balancer, endpoints } of itemsOf(put, 'balancer')) {
      this.#endpoints = new Set(endpoints.filter((address) => address !== balancer));
    }
  }

  async #putBridge(mac: string): Promise<void> {
    if (namespaceId(this.#namespace) === undefined) {
      await this.#remove();
      await runTool(undefined, ['ip', 'netns', 'add', namespaceName(this.key)]);
    }
    const lines = ['link set lo up', `link add ${BRIDGE} type bridge`, `link set ${BRIDGE} address ${mac} up`];
    await runBatch(this.#namespace, 'ip', lines);
  }

  async #serveNames(server: string): Promise<void> {
    if (this.nameServers.has(server)) return;
    const sockets = await openNameSockets(this.sockets, this.#namespace, server, DNS_PORT);
    this.nameServers.set(server, new NameListener(sockets, { network: this.key, server }, this.onQuestion));
  }

  async #remove(): Promise<void> {
    const namespace = this.#namespace;
    // Sockets keep a namespace alive.
    this.close();
    if (namespaceId(namespace) !== undefined) {
      // The kernel would remove them only some time later.
      const outward = (await listLinks(namespace)).filter(({ linkinfo }) =>
        /^(veth|vxlan)$/.test(linkinfo?.info_kind ?? ''),
      );
      await runBatch(
        namespace,
        'ip',
        outward.map(({ ifname }) => `link delete ${ifname}`),
      );
    }
    if (existsSync(namespace)) await runTool(undefined, ['ip', 'netns', 'delete', namespaceName(this.key)]);
  }
}

function additions({ put }: Changes): readonly string[] {
  return [
    ...namesOf(put, 'address').map((address) => `address replace ${address} dev ${BRIDGE}`),
    ...itemsOf(put, 'cable').flatMap(({ name, mtu }) => [
      `link add ${name} mtu ${mtu} type veth peer name ${name} mtu ${mtu} netns ${process.pid}`,
      `link set ${name} mtu ${mtu} master ${BRIDGE} up`,
    ]),
    ...itemsOf(put, 'neighbour').flatMap(({ name, mac }) => [
      `neighbour replace ${name} lladdr ${mac} nud permanent`,
      ...forgetNeighbour(name),
    ]),
  ];
}

function removals({ remove }: Changes): readonly string[] {
  const links = [
    ...namesOf(remove, 'cable'),
    ...namesOf(remove, 'tunnel'),
    ...namesOf(remove, 'uplink').map(() => OUT),
  ];
  return [
    ...namesOf(remove, 'neighbour').flatMap((name) => [...neighbourRemoval(name), ...forgetNeighbour(name)]),
    ...namesOf(remove, 'address').map((address) => `address delete ${address} dev ${BRIDGE}`),
    ...links.map((name) => `link delete ${name}`),
  ];
}

/** The bridge may remember another MAC address for an address that is used again. */
function forgetNeighbour(name: string): readonly string[] {
  return neighbourRemoval(`${name.split(' ')[0]} dev ${BRIDGE}`);
}

function forwardAdditions({ put }: Changes): readonly string[] {
  return itemsOf(put, 'forward').map(({ name, host }) => `fdb replace ${name} dst ${host} self permanent`);
}

/** The bridge must forget the MAC address too, because a container here may get it next. */
function forwardRemovals({ remove }: Changes): readonly string[] {
  return namesOf(remove, 'forward').flatMap((name) => [`fdb delete ${name} self`, `fdb delete ${name} master`]);
}
