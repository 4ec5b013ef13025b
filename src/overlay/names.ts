import type { gossip } from '../api/index.js';
import { parseIp } from '../base/index.js';

/** Prefix that makes a service's name resolve to its tasks. Source: Docker Engine. */
const TASKS = 'tasks.';

/** Marks a missing virtual address in a record. Source: Docker Engine, which prints Go's empty address. */
export const NO_ADDRESS = '<nil>';

/** The names in a network: services, tasks and aliases. */
export class NetworkNames {
  readonly #addresses = new Map<string, Set<string>>();
  readonly #names = new Map<string, string>();

  constructor(
    /** The network's name. Names in queries may end with it. */
    private readonly network: string,
    records: Iterable<gossip.EndpointRecord>,
    /** Those of all endpoints. A virtual address is not balanced while an earlier task of its service has it. */
    private readonly taken: ReadonlySet<string> = new Set(),
  ) {
    for (const record of records) if (!record.serviceDisabled) this.#add(record);
  }

  /** Addresses for a name. Undefined when the name is unknown here. */
  find(name: string): readonly string[] | undefined {
    const plain = name.toLowerCase();
    const found = this.#addresses.get(plain) ?? this.#addresses.get(this.#withoutSuffix(plain));
    return found === undefined ? undefined : [...found];
  }

  /** The name for an address, followed by the network's name. */
  nameOf(address: string): string | undefined {
    const name = this.#names.get(address);
    return name === undefined ? undefined : `${name}.${this.network}`;
  }

  #withoutSuffix(name: string): string {
    const suffix = `.${this.network.toLowerCase()}`;
    return name.endsWith(suffix) ? name.slice(0, -suffix.length) : name;
  }

  #add({ name, serviceName, virtualIp, endpointIp, aliases, taskAliases }: gossip.EndpointRecord): void {
    const services = [serviceName, ...aliases].filter((service) => service !== '');
    const virtual = this.taken.has(virtualIp) ? undefined : virtualAddressOf(virtualIp);
    for (const service of services) {
      this.#put(`${TASKS}${service}`, endpointIp);
      this.#put(service, virtual ?? endpointIp);
    }
    for (const own of [name, ...taskAliases]) this.#put(own, endpointIp);
    this.#names.set(endpointIp, name);
    if (virtual !== undefined && serviceName !== '') this.#names.set(virtual, serviceName);
  }

  #put(name: string, address: string): void {
    if (name === '') return;
    const plain = name.toLowerCase();
    this.#addresses.set(plain, (this.#addresses.get(plain) ?? new Set<string>()).add(address));
  }
}

/** The virtual address of a record. Undefined for a service without one. */
export function virtualAddressOf(text: string): string | undefined {
  return parseIp(text)?.version === 4 && !text.includes(':') ? text : undefined;
}
