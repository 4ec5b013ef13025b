// What a swarm stores: SwarmKit's objects as plain objects. types.test.ts compares every field with SwarmKit's messages.
import type {
  Annotations,
  ClusterSpec,
  ConfigSpec,
  Driver,
  EndpointSpec,
  GenericResource,
  IpamOptions,
  NetworkSpec,
  NodeSpec,
  Platform,
  PortConfig,
  Resources,
  SecretSpec,
  ServiceSpec,
  TaskSpec,
  Topology,
  VolumeSpec,
} from './specs.js';

/** What every stored object has. */
export interface Stored {
  id: string;
  /** Grows with each change of the object. */
  version: number;
  createdAt: Date;
  updatedAt: Date;
}

/** A spec as it is read: it always has `labels`. */
export type Labelled<Spec> = Spec & { labels: Record<string, string> };

/** A service, with its current and its previous spec. */
export interface Service extends Stored {
  spec: Labelled<ServiceSpec>;
  specVersion?: number;
  /** What a rollback returns to. */
  previousSpec?: Labelled<ServiceSpec>;
  previousSpecVersion?: number;
  /** The ports and addresses that it has been given. */
  endpoint?: Endpoint;
  /** Absent unless the current spec has made an update or a rollback necessary. */
  updateStatus?: UpdateStatus;
  jobStatus?: JobStatus;
  pendingDelete: boolean;
}

export interface Endpoint {
  spec: EndpointSpec;
  ports: PortConfig[];
  virtualIps: VirtualIp[];
}

export interface VirtualIp {
  networkId: string;
  addr: string;
}

export interface UpdateStatus {
  state:
    | 'unknown'
    | 'updating'
    | 'paused'
    | 'completed'
    | 'rollback-started'
    | 'rollback-paused'
    | 'rollback-completed';
  startedAt?: Date;
  completedAt?: Date;
  message: string;
}

export interface JobStatus {
  jobIteration?: number;
  lastExecution?: Date;
}

/** The numbers that `docker service ls` shows. */
export interface ServiceStatus {
  serviceId: string;
  desiredTasks: number;
  runningTasks: number;
  /** Only jobs have any. */
  completedTasks: number;
}

/** The states of a task, in the order of progress. From `complete` on, it has ended. */
export type TaskState =
  | 'new'
  | 'pending'
  | 'assigned'
  | 'accepted'
  | 'preparing'
  | 'ready'
  | 'starting'
  | 'running'
  | 'complete'
  | 'shutdown'
  | 'failed'
  | 'rejected'
  | 'remove'
  | 'orphaned';

/** One attempt to run one replica on one node. Its `name` is such as `web.2.ID`. */
export interface Task extends Stored, Required<Annotations> {
  spec: TaskSpec;
  specVersion?: number;
  serviceId: string;
  /** The number of the replica, from 1, but from 0 in a job. It is 0 for a global service. */
  slot: number;
  /** Empty until the scheduler has chosen a node. */
  nodeId: string;
  /** The name and labels that the service had when the task was made. */
  serviceAnnotations: Required<Annotations>;
  /** What its node has reported. */
  status: TaskStatus;
  /** What the managers want. */
  desiredState: TaskState;
  networks: NetworkAttachment[];
  endpoint?: Endpoint;
  logDriver?: Driver;
  assignedGenericResources: GenericResource[];
  jobIteration?: number;
  volumes: VolumeAttachment[];
}

export interface TaskStatus {
  timestamp?: Date;
  state: TaskState;
  message: string;
  /** Why it has failed, or why it finds no node. */
  err: string;
  container?: ContainerStatus;
  portStatus?: PortStatus;
  /** The manager that has stored the status, and when it did. */
  appliedBy: string;
  appliedAt?: Date;
}

export interface ContainerStatus {
  containerId: string;
  pid: number;
  exitCode: number;
}

export interface PortStatus {
  ports: PortConfig[];
}

export interface NetworkAttachment {
  network?: Network;
  /** Each with its prefix length. */
  addresses: string[];
  aliases: string[];
  driverAttachmentOpts: Record<string, string>;
}

export interface VolumeAttachment {
  id: string;
  source: string;
  target: string;
}

/** A member of the swarm. Calls know it by its id or its host name. */
export interface Node extends Stored {
  spec: Labelled<NodeSpec>;
  /** Absent until it has connected for the first time. */
  description?: NodeDescription;
  status: NodeStatus;
  /** Only for managers. It is not stored, so a watch never has it. */
  managerStatus?: ManagerStatus;
  certificate?: Certificate;
  /** The role that it has now. */
  role: 'worker' | 'manager';
  attachments: NetworkAttachment[];
  vxlanUdpPort: number;
}

export interface NodeDescription {
  hostname: string;
  platform?: Platform;
  resources?: Resources;
  engine?: EngineDescription;
  tlsInfo?: NodeTlsInfo;
  fips: boolean;
  csiInfo: NodeCsiInfo[];
}

export interface EngineDescription {
  engineVersion: string;
  labels: Record<string, string>;
  plugins: PluginDescription[];
}

export interface PluginDescription {
  type: string;
  name: string;
}

export interface NodeTlsInfo {
  trustRoot: Uint8Array;
  certIssuerSubject: Uint8Array;
  certIssuerPublicKey: Uint8Array;
}

export interface NodeCsiInfo {
  pluginName: string;
  nodeId: string;
  maxVolumesPerNode: number;
  accessibleTopology?: Topology;
}

export interface NodeStatus {
  state: 'unknown' | 'down' | 'ready' | 'disconnected';
  message: string;
  addr: string;
}

export interface ManagerStatus {
  /** In hexadecimal, because it is too large for a number. */
  raftId: string;
  addr: string;
  leader: boolean;
  reachability: 'unknown' | 'unreachable' | 'reachable';
}

export interface Certificate {
  role: 'worker' | 'manager';
  csr: Uint8Array;
  status: IssuanceStatus;
  certificate: Uint8Array;
  cn: string;
}

export interface IssuanceStatus {
  state: 'unknown' | 'renew' | 'pending' | 'issued' | 'failed' | 'rotate';
  err: string;
}

/** A network, with the subnets that it has been given. */
export interface Network extends Stored {
  spec: Labelled<NetworkSpec>;
  driverState?: Driver;
  ipam?: IpamOptions;
  pendingDelete: boolean;
}

/** A secret, without its data. */
export interface Secret extends Stored {
  spec: Labelled<SecretSpec>;
  internal: boolean;
}

/** A config, with its data. */
export interface Config extends Stored {
  spec: Labelled<ConfigSpec> & { data: Uint8Array };
}

/** A cluster volume, with the nodes on which it is published. */
export interface Volume extends Stored {
  spec: Labelled<VolumeSpec>;
  publishStatus: VolumePublishStatus[];
  /** Absent until the plugin has created it. */
  volumeInfo?: VolumeInfo;
  pendingDelete: boolean;
}

export interface VolumePublishStatus {
  nodeId: string;
  state: 'pending-publish' | 'published' | 'pending-node-unpublish' | 'pending-unpublish';
  publishContext: Record<string, string>;
  message: string;
}

export interface VolumeInfo {
  capacityBytes: number;
  volumeContext: Record<string, string>;
  volumeId: string;
  accessibleTopology: Topology[];
}

/** The swarm's settings, root certificate and join tokens. */
export interface Cluster extends Stored {
  spec: Labelled<ClusterSpec>;
  rootCa: RootCa;
  /** The removed nodes, by id. */
  blacklistedCertificates: Record<string, BlacklistedCertificate>;
  defaultAddressPool: string[];
  subnetSize: number;
  vxlanUdpPort: number;
}

export interface RootCa {
  caCert: Uint8Array;
  caCertHash: string;
  joinTokens: JoinTokens;
  /** Present while the root certificate is being replaced. */
  rootRotation?: RootRotation;
  lastForcedRotation: number;
}

export interface JoinTokens {
  worker: string;
  manager: string;
}

export interface RootRotation {
  caCert: Uint8Array;
  crossSignedCaCert: Uint8Array;
}

export interface BlacklistedCertificate {
  expiry?: Date;
}

/** A kind of resources. */
export interface Extension extends Stored, Required<Annotations> {
  description: string;
}

/** An object of your own kind, which the managers store and replicate, and otherwise leave alone. */
export interface Resource<Payload = unknown, Status = unknown> extends Stored, Required<Annotations> {
  kind: string;
  payload: Payload;
  /** Absent until a controller has been called for it. */
  status?: ResourceStatus<Status>;
}

/** What has come of the calls of a controller's function. */
export interface ResourceStatus<Status = unknown> {
  /** What it has last returned, as JSON. */
  value?: Status;
  /** The message of its error, if the last call has failed. */
  error?: string;
  /** False from an update of the resource until a call with the new payload has ended. */
  isCurrent: boolean;
}

/** A piece of a task's output, usually one line. */
export interface LogMessage {
  serviceId: string;
  nodeId: string;
  taskId: string;
  timestamp: Date;
  stream: 'stdout' | 'stderr';
  /** The data as UTF-8, without the line break at its end. */
  text: string;
  data: Uint8Array;
  /** What the log driver has added. Stored lines have none. */
  attrs: Record<string, string>;
}

/** The latest report of a node about what it and its tasks use. */
export interface NodeUsage {
  nodeId: string;
  /** The time since the report. Absent until the first one has arrived. */
  ageMs?: number;
  /** Absent if the executor does not measure it. */
  machine?: MachineUsage;
  tasks: TaskUsage[];
}

export interface MachineUsage {
  /** 1e9 is one busy processor. */
  nanoCpus: number;
  nanoCpusTotal: number;
  memoryBytes: number;
  memoryBytesTotal: number;
  diskBytes: number;
  diskBytesTotal: number;
}

export interface TaskUsage {
  taskId: string;
  /** The average since the report before. 1e9 is one busy processor. */
  nanoCpus: number;
  memoryBytes: number;
}
