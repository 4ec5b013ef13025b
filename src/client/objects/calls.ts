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

/** SwarmKit's API. While the managers elect a leader, a call waits for up to 30 s. */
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
  resources<Payload = unknown>(kind: string): Collection<Resource<Payload>, ResourceSpec<Payload>> & Removing;
  /** The output of tasks. With `follow`, it goes on after a change of leader, and gives up after a minute without one. */
  logs(options: LogOptions): AsyncIterable<LogMessage>;
  /**
   * What nodes and their tasks use now. The first call makes them report every 5 s for a minute, so it has no figures
   * yet. Stock nodes report nothing, and a stock leader refuses the call.
   */
  usage(): Promise<NodeUsage[]>;
  /** The time. It is virtual in the simulator, so a controller that takes it from here runs there unchanged. */
  readonly clock: ClientClock;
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
  get(idOrName: string): Promise<T>;
  list(filter?: F): Promise<T[]>;
  /**
   * Yields the objects as they are now, and again after each change. It never ends by itself: it reconnects for as long
   * as it takes, and goes on where it was.
   * @example for await (const { objects } of swarm.services.watch()) await reconcile(objects);
   */
  watch(filter?: F, options?: WatchOptions): AsyncIterable<WatchEvent<T>>;
}

export interface WatchOptions {
  /** Also yields after this time without a change, so that a controller can try again what has failed. */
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
  create(spec: Spec): Promise<T>;
}

/** Changes `spec`, which is a copy, or returns another one. `object` is what the copy was taken from. */
export type Edit<T, Spec> = (spec: Labelled<Spec>, object: T) => Spec | void | Promise<Spec | void>;

export interface Updating<T, Spec> {
  /**
   * Reads the object, calls `edit`, and stores the result, unless it is the same. If somebody else changes the object
   * meanwhile, it starts again, so `edit` may be called several times. It is applied at most once.
   * @example await swarm.services.update('web', (spec) => { spec.replicated = { replicas: 5 }; })
   */
  update(idOrName: string, edit: Edit<T, Spec>): Promise<T>;
}

export interface Removing {
  remove(idOrName: string): Promise<void>;
}

export interface RemovingByForce {
  /** `force` removes a node that is not down, or a volume without asking its plugin. */
  remove(idOrName: string, options?: { readonly force?: boolean | undefined }): Promise<void>;
}

export interface Collection<T, Spec> extends Reading<T>, Creating<T, Spec>, Updating<T, Spec> {}

export interface ServiceCalls extends Collection<Service, ServiceSpec>, Removing {
  /** Returns to the previous spec. */
  rollBack(idOrName: string): Promise<Service>;
  /** How many tasks it should have, and how many run. */
  status(idOrName: string): Promise<ServiceStatus>;
}

export interface ClusterCalls {
  get(): Promise<Cluster>;
  /** As the `update` of a service. */
  update(edit: Edit<Cluster, ClusterSpec>): Promise<Cluster>;
  /** Replaces join tokens or the unlock key. */
  rotate(keys: KeyRotation): Promise<Cluster>;
  /** The key that a manager needs after a restart. Undefined unless `autoLockManagers` is on. */
  unlockKey(): Promise<string | undefined>;
  /** As the `watch` of services, with one object. */
  watch(options?: WatchOptions): AsyncIterable<WatchEvent<Cluster>>;
}

/** SwarmKit can neither list extensions nor find them by name, so keep the id of one that you want to remove. */
export interface ExtensionCalls extends Creating<Extension, ExtensionSpec> {
  get(id: string): Promise<Extension>;
  /** Fails while it has resources. */
  remove(id: string): Promise<void>;
}

/** Give at least one of `service`, `task` and `node`, each as an id or a name. The output of all of them is yielded. */
export interface LogOptions {
  readonly service?: string | undefined;
  readonly task?: string | undefined;
  readonly node?: string | undefined;
  /** Waits for more, instead of ending after what there is. */
  readonly follow?: boolean | undefined;
  /** Begins with this many of the last lines of each task. Default: all. */
  readonly tail?: number | undefined;
  readonly since?: Date | undefined;
  /** Makes the loop throw the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}
