import {
  needingCapacity,
  hasEnded,
  isIngressNetwork,
  isRunnable,
  TaskState,
  taskState,
  serviceNetworks,
  taskNetworks,
  type Network,
  type NetworkAttachment,
  type Service,
  type SubnetUsage,
  type Task,
} from '../../api/index.js';
import type { Clock, Logger, Pace } from '../../base/index.js';
import { isPreviewTask } from '../../specs/labels.js';
import {
  by,
  isTooLarge,
  type Batch,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type Store,
  type TableName,
} from '../../store/index.js';
import { StatusWave } from './allocation.js';
import { ClusterNetworks } from './cnm/cluster-networks.js';
import { NodeUsage } from './cnm/node-usage.js';
import { clusterPools } from './cnm/cluster-pools.js';
import {
  addressOf,
  allocated,
  INGRESS,
  networkItself,
  networkOfAddress,
  NOTHING,
  PORTS,
  PREVIEW_SHARE,
  serviceItself,
  SUBNETS,
  thisAddressOf,
  waiting,
  type Allocation,
  type WaitingCause,
} from './outcome.js';
import { PortAllocator } from './port-allocator.js';
import { PreviewAddresses } from './preview-addresses.js';
import { endpointToWrite, type ServiceResources } from './service-endpoint.js';
import { WaitingList } from './waiting-list.js';

export interface AllocationDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Happens with thousands of published ports, which are stored both as declared and as allocated. */
const TOO_LARGE = 'the service is too large to be stored with its ports and addresses';

const KINDS = ['networks', 'services', 'tasks', 'nodes'] as const;

/** Allocates resources to networks, services, tasks and nodes, and remembers which objects wait for what. */
export class AllocationWork implements Reconciler {
  readonly tables: readonly TableName[] = ['service', 'task', 'network', 'node'];
  readonly filter = concernsAllocation;
  readonly #ports = new PortAllocator();
  readonly #networks: ClusterNetworks;
  readonly #previews: PreviewAddresses;
  readonly #usage = new NodeUsage();
  /** Ids of objects to check. */
  readonly #dirty = {
    networks: new Set<string>(),
    services: new Set<string>(),
    tasks: new Set<string>(),
    nodes: new Set<string>(),
  };
  /** Ids of removed objects and ended tasks whose resources are not freed yet. */
  readonly #gone = {
    networks: new Set<string>(),
    services: new Set<string>(),
    tasks: new Set<string>(),
    nodes: new Set<string>(),
  };
  readonly #waiting = {
    networks: new WaitingList(),
    services: new WaitingList(),
    tasks: new WaitingList(),
    nodes: new WaitingList(),
  };
  /** Why a service waits, by id. Allocated services are absent. */
  readonly #serviceReasons = new Map<string, string>();
  /** The ingress network for which all nodes were last queued. */
  #ingress: Network | undefined;
  /** Causes that were already logged for nodes. Each is logged only once until an address becomes free. */
  readonly #exhausted = new Set<WaitingCause>();

  /** Restores all existing allocations before it allocates anything new. */
  constructor(
    private readonly deps: AllocationDeps,
    tx: ReadTransaction,
  ) {
    const networks = tx.find('network', by.all());
    const nodes = tx.find('node', by.all());
    const services = tx.find('service', by.all());
    const tasks = tx.find('task', by.all()).filter((task) => !hasEnded(task));
    this.#networks = new ClusterNetworks(clusterPools(tx.find('cluster', by.all())[0]));
    this.#networks.restore({ networks, nodes, services, tasks });
    this.#previews = new PreviewAddresses(this.#networks);
    this.#ingress = this.#networks.ingress;
    // The ingress network comes first, so that it gets the first subnet.
    const ordered = [...networks.filter(isIngressNetwork), ...networks];
    for (const { id } of ordered) if (!this.#networks.isAllocated(id)) this.#dirty.networks.add(id);
    for (const node of nodes) this.#dirty.nodes.add(node.id);
    for (const service of services) {
      this.#ports.restore(service);
      this.#dirty.services.add(service.id);
    }
    for (const task of tasks) {
      this.#usage.place(task);
      this.#previews.hold(task);
      if (isNew(task)) this.#dirty.tasks.add(task.id);
    }
  }

  /** Usage of each subnet of the network; undefined while it has none. */
  usageOf(networkId: string): readonly SubnetUsage[] | undefined {
    return this.#networks.usageOf(networkId);
  }

  observe(event: ObjectEvent): void {
    const id = event.object.id;
    switch (event.table) {
      case 'network':
        this.#note(event.kind, id, this.#dirty.networks, this.#gone.networks);
        break;
      case 'service':
        this.#note(event.kind, id, this.#dirty.services, this.#gone.services);
        break;
      case 'node':
        this.#note(event.kind, id, this.#dirty.nodes, this.#gone.nodes);
        break;
      case 'task':
        this.#observeTask(event.object, event.kind === 'remove');
        break;
      default:
        break;
    }
  }

  #note(kind: ObjectEvent['kind'], id: string, dirty: Set<string>, gone: Set<string>): void {
    if (kind === 'remove') {
      dirty.delete(id);
      gone.add(id);
    } else dirty.add(id);
  }

  #observeTask(task: Task, removed: boolean): void {
    if (removed || hasEnded(task)) {
      this.#dirty.tasks.delete(task.id);
      this.#gone.tasks.add(task.id);
    } else if (isNew(task)) this.#dirty.tasks.add(task.id);
    else this.#place(task);
  }

  #place(task: Task): void {
    if (this.#usage.place(task)) this.#dirty.nodes.add(task.nodeId);
  }

  async act(pace: Pace): Promise<undefined> {
    this.#free();
    await this.deps.store.batch(async (batch) => {
      // One object may free or provide what another waits for. Each round wakes no more objects than there are freed
      // resources.
      const asked = new Set<string>();
      while (Object.values(this.#dirty).some((ids) => ids.size > 0) || this.#offerUnused(asked)) {
        await this.#eachDirty(this.#dirty.networks, pace, (id) => this.#serveNetwork(batch, id));
        this.#followIngress();
        await this.#eachDirty(this.#dirty.services, pace, (id) => this.#serveService(batch, id));
        const wave = new StatusWave(this.deps.clock.nowMs());
        await this.#eachDirty(this.#dirty.tasks, pace, (id) => this.#serveTask(batch, id, wave));
        await this.#eachDirty(this.#dirty.nodes, pace, (id) => this.#serveNode(batch, id));
      }
    });
    return undefined;
  }

  async #eachDirty(dirty: Set<string>, pace: Pace, serve: (id: string) => void): Promise<void> {
    const round = [...dirty];
    dirty.clear();
    for (const id of round) {
      serve(id);
      this.#wakeFreed();
      if (pace.isDue()) await pace.rest();
    }
  }

  #free(): void {
    const { networks, services, tasks, nodes } = this.#gone;
    for (const id of tasks) {
      this.#waiting.tasks.delete(id);
      this.#networks.releaseTask(id);
      if (this.#previews.release(id)) this.#wake(PREVIEW_SHARE);
      const emptied = this.#usage.remove(id);
      if (emptied !== undefined) this.#dirty.nodes.add(emptied);
    }
    for (const id of services) {
      this.#waiting.services.delete(id);
      this.#serviceReasons.delete(id);
      if (this.#ports.release(id)) this.#wake(PORTS);
      this.#networks.releaseService(id);
    }
    for (const id of nodes) {
      this.#waiting.nodes.delete(id);
      this.#networks.releaseNode(id);
    }
    for (const id of networks) {
      this.#waiting.networks.delete(id);
      for (const nodeId of this.#networks.nodesOn(id)) this.#dirty.nodes.add(nodeId);
      if (this.#networks.releaseNetwork(id)) this.#wake(SUBNETS);
    }
    for (const gone of Object.values(this.#gone)) gone.clear();
    this.#wakeFreed();
  }

  /** Wakes as many waiting objects as addresses became free. */
  #wakeFreed(): void {
    for (const { networkId, address } of this.#networks.takeFreed()) {
      this.#exhausted.delete(addressOf(networkId));
      this.#wake(thisAddressOf(networkId, address));
      this.#wake(addressOf(networkId), 1);
      this.#wake(PREVIEW_SHARE);
    }
  }

  /**
   * For every network that still has a free address, wakes the next waiting object, since the one woken before may not
   * have needed it. `asked` holds the objects woken earlier in this pass. Returns whether it woke any.
   */
  #offerUnused(asked: Set<string>): boolean {
    let isOffered = false;
    for (const kind of KINDS) {
      for (const cause of this.#waiting[kind].causes()) {
        const networkId = networkOfAddress(cause);
        if (networkId === undefined || !this.#networks.hasFreeAddress(networkId)) continue;
        for (const id of this.#waiting[kind].wake(cause, 1, asked)) {
          asked.add(id);
          this.#dirty[kind].add(id);
          isOffered = true;
        }
      }
    }
    return isOffered;
  }

  #wake(cause: WaitingCause, max = Infinity): void {
    for (const kind of KINDS) {
      for (const id of this.#waiting[kind].wake(cause, max)) this.#dirty[kind].add(id);
    }
  }

  #serveNetwork(batch: Batch, networkId: string): void {
    batch.update((tx) => {
      const network = tx.get('network', networkId);
      this.#waiting.networks.delete(networkId);
      if (network === undefined) return;
      if (this.#networks.isAllocated(networkId)) return this.#networks.reserve(network);
      const allocation = this.#networks.allocateNetwork(network);
      if (allocation.kind === 'waiting') {
        this.#waiting.networks.add(networkId, allocation.cause);
        this.deps.log.warn({ 'network.id': networkId, reason: allocation.reason }, 'cannot allocate a network yet');
      } else {
        tx.update('network', allocation.value);
        this.#networks.reserve(network);
        this.#networks.keepStored(tx.get('network', networkId) ?? allocation.value);
      }
      // Objects that wait for this network continue, or get the reason why it waits.
      this.#wake(networkItself(networkId));
    });
  }

  /** When the ingress network has been replaced, queues every node, since each needs an address on the new one. */
  #followIngress(): void {
    const { ingress } = this.#networks;
    if (ingress?.id === this.#ingress?.id) return;
    this.#ingress = ingress;
    if (ingress === undefined) return;
    this.#wake(INGRESS);
    const nodes = this.deps.store.view((tx) => tx.find('node', by.all()));
    for (const node of nodes) this.#dirty.nodes.add(node.id);
  }

  #serveService(batch: Batch, serviceId: string): void {
    try {
      this.#storeService(batch, serviceId);
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      this.#noteService(serviceId, waiting(TOO_LARGE, NOTHING));
    }
  }

  #storeService(batch: Batch, serviceId: string): void {
    batch.update((tx) => {
      const service = tx.get('service', serviceId);
      this.#waiting.services.delete(serviceId);
      if (service === undefined) return;
      const resources = this.#allocateService(tx, service);
      this.#noteService(serviceId, resources);
      if (resources.kind === 'waiting') return;
      const endpoint = endpointToWrite(service, resources.value);
      if (endpoint !== undefined) tx.update('service', { ...service, endpoint });
    });
  }

  #allocateService(tx: ReadTransaction, service: Service): Allocation<ServiceResources> {
    const ports = this.#ports.allocate(service);
    if (ports.freed) this.#wake(PORTS);
    if (ports.kind === 'conflict') return waiting(ports.reason, PORTS);
    const virtualIps = this.#networks.allocateService(service, serviceNetworks(service.spec), tasksOf(tx, service.id));
    return virtualIps.kind === 'waiting' ? virtualIps : allocated({ ports: ports.ports, virtualIps: virtualIps.value });
  }

  #noteService(serviceId: string, resources: Allocation<ServiceResources>): void {
    const before = this.#serviceReasons.get(serviceId);
    if (resources.kind === 'waiting') {
      this.#waiting.services.add(serviceId, resources.cause);
      if (before === resources.reason) return;
      this.#serviceReasons.set(serviceId, resources.reason);
      this.deps.log.warn(
        { 'service.id': serviceId, reason: resources.reason },
        'cannot allocate the ports or addresses of a service yet',
      );
    } else if (!this.#serviceReasons.delete(serviceId)) return;
    // Its waiting tasks continue, or get the new reason.
    this.#wake(serviceItself(serviceId));
  }

  #serveTask(batch: Batch, taskId: string, wave: StatusWave): void {
    batch.update((tx) => {
      const task = tx.get('task', taskId);
      this.#waiting.tasks.delete(taskId);
      if (task === undefined || !isNew(task)) return;
      const service = tx.get('service', task.serviceId);
      // The orchestrator deletes tasks of removed services.
      if (service === undefined && task.serviceId !== '') return;
      const attachments = this.#allocateTask(tx, task, service);
      if (attachments.kind === 'waiting') {
        this.#waiting.tasks.add(taskId, attachments.cause);
        const told = wave.waiting(task, this.#previews.explain(attachments));
        if (told === undefined) return;
        // In a full network, a replacement can only get the address of the old task.
        const fullId = networkOfAddress(attachments.cause);
        const old = task.standby && tx.get('task', task.standby.taskId);
        const needsRoom = fullId !== undefined && old?.networks.some(({ network }) => network?.id === fullId) === true;
        tx.update('task', needsRoom ? needingCapacity(told) : told);
        return;
      }
      const ready = wave.allocated(task, service, attachments.value);
      tx.update('task', ready);
      this.#previews.hold(ready);
      // Tasks of global services already have their node.
      this.#place(ready);
    });
  }

  #allocateTask(tx: ReadTransaction, task: Task, service: Service | undefined): Allocation<NetworkAttachment[]> {
    // A task that should shut down needs no resources; the scheduler ends it.
    if (!isRunnable(task)) return allocated(task.networks);
    const reason = this.#serviceReasons.get(task.serviceId);
    if (reason !== undefined) return waiting(reason, serviceItself(task.serviceId));
    const configs = taskNetworks(task, service);
    const obstacle = isPreviewTask(task.spec) ? this.#previews.obstacle(tx, configs) : undefined;
    return obstacle ?? this.#networks.allocateTask(task, service, configs, tasksOf(tx, task.serviceId));
  }

  #serveNode(batch: Batch, nodeId: string): void {
    batch.update((tx) => {
      const node = tx.get('node', nodeId);
      this.#waiting.nodes.delete(nodeId);
      if (node === undefined) return;
      const { attachments, missing } = this.#networks.allocateNode(nodeId, this.#usage.networksOf(nodeId));
      if (missing.kind === 'waiting') this.#noteMissing(nodeId, missing.reason, missing.cause);
      if (!sameAttachments(node.attachments, attachments)) {
        tx.update('node', { ...node, attachments: [...attachments] });
      }
    });
  }

  #noteMissing(nodeId: string, reason: string, cause: WaitingCause): void {
    this.#waiting.nodes.add(nodeId, cause);
    if (this.#exhausted.has(cause)) return;
    this.#exhausted.add(cause);
    this.deps.log.warn({ 'node.id': nodeId, reason }, 'cannot allocate an address in a network for a node yet');
  }
}

/** Whether a change matters to the allocator. */
function concernsAllocation(event: ObjectEvent): boolean {
  if (event.kind !== 'update') return event.table !== 'task' || event.kind !== 'create' || isNew(event.object);
  if (event.table === 'service') return event.oldObject.spec !== event.object.spec;
  if (event.table !== 'task') return false;
  // For allocated tasks, only a new node or the end matters; for waiting ones, a new spec or desired state.
  const { oldObject, object } = event;
  if (isNew(oldObject) && isNew(object)) {
    return oldObject.spec !== object.spec || oldObject.desiredState !== object.desiredState;
  }
  if (oldObject.nodeId !== object.nodeId && object.networks.length > 0) return true;
  return hasEnded(object) && !hasEnded(oldObject);
}

function sameAttachments(a: readonly NetworkAttachment[], b: readonly NetworkAttachment[]): boolean {
  const same = (one: NetworkAttachment, other: NetworkAttachment | undefined): boolean =>
    one.network?.id === other?.network?.id && one.addresses.join() === other?.addresses.join();
  return a.length === b.length && a.every((one, at) => same(one, b[at]));
}

/** Few services need their tasks to be looked up. */
function tasksOf(tx: ReadTransaction, serviceId: string): () => readonly Task[] {
  return () => tx.find('task', by.service(serviceId));
}

function isNew(task: Task): boolean {
  return taskState(task) === TaskState.NEW;
}
