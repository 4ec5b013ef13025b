import {
  isTerminal,
  PortConfig_PublishMode,
  TaskState,
  taskState,
  type NetworkAttachment,
  type Task,
} from '../../../src/api/index.js';
import { by, TABLE_NAMES, type ReadTransaction, type StoreEvent, type Objects } from '../../../src/store/index.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';

/** Checks at every commit that no address and no published port has two holders, and that no assigned task lacks one. */
export class NetworkRules implements StoreWatcher {
  /** Ids of the holders of an address or port. */
  readonly #holders = new Map<string, Set<string>>();
  /** What an object holds, by its id. */
  readonly #held = new Map<string, readonly string[]>();
  readonly #touched = new Set<string>();

  begin(tx: ReadTransaction): void {
    this.#holders.clear();
    this.#held.clear();
    for (const table of TABLE_NAMES) for (const object of tx.find(table, by.all())) this.#hold(object);
    this.#check();
  }

  event(event: StoreEvent): void {
    if (event.kind === 'commit') return this.#check();
    if (event.kind === 'remove') this.#release(event.object.id);
    else this.#hold(event.object);
    if (event.table === 'task' && event.kind !== 'remove') checkAttached(event.object);
  }

  #hold(object: Objects[keyof Objects]): void {
    const resources = resourcesOf(object);
    this.#release(object.id);
    if (resources.length === 0) return;
    this.#held.set(object.id, resources);
    for (const resource of resources) {
      const holders = this.#holders.get(resource) ?? new Set();
      this.#holders.set(resource, holders.add(object.id));
      this.#touched.add(resource);
    }
  }

  #release(id: string): void {
    for (const resource of this.#held.get(id) ?? []) this.#holders.get(resource)?.delete(id);
    this.#held.delete(id);
  }

  #check(): void {
    for (const resource of this.#touched) {
      const holders = this.#holders.get(resource) ?? new Set();
      if (holders.size > 1) throw new Error(`${resource} belongs to ${[...holders].join(' and ')}`);
    }
    this.#touched.clear();
  }
}

/** Addresses and published ports that an object holds. */
function resourcesOf(object: Objects[keyof Objects]): readonly string[] {
  switch (object.$typeName) {
    case 'docker.swarmkit.v1.Task':
      return isTerminal(taskState(object)) ? [] : addresses(object.networks);
    case 'docker.swarmkit.v1.Node':
      return addresses(object.attachments);
    case 'docker.swarmkit.v1.Network':
      return (object.ipam?.configs ?? []).map(({ gateway }) => address(object.id, gateway));
    case 'docker.swarmkit.v1.Service': {
      const ports = (object.endpoint?.ports ?? []).filter(
        ({ publishMode }) => publishMode === PortConfig_PublishMode.INGRESS,
      );
      return [
        ...(object.endpoint?.virtualIps ?? []).map(({ networkId, addr }) => address(networkId, addr)),
        ...ports.map(({ protocol, publishedPort }) => `port ${publishedPort} of protocol ${protocol}`),
      ];
    }
    default:
      return [];
  }
}

function addresses(attachments: readonly NetworkAttachment[]): readonly string[] {
  return attachments.flatMap(({ network, addresses: held }) => held.map((addr) => address(network?.id ?? '', addr)));
}

/** Some addresses have the length of their prefix, others do not. */
function address(networkId: string, addr: string): string {
  return `address ${addr.split('/')[0]} of network ${networkId}`;
}

function checkAttached(task: Task): void {
  const wanted = task.spec?.networks.length ?? 0;
  const attached = task.networks.filter((attachment) => attachment.addresses.length > 0).length;
  if (taskState(task) < TaskState.ASSIGNED || isTerminal(taskState(task)) || attached >= wanted) return;
  throw new Error(`task ${task.id} has addresses in ${attached} of its ${wanted} networks`);
}
