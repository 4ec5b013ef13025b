import {
  ClusterSchema,
  create,
  Dispatcher as DispatcherService,
  EncryptionKeySchema,
  HeartbeatRequestSchema,
  Heartbeats,
  NodeDescriptionSchema,
  NodeSchema,
  NodeStatus_State as NodeState,
  ProblemReports,
  TaskReports,
  TaskSchema,
  TaskSpecSchema,
  TaskState,
  WeightedPeerSchema,
  type Cluster,
  type HeartbeatResponse,
  type Node,
  type SecretDrivers,
  type SessionMessage,
  type Task,
  type UpdateTaskStatusRequest,
  type UpdateTaskStatusResponse,
  type WeightedPeer,
} from '../../../api/index.js';
import { AsyncQueue, SILENT_LOGGER, type Clock, type Random, type SwarmError } from '../../../base/index.js';
import { createClient, LocalChannel, type CallOptions, type RpcClient } from '../../../rpc/index.js';
import { MemoryStore, type Objects, type TableName } from '../../../store/index.js';
import { FakeLog } from '../../../store/log.test-helper.js';
import { Dispatcher } from '../dispatcher.js';
import type { DispatcherOptions } from '../options.js';

/** A clock that tests advance by hand. */
export interface TestClock extends Clock {
  advance(ms: number): Promise<void>;
  settle(): Promise<void>;
}

/** Reads a stream: in the background after `start`, or one message at a time with `pull`. */
export class Reader<T> {
  readonly messages: T[] = [];
  ended: SwarmError | 'ended' | undefined;
  readonly #iterator: AsyncIterator<T>;
  readonly #abort: AbortController;

  constructor(open: (signal: AbortSignal) => AsyncIterable<T>) {
    this.#abort = new AbortController();
    this.#iterator = open(this.#abort.signal)[Symbol.asyncIterator]();
  }

  get last(): T {
    const message = this.messages.at(-1);
    if (message === undefined) throw new Error('no message');
    return message;
  }

  async pull(): Promise<void> {
    try {
      const result = await this.#iterator.next();
      if (result.done === true) this.ended = 'ended';
      else this.messages.push(result.value);
    } catch (error) {
      this.ended = error as SwarmError;
    }
  }

  /** Reads in the background until the end. */
  start(): this {
    const readOn = async (): Promise<void> => {
      while (this.ended === undefined) await this.pull();
    };
    void readOn();
    return this;
  }

  /** Cancels the call, as an agent does that loses its connection. */
  cancel(): void {
    this.#abort.abort(new Error('the reader went away'));
  }
}

/** A dispatcher with its store, log and managers. */
export class DispatcherFixture {
  readonly proposer = new FakeLog({ automatic: true, head: 1n });
  readonly store: MemoryStore;
  readonly dispatcher: Dispatcher;
  readonly delays: number[] = [];
  readonly stopping = new AbortController();
  stopped: Promise<void> | undefined;
  managers: WeightedPeer[] = [peer('m1'), peer('m2')];
  readonly #listeners = new Set<() => void>();

  constructor(
    readonly clock: TestClock,
    random: Random,
    options: Partial<DispatcherOptions> = {},
    storeOptions: { readonly subscriberQueueMax?: number } = {},
    secretDrivers?: SecretDrivers,
  ) {
    this.store = new MemoryStore(storeOptions, { clock, proposer: this.proposer });
    this.dispatcher = new Dispatcher(
      { nodeId: 'm1', heartbeatEpsilonMs: 0, ...options },
      {
        store: this.store,
        clock,
        random,
        log: SILENT_LOGGER,
        managers: {
          current: () => this.managers,
          subscribe: (listener) => {
            this.#listeners.add(listener);
            return { [Symbol.dispose]: () => this.#listeners.delete(listener) };
          },
        },
        securityRoot: () => new TextEncoder().encode('own root'),
        selfAddr: () => '10.0.0.1:2377',
        ...(secretDrivers === undefined ? {} : { secretDrivers }),
        observeSchedulingDelay: (delayMs) => this.delays.push(delayMs),
      },
    );
  }

  /** Creates the cluster and these nodes, and starts the dispatcher. */
  async start(...nodes: readonly Node[]): Promise<void> {
    await this.put('cluster', defaultCluster());
    for (const node of nodes) await this.put('node', node);
    this.stopped = this.dispatcher.run(this.stopping.signal);
    await this.clock.advance(0);
  }

  async stop(): Promise<void> {
    this.stopping.abort(new Error('the test stops the dispatcher'));
    await this.stopped;
  }

  setManagers(...managers: readonly WeightedPeer[]): void {
    this.managers = [...managers];
    for (const listener of this.#listeners) listener();
  }

  /** A client that calls the service as this node's agent. */
  as(nodeId: string): RpcClient<typeof DispatcherService> {
    return createClient(DispatcherService, this.#channelOf(nodeId));
  }

  /** Opens a call for many heartbeats as this node's agent. Returns a function that sends one and reads its answer. */
  heartbeats(nodeId: string): (sessionId: string) => Promise<IteratorResult<HeartbeatResponse>> {
    const { beat } = createClient(Heartbeats, this.#channelOf(nodeId));
    const ask = this.#exchange(beat);
    return (sessionId) => ask(create(HeartbeatRequestSchema, { sessionId }));
  }

  /** As {@link heartbeats}, for task reports. */
  taskReports(nodeId: string): (request: UpdateTaskStatusRequest) => Promise<IteratorResult<UpdateTaskStatusResponse>> {
    return this.#exchange(createClient(TaskReports, this.#channelOf(nodeId)).report);
  }

  problemReports(nodeId: string): RpcClient<typeof ProblemReports> {
    return createClient(ProblemReports, this.#channelOf(nodeId));
  }

  #channelOf(nodeId: string): LocalChannel {
    const services = [
      this.dispatcher.service(),
      this.dispatcher.heartbeats(),
      this.dispatcher.taskReports(),
      this.dispatcher.problemReports(),
    ];
    return new LocalChannel(services, () => ({ nodeId, role: 'swarm-worker', clusterId: 'c1' }));
  }

  #exchange<I, O>(
    open: (requests: AsyncIterable<I>, options: CallOptions) => AsyncIterable<O>,
  ): (request: I) => Promise<IteratorResult<O>> {
    const requests = new AsyncQueue<I>(1);
    const { signal } = this.stopping;
    const iterator = open(requests.iterate(signal), { signal })[Symbol.asyncIterator]();
    return (request) => {
      requests.push(request);
      return iterator.next();
    };
  }

  /** Opens a session and reads it in the background. */
  async session(nodeId: string, sessionId = '', hostname = nodeId): Promise<Reader<SessionMessage>> {
    const description = create(NodeDescriptionSchema, { hostname });
    const reader = new Reader((signal) => this.as(nodeId).session({ sessionId, description }, { signal })).start();
    await this.clock.advance(0);
    return reader;
  }

  /** Opens a session and returns its id. */
  async register(nodeId: string): Promise<string> {
    return (await this.session(nodeId)).last.sessionId;
  }

  /** Creates or replaces an object. */
  async put<T extends TableName>(table: T, object: Objects[T]): Promise<void> {
    await this.store.update((tx) => {
      const old = tx.get(table, object.id);
      if (old === undefined) tx.create(table, object);
      else tx.update(table, { ...object, meta: old.meta });
    });
    await this.clock.advance(0);
  }

  async change<T extends TableName>(table: T, id: string, change: (old: Objects[T]) => Objects[T]): Promise<void> {
    await this.put(table, change(this.get(table, id)));
  }

  get<T extends TableName>(table: T, id: string): Objects[T] {
    const object = this.store.view((tx) => tx.get(table, id));
    if (object === undefined) throw new Error(`no ${table} ${id}`);
    return object;
  }

  nodeState(id: string): string {
    const state = this.get('node', id).status?.state;
    return state === undefined ? 'none' : (NodeState[state] ?? 'invalid');
  }
}

/** A manager with the default weight. */
export function peer(nodeId: string): WeightedPeer {
  return create(WeightedPeerSchema, { peer: { nodeId, addr: `${nodeId}:2377` }, weight: 10n });
}

/** A node as the CA creates it, or in a given state. */
export function nodeNamed(id: string, state: NodeState = NodeState.UNKNOWN): Node {
  return create(NodeSchema, { id, spec: {}, status: { state } });
}

export function taskOn(nodeId: string, id: string, state: TaskState = TaskState.ASSIGNED): Task {
  const spec = create(TaskSpecSchema, { runtime: { case: 'container', value: { image: 'web' } } });
  return create(TaskSchema, { id, nodeId, spec, status: { state }, desiredState: TaskState.RUNNING });
}

function defaultCluster(): Cluster {
  return create(ClusterSchema, {
    id: 'c1',
    spec: { annotations: { name: 'default' } },
    rootCa: { caCert: new TextEncoder().encode('root 1') },
    networkBootstrapKeys: [create(EncryptionKeySchema, { subsystem: 'networking:gossip', lamportTime: 1n })],
  });
}
