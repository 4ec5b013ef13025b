import type { Logger } from '../../base/index.js';
import { namesOf } from '../../overlay/index.js';
import type {
  Changes,
  Container,
  FoundItem,
  MachineListener,
  NetworkMachine,
  Place,
  Question,
} from '../../overlay/index.js';
import { ContainerFinder } from './container-finder.js';
import { ContainerRules } from './container-rules.js';
import { Encryption } from './encryption.js';
import { Fence } from './fence.js';
import { IngressLink } from './ingress-link.js';
import { LinkMtu } from './link-mtu.js';
import { askByDatagram, askOnConnection, DNS_PORT, serversOfMachine } from './name-clients.js';
import { namespaceKeys } from './namespaces.js';
import { NativeSockets } from './native-sockets.js';
import { Relays } from './relays.js';
import { watchRules } from './rule-watch.js';
import { ownSource } from './source-address.js';
import { NetworkNamespace } from './network-namespace.js';
import { runBatch } from './tools.js';
import { tunnelSockets } from './tunnel-socket.js';
import { WayProbes } from './way-probes.js';

/** This machine, changed with `ip`, `bridge`, `nft` and `iptables`. Reading it starts them only after a change. */
export class LinuxMachine implements NetworkMachine {
  readonly sourceAddress = ownSource;
  readonly nameServers = serversOfMachine;
  readonly ways: WayProbes;
  readonly relays = new Relays();
  readonly #fixed: {
    readonly host: IngressLink;
    readonly relays: Relays;
    readonly fence: Fence;
    readonly encryption: Encryption;
  };
  readonly #namespaces = new Map<string, NetworkNamespace>();
  /** By sandbox. */
  readonly #containers = new Map<string, { readonly container: Container; readonly rules: ContainerRules }>();
  readonly #linkMtu = new LinkMtu();
  readonly #finder = new ContainerFinder();
  readonly #sockets = NativeSockets.shared();
  readonly openSocket = tunnelSockets(this.#sockets);
  readonly #watching = new AbortController();
  /** Addresses that the containers must still forget. Networks do not wait for that. */
  readonly #moved: string[] = [];
  #forgetting = Promise.resolve();
  #listener: MachineListener | undefined;

  constructor(private readonly log: Logger) {
    this.#fixed = { host: new IngressLink(log), relays: this.relays, fence: new Fence(), encryption: new Encryption() };
    this.ways = new WayProbes(this.#fixed.host.pass);
  }

  listen(listener: MachineListener): void {
    this.#listener = listener;
    void watchRules(() => listener.onFirewallChanged(), this.#fixed.host.pass, this.#watching.signal);
  }

  networks(): readonly string[] {
    return namespaceKeys();
  }

  async read(place: Place): Promise<readonly FoundItem[]> {
    if (place.kind === 'network') return this.#namespace(place.key).read();
    if (place.kind !== 'container') return this.#fixed[place.kind].read();
    return (await this.#inContainer(place.container, (rules, namespace) => rules.read(namespace))) ?? [];
  }

  async apply(place: Place, changes: Changes): Promise<void> {
    if (place.kind === 'container') {
      await this.#inContainer(place.container, (rules, namespace) => rules.apply(namespace, changes));
    } else if (place.kind === 'network') {
      await this.#namespace(place.key).apply(changes);
      if (namesOf(changes.remove, 'bridge').length > 0) this.#namespaces.delete(place.key);
    } else await this.#fixed[place.kind].apply(changes);
  }

  hasContainer(container: Container): boolean {
    if (this.#finder.namespaceOf(container) === undefined) return false;
    this.#rulesOf(container);
    return true;
  }

  linkMtu(address: string): Promise<number | undefined> {
    return this.#linkMtu.of(address);
  }

  async askEngine(container: Container, question: Question): Promise<Buffer | 'away' | undefined> {
    const forwarder = this.#namespaces.get(question.network)?.nameServers.get(question.server)?.forwarder;
    return forwarder && this.#inContainer(container, ({ resolver }, path) => resolver.ask(path, forwarder, question));
  }

  askServer(host: string, { way, message }: Question): Promise<Buffer | undefined> {
    return (way === 'udp' ? askByDatagram : askOnConnection)(host, DNS_PORT, message);
  }

  /** Lets go of all that a successor cannot share. The name servers and relays continue. */
  release(): void {
    this.#watching.abort();
    this.#fixed.host.close();
  }

  /** Closes all sockets, but leaves the relays to finish their connections. Devices and rules stay. */
  close(): void {
    this.release();
    this.#linkMtu.close();
    for (const namespace of this.#namespaces.values()) namespace.close();
  }

  #namespace(key: string): NetworkNamespace {
    const namespace =
      this.#namespaces.get(key) ??
      new NetworkNamespace(
        key,
        (question) => this.#listener?.onQuestion(question),
        (moved) => this.#forget(moved),
        this.#sockets,
        this.log,
      );
    this.#namespaces.set(key, namespace);
    return namespace;
  }

  /**
   * Containers would keep an outdated MAC address for up to a minute: tunnels pass no ARP announcements, and the bridge
   * sends none for a new address.
   */
  #forget(addresses: readonly string[]): void {
    this.#moved.push(...addresses);
    this.#forgetting = this.#forgetting.then(async () => {
      const lines = this.#moved.splice(0).map((address) => `neighbour flush to ${address}`);
      for (const { container } of this.#containers.values()) {
        await this.#inContainer(container, (_, namespace) => runBatch(namespace, 'ip', lines)).catch(() => undefined);
      }
    });
  }

  /** Undefined if the container has ended, before or meanwhile. */
  async #inContainer<T>(
    container: Container,
    work: (rules: ContainerRules, namespace: string) => Promise<T>,
  ): Promise<T | undefined> {
    const namespace = this.#finder.namespaceOf(container);
    try {
      return namespace === undefined ? undefined : await work(this.#rulesOf(container), namespace);
    } catch (error) {
      if (this.hasContainer(container)) throw error;
      return undefined;
    }
  }

  #rulesOf(container: Container): ContainerRules {
    const known = this.#containers.get(container.sandbox);
    if (known === undefined) {
      for (const [key, other] of this.#containers)
        if (this.#finder.namespaceOf(other.container) === undefined) this.#containers.delete(key);
    }
    const rules = known?.rules ?? new ContainerRules();
    this.#containers.set(container.sandbox, { container, rules });
    return rules;
  }
}
