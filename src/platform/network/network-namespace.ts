import { existsSync } from 'node:fs';

import type { Logger } from '../../base/index.js';
import {
  itemsOf,
  namesOf,
  type Changes,
  type FoundItem,
  type Item,
  type ItemId,
  type MachineListener,
} from '../../overlay/index.js';
import { BatchProgram } from './batch-program.js';
import { Clamp } from './clamp.js';
import { neighbourRemoval, putTunnel, putUplink } from './devices.js';
import { Isolation } from './isolation.js';
import { KnownMacs } from './known-macs.js';
import { BRIDGE, listLinks, OUT } from './links.js';
import { DNS_PORT } from './name-clients.js';
import { NameListener } from './name-listener.js';
import { openNameSockets } from './name-sockets.js';
import { namespaceId, namespaceName, namespacePath, ownNamespacePath } from './namespaces.js';
import type { NativeSockets } from './native-sockets.js';
import { balancerRules, TABLE } from './rules.js';
import { DeviceReader } from './namespace-reading.js';
import { hasSettings, putSettings } from './settings.js';
import { Table } from './tables.js';
import { runAll, runBatch, runTool } from './tools.js';
import { NETWORK_SETTINGS } from './tuning.js';

/** A network on this machine: a namespace with a bridge. The machine itself has no address or route in it. */
export class NetworkNamespace {
  /** By address. */
  readonly nameServers = new Map<string, NameListener>();
  readonly #namespace: string;
  readonly #devices: DeviceReader;
  readonly #ip: BatchProgram;
  readonly #bridge: BatchProgram;
  readonly #balancer = new Table('balancer', TABLE, balancerRules);
  readonly #clamp: Clamp;
  readonly #isolation = new Isolation();
  readonly #macs = new KnownMacs();
  /** By address. */
  readonly #localMacs = new Map<string, Item>();

  constructor(
    private readonly key: string,
    private readonly onQuestion: MachineListener['onQuestion'],
    /** Called for addresses that have got another MAC address. */
    private readonly onMoved: (addresses: readonly string[]) => void,
    private readonly sockets: NativeSockets | undefined,
    log: Logger,
  ) {
    this.#clamp = new Clamp(log);
    this.#namespace = namespacePath(key);
    this.#devices = new DeviceReader(key);
    this.#ip = new BatchProgram(this.#namespace, 'ip');
    this.#bridge = new BatchProgram(this.#namespace, 'bridge');
  }

  async read(): Promise<readonly FoundItem[]> {
    const namespace = this.#namespace;
    if (namespaceId(namespace) === undefined) {
      await this.#remove();
      return [];
    }
    // Another program may have replaced any device.
    this.#endPrograms();
    const devices = await this.#devices.read();
    const balancer = await this.#balancer.read(namespace);
    const clamp = await this.#clamp.read(namespace);
    const isolation = await this.#isolation.read(namespace);
    const tuned = await hasSettings(namespace, NETWORK_SETTINGS);
    await this.#forget(this.#macs.note(devices));
    const servers = [...this.nameServers.keys()].map((name): Item => ({ kind: 'name-server', name }));
    return [
      ...devices,
      ...balancer,
      ...clamp,
      ...isolation,
      ...(tuned ? [{ kind: 'tuning', name: '' } as const] : []),
      ...servers,
      ...this.#localMacs.values(),
    ];
  }

  /** New tasks are reachable before the rules send to them, and old ones until the rules have stopped. */
  async apply(changes: Changes): Promise<void> {
    const { put, remove } = changes;
    const namespace = this.#namespace;
    if (namesOf(remove, 'bridge').length > 0) return this.#remove();
    if (put.some(isReplaceable)) this.#endPrograms();
    for (const { mac } of itemsOf(put, 'bridge')) await this.#putBridge(mac);
    for (const item of itemsOf(put, 'local-mac')) this.#localMacs.set(item.name, item);
    for (const address of namesOf(remove, 'local-mac')) this.#localMacs.delete(address);
    await runAll([
      () => this.#clamp.apply(namespace, changes),
      () => this.#isolation.apply(namespace, changes),
      ...itemsOf(put, 'tunnel').map((tunnel) => () => putTunnel(this.key, this.#ip, tunnel)),
      () => this.#bridge.run(forwardAdditions(changes)),
      () => this.#ip.run(additions(this.#isolation.withoutOpenVeths(changes))),
      ...namesOf(put, 'name-server').map((address) => () => this.#serveNames(address)),
      ...itemsOf(put, 'uplink').map((uplink) => () => putUplink(this.key, this.#ip, uplink)),
      () => this.#balancer.apply(namespace, changes),
      ...itemsOf(put, 'tuning').map(() => () => putSettings(namespace, NETWORK_SETTINGS)),
      () => this.#bridge.run(forwardRemovals(changes)),
      () => this.#ip.run(removals(changes)),
      // Any earlier, a container that asks again could still get the old answer.
      () => this.#forget(this.#macs.note(put, remove)),
      async () => this.#closeNameServers(namesOf(remove, 'name-server')),
      async () => remove.some(isReplaceable) && this.#endPrograms(),
    ]);
  }

  /** Closes all sockets and programs, which would keep the namespace alive. */
  close(): void {
    this.#closeNameServers(this.nameServers.keys());
    this.#localMacs.clear();
    this.#devices.close();
    this.#endPrograms();
  }

  #endPrograms(): void {
    this.#ip.end();
    this.#bridge.end();
  }

  #closeNameServers(addresses: Iterable<string>): void {
    for (const address of addresses) {
      this.nameServers.get(address)?.close();
      this.nameServers.delete(address);
    }
  }

  /** Removes addresses from the ARP caches of the containers and of the bridge. */
  async #forget(addresses: readonly string[]): Promise<void> {
    if (addresses.length === 0) return;
    this.onMoved(addresses);
    await this.#ip.run(addresses.flatMap(forgetNeighbour));
  }

  async #putBridge(mac: string): Promise<void> {
    if (namespaceId(this.#namespace) === undefined) {
      await this.#remove();
      await runTool(undefined, ['ip', 'netns', 'add', namespaceName(this.key)]);
    }
    const lines = ['link set lo up', `link add ${BRIDGE} type bridge`, `link set ${BRIDGE} address ${mac} up`];
    await this.#ip.run(lines);
  }

  async #serveNames(server: string): Promise<void> {
    if (this.nameServers.has(server)) return;
    const sockets = await openNameSockets(this.sockets, this.#namespace, server, DNS_PORT);
    this.nameServers.set(server, new NameListener(sockets, { network: this.key, server }, this.onQuestion));
  }

  async #remove(): Promise<void> {
    const namespace = this.#namespace;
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

/** Whether the item is a device that a later one of the same name can follow. */
function isReplaceable({ kind }: ItemId): boolean {
  return kind === 'bridge' || kind === 'tunnel' || kind === 'uplink';
}

function additions({ put }: Changes): readonly string[] {
  return [
    ...namesOf(put, 'address').map((address) => `address replace ${address} dev ${BRIDGE}`),
    ...itemsOf(put, 'veth').flatMap(({ name, mtu }) => [
      `link add ${name} mtu ${mtu} type veth peer name ${name} mtu ${mtu} netns ${ownNamespacePath()}`,
      `link set ${name} mtu ${mtu} master ${BRIDGE} up`,
    ]),
    ...itemsOf(put, 'neighbour').flatMap(({ name, mac }) => [
      `neighbour replace ${name} lladdr ${mac} nud permanent`,
      ...forgetNeighbour(name),
    ]),
  ];
}

function removals({ remove }: Changes): readonly string[] {
  const links = [...namesOf(remove, 'veth'), ...namesOf(remove, 'tunnel'), ...namesOf(remove, 'uplink').map(() => OUT)];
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
