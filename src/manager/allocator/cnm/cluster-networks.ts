import {
  create,
  Endpoint_VirtualIPSchema,
  EndpointSpec_ResolutionMode,
  isRunnable,
  needsIngress,
  NetworkAttachmentSchema,
  type Endpoint_VirtualIP,
  type Network,
  type NetworkAttachment,
  type NetworkAttachmentConfig,
  type Node,
  type Service,
  type SubnetUsage,
  type Task,
} from '../../../api/index.js';
import { withoutPrefixLength } from '../../../base/index.js';
import {
  fixedAddressesOf,
  isInSubnet,
  keepsAddress,
  reservedAddressesOf,
} from '../../../features/ports/model/index.js';
import { allocated, INGRESS, networkItself, waiting, type Allocation, type Waiting } from '../outcome.js';
import { hasOwnAddress } from '../service-endpoint.js';
import { NetworkTable, type FreedAddress, type NetworkPools } from './network-table.js';

/** Copying this is much cheaper than creating a message. Each copy must replace every list and map. */
const EMPTY_ATTACHMENT = create(NetworkAttachmentSchema);

/** Shared by all tasks without networks. */
const NONE: NetworkAttachment[] = [];

/** Stored objects that may hold addresses. */
export interface StoredHolders {
  readonly networks: readonly Network[];
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  /** Tasks that have not ended. */
  readonly tasks: readonly Task[];
}

/**
 * The addresses of services, tasks and nodes in the cluster's networks. Synchronous and in memory; restored from the
 * store at start. Asking again returns the same addresses. {@link takeFreed} reports what became free.
 */
export class ClusterNetworks {
  readonly #table: NetworkTable;
  readonly #services = new Map<string, readonly Endpoint_VirtualIP[]>();
  readonly #tasks = new Map<string, readonly NetworkAttachment[]>();
  readonly #nodes = new Map<string, readonly NetworkAttachment[]>();
  /** By network id: the addresses that are held for services that will ask for them. */
  readonly #reserved = new Map<string, readonly string[]>();
  /** Why existing networks are not allocated yet, by id. */
  readonly #reasons = new Map<string, string>();
  #freed: FreedAddress[] = [];

  constructor(pools: NetworkPools) {
    this.#table = new NetworkTable(pools);
  }

  /** Restores what stored objects hold. Call it once, before anything is allocated. */
  restore({ networks, nodes, services, tasks }: StoredHolders): void {
    for (const network of networks) if (this.#table.restore(network)) this.reserve(network);
    for (const node of nodes) this.#holdAll(this.#nodes, node.id, node.attachments);
    for (const { id, endpoint } of services) {
      if (endpoint === undefined || endpoint.virtualIps.length === 0) continue;
      for (const { networkId, addr } of endpoint.virtualIps) this.#table.holdAddress(networkId, addr);
      this.#services.set(id, endpoint.virtualIps);
    }
    for (const task of tasks) this.#holdAll(this.#tasks, task.id, task.networks);
  }

  #holdAll(
    holders: Map<string, readonly NetworkAttachment[]>,
    id: string,
    attachments: readonly NetworkAttachment[],
  ): void {
    if (attachments.length === 0) return;
    for (const { network, addresses } of attachments) {
      for (const address of addresses) this.#table.holdAddress(network?.id ?? '', address);
    }
    holders.set(id, attachments);
  }

  /** Returns the addresses that became free since the last call. */
  takeFreed(): readonly FreedAddress[] {
    const freed = this.#freed;
    this.#freed = [];
    return freed;
  }

  hasFreeAddress(networkId: string): boolean {
    return this.#table.hasFreeAddress(networkId);
  }

  usageOf(networkId: string): readonly SubnetUsage[] | undefined {
    return this.#table.usageOf(networkId);
  }

  /** The ingress network, once allocated. */
  get ingress(): Network | undefined {
    return this.#table.ingress;
  }

  isAllocated(networkId: string): boolean {
    return this.#table.get(networkId) !== undefined;
  }

  /** Allocates what the network needs, and returns the object to store. */
  allocateNetwork(network: Network): Allocation<Network> {
    const allocation = this.#table.allocate(network);
    if (allocation.kind === 'waiting') this.#reasons.set(network.id, allocation.reason);
    else this.#reasons.delete(network.id);
    return allocation;
  }

  /** Follows the label of an allocated network that reserves addresses. */
  reserve(network: Network): void {
    const { id } = network;
    const before = this.#reserved.get(id) ?? [];
    const wanted = [...new Set(reservedAddressesOf(network))];
    for (const address of wanted) this.#table.holdAddress(id, address);
    for (const address of before) this.#release(id, address);
    this.#keep(this.#reserved, id, wanted);
  }

  /** Keeps the network object as the store returned it, so that all attachments share it. */
  keepStored(network: Network): void {
    this.#table.keepStored(network);
  }

  /** Frees everything that the network has, its addresses included. Returns whether it had anything. */
  releaseNetwork(networkId: string): boolean {
    this.#reasons.delete(networkId);
    for (const address of this.#reserved.get(networkId) ?? []) this.#table.releaseAddress(networkId, address);
    this.#reserved.delete(networkId);
    return this.#table.release(networkId);
  }

  /**
   * The service's virtual IPs: one on each network, and one on ingress if needed. In DNSRR mode it has them only for its
   * task to keep.
   */
  allocateService(
    service: Service,
    configs: readonly NetworkAttachmentConfig[],
    tasksOf: () => readonly Task[],
  ): Allocation<readonly Endpoint_VirtualIP[]> {
    const wanted = this.#networksOfService(service, configs);
    if (wanted.kind === 'waiting') return wanted;
    const held = this.#services.get(service.id) ?? [];
    const kept = held.filter(
      ({ networkId, addr }) =>
        wanted.value.has(networkId) &&
        [undefined, withoutPrefixLength(addr)].includes(this.#fixedIn(networkId, service)),
    );
    const [keptVips, keptIds] = [new Set(kept), new Set(kept.map(({ networkId }) => networkId))];
    for (const vip of held) if (!keptVips.has(vip)) this.#release(vip.networkId, vip.addr);
    this.#keep(this.#services, service.id, kept);
    const taken: Endpoint_VirtualIP[] = [];
    for (const networkId of wanted.value) {
      if (keptIds.has(networkId)) continue;
      const addr = this.#table.givesAddresses(networkId) ? this.#takeFor(service, networkId, tasksOf) : allocated('');
      if (addr.kind === 'waiting') {
        for (const vip of taken) this.#table.releaseAddress(vip.networkId, vip.addr);
        return addr;
      }
      taken.push(create(Endpoint_VirtualIPSchema, { networkId, addr: addr.value }));
    }
    const all = taken.length === 0 ? kept : [...kept, ...taken];
    this.#keep(this.#services, service.id, all);
    return allocated(all);
  }

  #fixedIn(networkId: string, { spec }: Service): string | undefined {
    const configs = this.#table.get(networkId)?.ipam?.configs ?? [];
    return fixedAddressesOf(spec?.task).find((address) => configs.some(({ subnet }) => isInSubnet(address, subnet)));
  }

  /** Neither the reservation of a fixed address is in the way, nor a task of the same service that has it. */
  #takeFor(service: Service, networkId: string, tasksOf: () => readonly Task[]): Allocation<string> {
    const fixed = this.#fixedIn(networkId, service);
    if (fixed === undefined) return this.#table.takeAddress(networkId);
    const ofTasks = tasksOf()
      .flatMap(({ id }) => this.#tasks.get(id) ?? [])
      .flatMap(({ network, addresses }) => (network?.id === networkId ? addresses.map(withoutPrefixLength) : []));
    const holds = [...(this.#reserved.get(networkId) ?? []), ...ofTasks].filter((address) => address === fixed);
    for (const address of holds) this.#table.releaseAddress(networkId, address);
    const taken = this.#table.takeAddress(networkId, fixed);
    for (const address of holds) this.#table.holdAddress(networkId, address);
    return taken;
  }

  #networksOfService({ spec }: Service, configs: readonly NetworkAttachmentConfig[]): Allocation<ReadonlySet<string>> {
    const { ingress } = this.#table;
    if (needsIngress(spec) && ingress === undefined) return waiting('there is no ingress network', INGRESS);
    const missing = configs.find(({ target }) => this.#table.get(target) === undefined);
    if (missing !== undefined) return this.#noNetwork(missing.target);
    if (spec?.endpoint?.mode === EndpointSpec_ResolutionMode.DNSRR && !keepsAddress(spec.task))
      return allocated(new Set());
    const ids = configs.map(({ target }) => target);
    return allocated(new Set(needsIngress(spec) && ingress !== undefined ? [ingress.id, ...ids] : ids));
  }

  releaseService(serviceId: string): void {
    for (const { networkId, addr } of this.#services.get(serviceId) ?? []) this.#release(networkId, addr);
    this.#services.delete(serviceId);
  }

  /** The task's attachments: ingress if its service publishes ports there, then the requested networks. */
  allocateTask(
    task: Task,
    service: Service | undefined,
    configs: readonly NetworkAttachmentConfig[],
    tasksOf: () => readonly Task[],
  ): Allocation<NetworkAttachment[]> {
    const held = this.#tasks.get(task.id);
    if (held !== undefined) return allocated([...held]);
    const { ingress } = this.#table;
    const viaIngress = needsIngress(service?.spec) && ingress !== undefined;
    if (configs.length === 0 && !viaIngress) return allocated(NONE);
    const attachments: NetworkAttachment[] = [];
    const inherited = hasOwnAddress(task, service) ? this.#inheritedBy(task, tasksOf()) : [];
    for (const config of viaIngress ? [{ target: ingress.id }, ...configs] : configs) {
      const attachment = this.#attach(config, inherited.find(({ networkId }) => networkId === config.target)?.addr);
      if (attachment.kind === 'waiting') {
        this.#putBack(attachments);
        return attachment;
      }
      attachments.push(attachment.value);
    }
    this.#tasks.set(task.id, attachments);
    return allocated(attachments);
  }

  /**
   * The service's addresses, unless another replica has them. The task before it in its slot may still have them too:
   * that one stops first, or its node is lost.
   */
  #inheritedBy({ serviceId, slot }: Task, others: readonly Task[]): readonly Endpoint_VirtualIP[] {
    const own = (this.#services.get(serviceId) ?? []).filter(({ networkId }) => networkId !== this.ingress?.id);
    const hasOne = ({ id }: Task): boolean =>
      this.#tasks.get(id)?.some(({ addresses }) => own.some(({ addr }) => addresses.includes(addr))) === true;
    return others.some((other) => other.slot !== slot && isRunnable(other) && hasOne(other)) ? [] : own;
  }

  /** Uses only the first requested address, as Docker Engine does. `shared`: an address that the service holds too. */
  #attach(
    config: Partial<NetworkAttachmentConfig> & { readonly target: string },
    shared?: string,
  ): Allocation<NetworkAttachment> {
    const network = this.#table.get(config.target);
    if (network === undefined) return this.#noNetwork(config.target);
    const { aliases = [], addresses = [], driverAttachmentOpts = {} } = config;
    const attachment = { ...EMPTY_ATTACHMENT, aliases, driverAttachmentOpts };
    if (!this.#table.givesAddresses(network.id)) return allocated({ ...attachment, network, addresses });
    if (shared !== undefined) this.#table.holdAddress(network.id, shared);
    const address = shared === undefined ? this.#table.takeAddress(network.id, addresses[0]) : allocated(shared);
    return address.kind === 'waiting' ? address : allocated({ ...attachment, network, addresses: [address.value] });
  }

  releaseTask(taskId: string): void {
    this.#releaseAll(this.#tasks.get(taskId) ?? []);
    this.#tasks.delete(taskId);
  }

  /**
   * The node's attachments: those it has and still needs, then one for each further network, ingress first. Leaves out
   * networks without a free address; `missing` then has the reason.
   */
  allocateNode(
    nodeId: string,
    used: readonly Network[],
  ): { readonly attachments: readonly NetworkAttachment[]; readonly missing: Allocation<undefined> } {
    const { ingress } = this.#table;
    const wanted = new Map((ingress === undefined ? used : [ingress, ...used]).map((network) => [network.id, network]));
    const held = this.#nodes.get(nodeId) ?? [];
    const keeps = ({ network }: NetworkAttachment): boolean => network !== undefined && wanted.has(network.id);
    const kept = held.filter(keeps);
    this.#releaseAll(held.filter((attachment) => !keeps(attachment)));
    for (const { network } of kept) wanted.delete(network?.id ?? '');
    const added: NetworkAttachment[] = [];
    let missing: Allocation<undefined> = allocated(undefined);
    for (const networkId of wanted.keys()) {
      if (!this.#table.givesAddresses(networkId)) continue;
      const attachment = this.#attach({ target: networkId });
      if (attachment.kind === 'allocated') added.push(attachment.value);
      else if (missing.kind === 'allocated') missing = attachment;
    }
    const attachments = kept.length === held.length && added.length === 0 ? held : [...kept, ...added];
    this.#keep(this.#nodes, nodeId, attachments);
    return { attachments, missing };
  }

  releaseNode(nodeId: string): void {
    this.#releaseAll(this.#nodes.get(nodeId) ?? []);
    this.#nodes.delete(nodeId);
  }

  /** Ids of the nodes that have an address on this network. */
  nodesOn(networkId: string): readonly string[] {
    const found: string[] = [];
    for (const [nodeId, attachments] of this.#nodes) {
      if (attachments.some(({ network }) => network?.id === networkId)) found.push(nodeId);
    }
    return found;
  }

  #noNetwork(networkId: string): Waiting {
    const reason = this.#reasons.get(networkId) ?? `network ${networkId} does not exist`;
    return waiting(reason, networkItself(networkId));
  }

  /** Undoes a failed attempt. Does not report the addresses as freed, since nothing changed. */
  #putBack(attachments: readonly NetworkAttachment[]): void {
    for (const { network, addresses } of attachments) {
      for (const address of addresses) this.#table.releaseAddress(network?.id ?? '', address);
    }
  }

  #releaseAll(attachments: readonly NetworkAttachment[]): void {
    for (const { network, addresses } of attachments) {
      for (const address of addresses) this.#release(network?.id ?? '', address);
    }
  }

  #release(networkId: string, address: string): void {
    const freed = this.#table.releaseAddress(networkId, address);
    if (freed !== undefined) this.#freed.push(freed);
  }

  #keep<T>(holders: Map<string, readonly T[]>, id: string, held: readonly T[]): void {
    if (held.length > 0) holders.set(id, held);
    else holders.delete(id);
  }
}
