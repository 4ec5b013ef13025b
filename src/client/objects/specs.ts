// What users declare: SwarmKit's specs as plain objects. types.test.ts compares every field with SwarmKit's messages.

/** The name and the labels that a user gives to an object. */
export interface Annotations {
  /** Unique among the objects of its kind. It cannot be changed. */
  name: string;
  labels?: Record<string, string>;
  /** Custom index entries, which only SwarmKit's own watch selects by. */
  indices?: IndexEntry[];
}

export interface IndexEntry {
  key: string;
  val: string;
}

/** A plugin by name, with its options. */
export interface Driver {
  name?: string;
  options?: Record<string, string>;
}

/** The value of a field that only says "this one": `{}`. */
export type Empty = Record<string, never>;

/**
 * What a service runs, and how often. Give at most one of `replicated`, `global`, `replicatedJob` and `globalJob`; the
 * default is one replica.
 * @example { name: 'web', task: { container: { image: 'nginx' } }, replicated: { replicas: 3 } }
 */
export interface ServiceSpec extends Annotations {
  task: TaskSpec;
  /** Keeps this number of tasks running. */
  replicated?: ReplicatedService;
  /** Keeps one task running on every node that fits. */
  global?: Empty;
  /** Runs tasks until enough of them have completed. */
  replicatedJob?: ReplicatedJob;
  /** Runs one task to completion on every node that fits. */
  globalJob?: Empty;
  /** How tasks are replaced when `task` changes. */
  update?: UpdateConfig;
  rollback?: UpdateConfig;
  endpoint?: EndpointSpec;
}

export interface ReplicatedService {
  replicas: number;
}

export interface ReplicatedJob {
  /** Default: 1. */
  maxConcurrent?: number;
  /** Default: 1. */
  totalCompletions?: number;
}

export interface UpdateConfig {
  /** Tasks that are replaced at the same time; 0 means all. Default: 1. */
  parallelism?: number;
  delayMs?: number;
  failureAction?: 'pause' | 'continue' | 'rollback';
  /** For how long after its start the failure of a task counts as a failure of the update. */
  monitorMs?: number;
  /** The share of tasks that may fail, from 0 to 1. */
  maxFailureRatio?: number;
  order?: 'stop-first' | 'start-first';
}

export interface EndpointSpec {
  /** Whether the service's name resolves to one virtual address, or to the addresses of its tasks. */
  mode?: 'vip' | 'dnsrr';
  ports?: PortConfig[];
}

export interface PortConfig {
  name?: string;
  protocol?: 'tcp' | 'udp' | 'sctp';
  targetPort: number;
  /** By default, the swarm chooses one. */
  publishedPort?: number;
  /** `ingress` publishes it on every node, and `host` only on those with a task. */
  publishMode?: 'ingress' | 'host';
}

/** The template of a service's tasks. Give one of `container` and `generic`. */
export interface TaskSpec {
  container?: ContainerSpec;
  /** For an executor that runs something else than containers. */
  generic?: GenericRuntimeSpec;
  /** Only in the tasks with which Docker attaches a plain container to a network. */
  attachment?: NetworkAttachmentSpec;
  resources?: ResourceRequirements;
  restart?: RestartPolicy;
  placement?: Placement;
  logDriver?: Driver;
  networks?: NetworkAttachmentConfig[];
  /** Raise it to replace the tasks although nothing else has changed. */
  forceUpdate?: number;
  /** The secrets and configs of a generic runtime. */
  resourceReferences?: ResourceReference[];
}

export interface GenericRuntimeSpec {
  kind: string;
  /** Any JSON value. A protobuf `Any` of another program is `{ typeUrl, value }`, with the value as bytes. */
  payload: unknown;
}

export interface NetworkAttachmentSpec {
  containerId: string;
}

export interface ResourceReference {
  resourceId: string;
  resourceType: 'task' | 'secret' | 'config' | 'volume';
}

export interface ResourceRequirements {
  /** The most that a task may use. */
  limits?: Resources;
  /** What the scheduler sets aside for a task on its node. */
  reservations?: Resources;
  swapBytes?: number;
  memorySwappiness?: number;
}

export interface Resources {
  /** 1e9 is one processor. */
  nanoCpus?: number;
  memoryBytes?: number;
  generic?: GenericResource[];
}

/** Something else that nodes offer, such as GPUs. Give one of the two. */
export interface GenericResource {
  namedResourceSpec?: NamedGenericResource;
  discreteResourceSpec?: DiscreteGenericResource;
}

export interface NamedGenericResource {
  kind: string;
  value: string;
}

export interface DiscreteGenericResource {
  kind: string;
  value: number;
}

export interface RestartPolicy {
  /** Default: `any`. */
  condition?: 'none' | 'on-failure' | 'any';
  /** Default: 5 s. */
  delayMs?: number;
  /** By default, there is no limit. */
  maxAttempts?: number;
  /** The time within which attempts count. By default, all do. */
  windowMs?: number;
}

export interface Placement {
  /** Such as `node.role==manager` or `node.labels.zone!=b`. */
  constraints?: string[];
  preferences?: PlacementPreference[];
  platforms?: Platform[];
  /** The most tasks on one node. By default, there is no limit. */
  maxReplicas?: number;
}

export interface PlacementPreference {
  spread?: SpreadOver;
}

export interface SpreadOver {
  /** Such as `node.labels.zone`. */
  spreadDescriptor: string;
}

export interface Platform {
  architecture?: string;
  os?: string;
}

export interface NetworkAttachmentConfig {
  /** The id or name of a network. The swarm stores the id. */
  target: string;
  aliases?: string[];
  addresses?: string[];
  driverAttachmentOpts?: Record<string, string>;
}

/** What a task runs, and how. Executors other than Docker's read the fields that they have a use for. */
export interface ContainerSpec {
  image: string;
  labels?: Record<string, string>;
  /** Replaces the image's entrypoint. */
  command?: string[];
  args?: string[];
  hostname?: string;
  /** Each as `NAME=value`. */
  env?: string[];
  /** The working directory. */
  dir?: string;
  user?: string;
  groups?: string[];
  privileges?: Privileges;
  init?: boolean;
  tty?: boolean;
  openStdin?: boolean;
  readOnly?: boolean;
  stopSignal?: string;
  mounts?: Mount[];
  /** The time between the stop signal and the kill. Default: 10 s. */
  stopGracePeriodMs?: number;
  pullOptions?: PullOptions;
  secrets?: SecretReference[];
  configs?: ConfigReference[];
  /** Lines for /etc/hosts. */
  hosts?: string[];
  dnsConfig?: DnsConfig;
  healthcheck?: HealthConfig;
  isolation?: 'default' | 'process' | 'hyperv';
  pidsLimit?: number;
  sysctls?: Record<string, string>;
  capabilityAdd?: string[];
  capabilityDrop?: string[];
  ulimits?: Ulimit[];
  oomScoreAdj?: number;
}

export interface PullOptions {
  /** As in Docker's header X-Registry-Auth. */
  registryAuth?: string;
}

export interface SecretReference {
  secretName: string;
  /** By default, the id of the secret that has the name now. */
  secretId?: string;
  /** By default, a file that is named after the secret. */
  file?: FileTarget;
}

export interface ConfigReference {
  configName: string;
  /** By default, the id of the config that has the name now. */
  configId?: string;
  /** By default, a file that is named after the config. */
  file?: FileTarget;
  /** In place of `file`: the config is for the runtime, as a credential spec is. */
  runtime?: Empty;
}

export interface FileTarget {
  name: string;
  /** Default: `'0'`. */
  uid?: string;
  /** Default: `'0'`. */
  gid?: string;
  /** Default: `0o444`. */
  mode?: number;
}

export interface DnsConfig {
  nameservers?: string[];
  search?: string[];
  options?: string[];
}

export interface HealthConfig {
  /** `['CMD', program, ...arguments]`, `['CMD-SHELL', line]` or `['NONE']`. By default, the image's. */
  test?: string[];
  intervalMs?: number;
  timeoutMs?: number;
  retries?: number;
  startPeriodMs?: number;
  startIntervalMs?: number;
}

export interface Ulimit {
  name: string;
  soft: number;
  hard: number;
}

export interface Mount {
  type: 'bind' | 'volume' | 'tmpfs' | 'npipe' | 'cluster';
  source?: string;
  target: string;
  readonly?: boolean;
  consistency?: 'default' | 'consistent' | 'cached' | 'delegated';
  bindOptions?: BindOptions;
  volumeOptions?: VolumeOptions;
  tmpfsOptions?: TmpfsOptions;
}

export interface BindOptions {
  propagation?: 'rprivate' | 'private' | 'rshared' | 'shared' | 'rslave' | 'slave';
  nonrecursive?: boolean;
  createmountpoint?: boolean;
  readonlynonrecursive?: boolean;
  readonlyforcerecursive?: boolean;
}

export interface VolumeOptions {
  nocopy?: boolean;
  labels?: Record<string, string>;
  driverConfig?: Driver;
  subpath?: string;
}

export interface TmpfsOptions {
  sizeBytes?: number;
  mode?: number;
  options?: string;
}

export interface Privileges {
  credentialSpec?: CredentialSpec;
  selinuxContext?: SelinuxContext;
  seccomp?: SeccompOptions;
  apparmor?: AppArmorOptions;
  noNewPrivileges?: boolean;
}

/** For Windows. Give one of the three. */
export interface CredentialSpec {
  file?: string;
  registry?: string;
  config?: string;
}

export interface SelinuxContext {
  disable?: boolean;
  user?: string;
  role?: string;
  type?: string;
  level?: string;
}

export interface SeccompOptions {
  mode?: 'default' | 'unconfined' | 'custom';
  profile?: Uint8Array | string;
}

export interface AppArmorOptions {
  mode?: 'default' | 'disabled';
}

/** What users may change of a node. */
export interface NodeSpec extends Partial<Annotations> {
  desiredRole: 'worker' | 'manager';
  membership: 'pending' | 'accepted';
  /** `pause`: it gets no new tasks. `drain`: its tasks move away too. */
  availability: 'active' | 'pause' | 'drain';
}

/** A network between tasks. `{ name }` is an overlay network with addresses from the swarm's pool. */
export interface NetworkSpec extends Annotations {
  driverConfig?: Driver;
  ipv6Enabled?: boolean;
  /** Whether it is cut off from the outside. */
  internal?: boolean;
  ipam?: IpamOptions;
  /** Whether plain containers may join it. */
  attachable?: boolean;
  /** Whether it is the network of the routing mesh. */
  ingress?: boolean;
  /** The name of a network on each node, from which it takes its configuration. */
  network?: string;
}

export interface IpamOptions {
  driver?: Driver;
  configs?: IpamConfig[];
}

export interface IpamConfig {
  family?: 'unknown' | 'ipv4' | 'ipv6';
  subnet?: string;
  range?: string;
  gateway?: string;
  reserved?: Record<string, string>;
}

/** Data that only tasks can read. An update can change only the labels. */
export interface SecretSpec extends Annotations {
  /** A string is stored as UTF-8. It is empty when you read the secret. */
  data?: Uint8Array | string;
  templating?: Driver;
  /** In place of `data`: the plugin that supplies it. */
  driver?: Driver;
}

/** Data for tasks that clients can read too. An update can change only the labels. */
export interface ConfigSpec extends Annotations {
  /** A string is stored as UTF-8. */
  data: Uint8Array | string;
  templating?: Driver;
}

/** A cluster volume, which a CSI plugin provides. An update can change only the labels and `availability`. */
export interface VolumeSpec extends Annotations {
  group?: string;
  driver: Driver;
  accessMode: VolumeAccessMode;
  secrets?: VolumeSecret[];
  accessibilityRequirements?: TopologyRequirement;
  capacityRange?: CapacityRange;
  availability?: 'active' | 'pause' | 'drain';
}

/** Give one of `block` and `mount`. */
export interface VolumeAccessMode {
  scope?: 'single-node' | 'multi-node';
  sharing?: 'none' | 'read-only' | 'one-writer' | 'all';
  block?: Empty;
  mount?: MountVolume;
}

export interface MountVolume {
  fsType?: string;
  mountFlags?: string[];
}

export interface VolumeSecret {
  key: string;
  secret: string;
}

export interface TopologyRequirement {
  requisite?: Topology[];
  preferred?: Topology[];
}

export interface Topology {
  segments: Record<string, string>;
}

export interface CapacityRange {
  requiredBytes?: number;
  limitBytes?: number;
}

/** The settings of the swarm. */
export interface ClusterSpec extends Annotations {
  orchestration?: OrchestrationConfig;
  raft?: RaftConfig;
  dispatcher?: DispatcherConfig;
  caConfig?: CaConfig;
  taskDefaults?: TaskDefaults;
  encryptionConfig?: EncryptionConfig;
}

export interface OrchestrationConfig {
  /** How many tasks are kept for each slot. */
  taskHistoryRetentionLimit?: number;
}

export interface RaftConfig {
  /** Log entries between two snapshots. */
  snapshotInterval?: number;
  keepOldSnapshots?: number;
  /** Log entries that are kept from before a snapshot. */
  logEntriesForSlowFollowers?: number;
  heartbeatTick?: number;
  electionTick?: number;
}

export interface DispatcherConfig {
  heartbeatPeriodMs?: number;
}

export interface CaConfig {
  nodeCertExpiryMs?: number;
  externalCas?: ExternalCa[];
  signingCaCert?: Uint8Array | string;
  signingCaKey?: Uint8Array | string;
  /** Raise it to rotate the root certificate. */
  forceRotate?: number;
}

export interface ExternalCa {
  protocol?: 'cfssl';
  url: string;
  options?: Record<string, string>;
  caCert?: Uint8Array | string;
}

export interface TaskDefaults {
  logDriver?: Driver;
}

export interface EncryptionConfig {
  /** Whether a manager needs the unlock key after a restart. Save `cluster.unlockKey()` when you turn it on. */
  autoLockManagers?: boolean;
}

/** Which keys to replace by new ones. */
export interface KeyRotation {
  workerJoinToken?: boolean;
  managerJoinToken?: boolean;
  managerUnlockKey?: boolean;
}

/** Declares a kind of resources, which has the extension's name. */
export interface ExtensionSpec extends Annotations {
  description?: string;
}

/** An object of your own kind. Another kind may have the same name, unless the leader runs stock Docker. */
export interface ResourceSpec<Payload = unknown> extends Annotations {
  /** Any JSON value. A protobuf `Any` of another program is `{ typeUrl, value }`, with the value as bytes. */
  payload: Payload;
}
