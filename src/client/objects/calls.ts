// The client's calls of SwarmKit's API, as its users see them.
import type {
  ClusterSpec,
  ConfigSpec,
  ExtensionSpec,
  KeyRotation,
  NetworkSpec,
  NodeSpec,
  ResourceSpec,
  SecretSpec,
  ServiceSpec,
  VolumeSpec,
} from './specs.js';
import type {
  Cluster,
  Config,
  Extension,
  Labelled,
  LogMessage,
  Network,
  Node,
  NodeUsage,
  Resource,
  Secret,
  Service,
  ServiceStatus,
  Task,
  TaskState,
  Volume,
} from './types.js';

/**
 * SwarmKit's API. While the managers elect a leader, a call waits for up to 30 s. A write that resolves was applied, once.
 * One that fails was not, unless its error is `unreachable`, `timeout` or the reason of a signal.
 */
export interface ObjectCalls {
  readonly services: ServiceCalls;
  readonly tasks: Reading<Task, TaskFilter> & Removing;
  readonly nodes: Reading<Node, NodeFilter> & Updating<Node, NodeSpec> & RemovingByForce;
  readonly networks: Reading<Network> & Creating<Network, NetworkSpec> & Removing;
  readonly secrets: Collection<Secret, SecretSpec> & Removing;
  readonly configs: Collection<Config, ConfigSpec> & Removing;
  /** Cluster volumes, which CSI plugins provide. */
  readonly volumes: Collection<Volume, VolumeSpec> & RemovingByForce;
  readonly cluster: ClusterCalls;
  readonly extensions: ExtensionCalls;
  /**
   * The objects of a kind of your own. The first `create` declares the kind, unless an extension does already. Nothing
   * checks that a payload has the type `Payload`.
   * @example await swarm.resources<{ url: string }>('site').create({ name: 'blog', payload: { url } })
   */
  resources<Payload = unknown, Status = unknown>(
    kind: string,
  ): Collection<Resource<Payload, Status>, ResourceSpec<Payload>> & Removing;
  /**
   * The output of tasks, also what the nodes have stored of earlier ones. With `follow`, it goes on after a change of
   * leader, and gives up after a minute without one.
   */
  logs(options: LogOptions): AsyncIterable<LogMessage>;
  /**
   * What nodes and their tasks use now. The first call makes them report every 5 s for a minute, so it has no figures
   * yet. Stock nodes report nothing, and a stock leader refuses the call.
   */
  usage(options?: SignalOptions): Promise<NodeUsage[]>;
  /** The time. It is virtual in the simulator, so a controller that takes it from here runs there unchanged. */
  readonly clock: ClientClock;
}

/** What every call takes. */
export interface SignalOptions {
  /** Makes the call throw the signal's reason. What it has already sent may still be applied. */
  readonly signal?: AbortSignal | undefined;
}

/** Lets one of several programs act at a time. Every manager must run this release, and users need the role admin. */
export interface Leading {
  /**
   * Waits for the lease with this name, also while the swarm has no leader, and calls `run`. When that ends, it releases
   * the lease, and resolves or rejects as `run` did.
   *
   * If the lease is lost first, as after a pause of the process, `leader.signal` aborts. `lead` then waits for the end of
   * `run`, ignores its result, and starts again. So `run` must be able to go on where another call has stopped.
   * @example await swarm.lead('mailer', ({ client, signal }) => sendMails(client, signal))
   */
  lead<T>(name: string, run: (leader: Leader) => Promise<T> | T, options?: LeadOptions): Promise<T>;
  /** A controller of services. They have no place for a status. */
  control(
    kind: 'service',
    reconcile: (service: Service, leader: Leader) => unknown,
    options: ControlOptions & { readonly name: string },
  ): Promise<never>;
  /**
   * Holds a lease, and calls `reconcile` for each resource of the kind: at the start, after each change of its payload or
   * labels, and each period. Calls for different resources run at the same time, and those for one never do. One that
   * throws is repeated after 0.5 s, then after twice as long each time, up to a minute. Its result or error becomes the
   * resource's `status`.
   *
   * **What `leader.client` creates is removed when the resource has been,** also a volume. The label
   * `com.swarmkit.owner` marks it. The removal also aborts `leader.signal`. The loop ends only by its signal, by `close`,
   * or if it is refused.
   */
  control<Payload = unknown, Status = unknown>(
    kind: string,
    reconcile: (resource: Resource<Payload, Status>, leader: Leader) => Promise<Status> | Status,
    options?: ControlOptions,
  ): Promise<never>;
}

/** What the holder of a lease gets. */
export interface Leader {
  /**
   * Aborts before another program can get the lease. A paused process learns that late, so let outside systems check
   * `token`.
   */
  readonly signal: AbortSignal;
  /** Higher than that of every earlier holder, unless the swarm was restored from a backup since. */
  readonly token: number;
  /** Its calls and its `clock.sleep` end with the signal. The managers refuse its writes once the lease has ended. */
  readonly client: ObjectCalls;
}

export interface LeadOptions extends SignalOptions {
  /**
   * How long the lease outlasts a holder that has died or hangs: 3,000 by default, and at least 1,000. Raise it if your
   * program may block its event loop for seconds.
   */
  readonly ttlMs?: number | undefined;
}

export interface ControlOptions extends LeadOptions {
  /** Controllers of one kind exclude each other unless their names differ. */
  readonly name?: string | undefined;
  /** An object that ceases to fit keeps what was created for it. */
  readonly filter?: Filter | undefined;
  /** How often each object is looked at without a change, which repairs what others have undone. Default: 30,000. */
  readonly periodMs?: number | undefined;
}

export interface ClientClock {
  /** Milliseconds since 1970, as `Date.now()`. */
  nowMs(): number;
  /** Milliseconds that never jump, for durations. */
  monotonicMs(): number;
  /** Rejects if the client is closed or the signal aborts. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

/** Selects the objects that fit all of its fields. */
export interface Filter {
  readonly name?: string | undefined;
  readonly namePrefix?: string | undefined;
  /** An empty value stands for any value. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

export interface TaskFilter {
  /** The id or name of a service that exists. */
  readonly service?: string | undefined;
  /** The id or host name of a node that exists. */
  readonly node?: string | undefined;
  readonly desiredState?: TaskState | undefined;
}

export interface NodeFilter extends Filter {
  readonly role?: 'worker' | 'manager' | undefined;
}

export interface Reading<T, F = Filter> {
  /** Fails with `not-found` unless an object has exactly this id or name. */
  get(idOrName: string, options?: SignalOptions): Promise<T>;
  list(filter?: F, options?: SignalOptions): Promise<T[]>;
  /**
   * Yields the objects as they are now, and again after each change. It never ends by itself: it reconnects for as long
   * as it takes, and goes on where it was. At most 16 MiB of changes wait for a slow loop; the log keeps the rest.
   * @example for await (const { objects } of swarm.services.watch()) await reconcile(objects);
   */
  watch(filter?: F, options?: WatchOptions): AsyncIterable<WatchEvent<T>>;
}

export interface WatchOptions {
  /** Also yields after this time without a change, as soon as the leader confirms that the objects are current. */
  readonly periodMs?: number | undefined;
  /** Makes the loop throw the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** What a watch yields. Its objects are shared with later events: do not change them. */
export interface WatchEvent<T> {
  /** All objects that fit the filter now. */
  readonly objects: readonly T[];
  /** What has happened since the last event, in order. In the first event, every object is created. */
  readonly changes: readonly Change<T>[];
  /**
   * True if the watch was away for longer than the managers' log reaches back. `objects` is right all the same, but
   * `changes` has only the difference from before, without the steps between.
   */
  readonly hasGap: boolean;
}

/** An object that begins or ceases to fit the filter counts as created or removed. */
export type Change<T> =
  | { readonly action: 'create' | 'remove'; readonly object: T; readonly previous?: undefined }
  | { readonly action: 'update'; readonly object: T; readonly previous: T };

export interface Creating<T, Spec> {
  /** Fails with `exists` if the name is taken. It does not wait for tasks. */
  create(spec: Spec, options?: SignalOptions): Promise<T>;
}

/** Changes `spec`, which is a copy, or returns another one. `object` is what the copy was taken from. */
export type Edit<T, Spec> = (spec: Labelled<Spec>, object: T) => Spec | void | Promise<Spec | void>;

export interface Updating<T, Spec> {
  /**
   * Reads the object, calls `edit`, and stores the result, unless it is the same. If somebody else changes the object
   * meanwhile, it starts again, so `edit` may be called several times. As with Docker, every update of a job runs it
   * again, also one of its labels.
   * @example await swarm.services.update('web', (spec) => { spec.replicated = { replicas: 5 }; })
   */
  update(idOrName: string, edit: Edit<T, Spec>, options?: SignalOptions): Promise<T>;
}

export interface RemoveOptions extends SignalOptions {
  /** Fails with `conflict` unless the object still has this version. It is refused while a manager runs stock Docker. */
  readonly version?: number | undefined;
}

export interface Removing {
  remove(idOrName: string, options?: RemoveOptions): Promise<void>;
}

export interface RemovingByForce {
  /** `force` removes a node that is not down, or a volume without asking its plugin. */
  remove(idOrName: string, options?: RemoveOptions & { readonly force?: boolean | undefined }): Promise<void>;
}

export interface Collection<T, Spec> extends Reading<T>, Creating<T, Spec>, Updating<T, Spec> {}

export interface ServiceCalls extends Collection<Service, ServiceSpec>, Removing {
  /** Returns to the previous spec. */
  rollBack(idOrName: string, options?: SignalOptions): Promise<Service>;
  /** How many tasks it should have, and how many run. */
  status(idOrName: string, options?: SignalOptions): Promise<ServiceStatus>;
}

export interface ClusterCalls {
  get(options?: SignalOptions): Promise<Cluster>;
  /** As the `update` of a service. */
  update(edit: Edit<Cluster, ClusterSpec>, options?: SignalOptions): Promise<Cluster>;
  /** Replaces join tokens or the unlock key. */
  rotate(keys: KeyRotation, options?: SignalOptions): Promise<Cluster>;
  /** The key that a manager needs after a restart. Undefined unless `autoLockManagers` is on. */
  unlockKey(options?: SignalOptions): Promise<string | undefined>;
  /** As the `watch` of services, with one object. */
  watch(options?: WatchOptions): AsyncIterable<WatchEvent<Cluster>>;
}

/** SwarmKit can neither list extensions nor find them by name, so keep the id of one that you want to remove. */
export interface ExtensionCalls extends Creating<Extension, ExtensionSpec> {
  get(id: string, options?: SignalOptions): Promise<Extension>;
  /** Fails while it has resources. */
  remove(id: string, options?: SignalOptions): Promise<void>;
}

/** Give at least one of `service`, `task` and `node`, each as an id or a name. The output of all of them is yielded. */
export interface LogOptions {
  readonly service?: string | undefined;
  readonly task?: string | undefined;
  readonly node?: string | undefined;
  /** Waits for more, instead of ending after what there is. */
  readonly follow?: boolean | undefined;
  /** Begins with this many of the last lines of each task; for `service` alone, of each replica. Default: all. */
  readonly tail?: number | undefined;
  readonly since?: Date | undefined;
  /** Makes the loop throw the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}
