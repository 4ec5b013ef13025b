import { itemKey, placeKey, type Item, type ItemId, type ItemOf, type MachineListener } from '../overlay/index.js';
import type { Container, Place } from '../overlay/index.js';

/** Kinds that end with their process, as sockets do. Each process has its own. */
export const SOCKETS: ReadonlySet<Item['kind']> = new Set(['name-server', 'local-mac', 'reservation', 'relay']);
/** Kinds that are tables of rules. Only the process that wrote one knows what it holds. */
export const RULES: ReadonlySet<Item['kind']> = new Set([
  'balancer',
  'clamp',
  'entrance',
  'fence',
  'guard',
  'isolation',
  'shield',
  'delivery',
  'names',
  'return-routes',
]);

export interface KernelProcess {
  readonly pid: number;
  readonly listener: MachineListener | undefined;
}

export interface KernelEntry<Kind extends Item['kind'] = Item['kind']> {
  readonly item: ItemOf<Kind>;
  readonly writer: KernelProcess;
  /** For a veth pair that a container has taken. */
  device?: Device | undefined;
}

/** The network namespace of a container. It outlives the container's process until the engine removes it. */
export interface Sandbox {
  readonly path: string;
  readonly kernel: SimKernel;
  readonly devices: Device[];
  isRunning: boolean;
}

/** A container's end of a veth pair. */
export interface Device {
  readonly sandbox: Sandbox;
  readonly network: Place;
  readonly cable: string;
  readonly address: string;
  readonly mac: string;
}

/** The network state of a machine, from its boot until it loses power. */
export class SimKernel {
  readonly sandboxes = new Map<string, Sandbox>();
  readonly processes = new Set<KernelProcess>();
  /** Of the device with the machine's address. */
  linkMtu = 1_500;
  commandMsMax = 15;
  /** Probabilities that a step of a command fails, and that a command hangs for some seconds. */
  failureRate = 0;
  hangRate = 0;
  /** The key of a network in which every command fails. */
  brokenNetwork: string | undefined;
  isEngineAway = false;
  onChanged: (place: Place, what: 'put' | 'remove', item: ItemId) => void = () => undefined;
  lastPid = 0;
  /** Counts the commands that have read or changed a place. */
  commands = 0;
  readonly #places = new Map<string, { readonly place: Place; readonly entries: Map<string, KernelEntry> }>();

  /** `host`: where other machines reach it. `address`: what it has itself, which is another behind 1:1 NAT. */
  constructor(
    readonly host: string,
    readonly address = host,
  ) {}

  /** The places that hold something. */
  get places(): readonly Place[] {
    return [...this.#places.values()].map(({ place }) => place);
  }

  entries<Kind extends Item['kind']>(place: Place, kind?: Kind): readonly KernelEntry<Kind>[] {
    const all = [...(this.#places.get(placeKey(place))?.entries.values() ?? [])];
    return all.filter((entry) => kind === undefined || entry.item.kind === kind) as unknown as KernelEntry<Kind>[];
  }

  /** Not for sockets. */
  entry<Kind extends Item['kind']>(place: Place, kind: Kind, name = ''): KernelEntry<Kind> | undefined {
    return this.#places.get(placeKey(place))?.entries.get(itemKey({ kind, name })) as KernelEntry<Kind> | undefined;
  }

  hasContainer({ sandbox, process }: Container): boolean {
    const found = this.sandboxes.get(sandbox);
    return found !== undefined && (process === undefined || found.isRunning);
  }

  /** The tunnel with a VXLAN number. There is at most one on a machine. */
  tunnelOf({ vni, port }: ItemOf<'tunnel'>): { readonly place: Place; readonly name: string } | undefined {
    for (const { place, entries } of this.#places.values()) {
      for (const { item } of entries.values()) {
        if (item.kind === 'tunnel' && item.vni === vni && item.port === port) return { place, name: item.name };
      }
    }
    return undefined;
  }

  /** Throws if something is missing that the item needs. */
  put(place: Place, item: Item, writer: KernelProcess): void {
    if (place.kind === 'network' && item.kind !== 'bridge') this.#need(place, 'bridge', '');
    if ('tunnel' in item) this.#need(place, 'tunnel', item.tunnel);
    if (item.kind === 'tunnel') {
      this.remove(place, item, writer);
      const rival = this.tunnelOf(item);
      if (rival !== undefined) this.remove(rival.place, { kind: 'tunnel', name: rival.name }, writer);
    }
    const entries = this.#places.get(placeKey(place))?.entries ?? new Map<string, KernelEntry>();
    const key = entryKey(item, writer);
    entries.set(key, { item, writer, device: entries.get(key)?.device });
    this.#places.set(placeKey(place), { place, entries });
    this.onChanged(place, 'put', item);
  }

  /** Also removes what depends on the item. Sockets need their `owner`. */
  remove(place: Place, id: ItemId, owner?: KernelProcess): void {
    const entries = this.#places.get(placeKey(place))?.entries;
    if (entries?.delete(entryKey(id, owner)) !== true) return;
    for (const [key, { item }] of id.kind === 'tunnel' ? entries : []) {
      if ('tunnel' in item && item.tunnel === id.name) entries.delete(key);
    }
    if (id.kind === 'bridge' || entries.size === 0) this.#places.delete(placeKey(place));
    this.onChanged(place, 'remove', id);
  }

  /** Like `nft flush ruleset` in these places. */
  flush(...places: readonly Place[]): void {
    for (const place of places) {
      for (const { item } of this.entries(place)) {
        if (RULES.has(item.kind) || item.kind === 'pass') this.remove(place, item);
      }
    }
    if (places.some(({ kind }) => kind === 'host')) this.tellFirewallChanged();
  }

  tellFirewallChanged(): void {
    for (const { listener } of this.processes) listener?.onFirewallChanged();
  }

  endProcess(process: KernelProcess): void {
    this.processes.delete(process);
    for (const place of this.places) {
      for (const { item } of this.entries(place)) if (SOCKETS.has(item.kind)) this.remove(place, item, process);
    }
  }

  addSandbox(path: string): Sandbox {
    const sandbox = this.sandboxes.get(path) ?? { path, kernel: this, devices: [], isRunning: false };
    this.sandboxes.set(path, sandbox);
    return sandbox;
  }

  /** Its veth pairs and rules go with it. */
  removeSandbox(path: string): void {
    for (const device of this.sandboxes.get(path)?.devices ?? []) {
      if (this.isPlugged(device)) this.remove(device.network, { kind: 'veth', name: device.cable });
    }
    this.sandboxes.delete(path);
    this.#places.delete(placeKey(sandboxPlace(path)));
  }

  /** Moves the free end of a veth pair into a container. Throws if there is none. */
  plug(device: Device): void {
    this.#need(device.network, 'veth', device.cable).device = device;
    device.sandbox.devices.push(device);
  }

  isPlugged(device: Device): boolean {
    return this.entry(device.network, 'veth', device.cable)?.device === device;
  }

  #need(place: Place, kind: Item['kind'], name: string): KernelEntry {
    const entry = this.entry(place, kind, name);
    if (entry === undefined) throw new Error(`simulated: cannot find the ${kind} ${name}`);
    return entry;
  }
}

export function sandboxPlace(sandbox: string): Place {
  return { kind: 'container', container: { sandbox } };
}

function entryKey(id: ItemId, owner: KernelProcess | undefined): string {
  return SOCKETS.has(id.kind) ? `${itemKey(id)} ${owner?.pid}` : itemKey(id);
}
