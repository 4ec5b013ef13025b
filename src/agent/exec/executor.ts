import type {
  Config,
  EncryptionKey,
  FolderCheck,
  InventoryQuery,
  NetworkNews,
  Node,
  NodeDescription,
  NodeInventory,
  Secret,
  Task,
} from '../../api/index.js';
import type { ComposeProjects } from './compose-projects.js';
import type { Controller } from './controller.js';
import type { ImageStore } from './images.js';
import type { JoinedNetwork } from './joined-network.js';
import type { LocalVolumes } from './local-volumes.js';
import type { PathProber } from './probes.js';
import type { NetworkProblems } from './problems.js';
import type { DiskSpace, EngineStorage } from './storage.js';
import type { UsageSample } from './usage.js';
import type { ContainerFiles } from './container-files.js';
import type { VolumeChanges } from './volume-changes.js';

/** A config as a task sees it. `sensitive`: its template used a secret, so it must not be written to disk. */
export type DependencyConfig = Config & { readonly sensitive?: boolean };

/** The dependencies that a task may read. */
export interface Dependencies {
  /** Undefined when the task does not reference the secret or it has not been assigned. Templates as in `config`. */
  secret(secretId: string): Secret | undefined;
  /** Templated payloads are expanded. Throws InvalidArgument when that fails. */
  config(configId: string): DependencyConfig | undefined;
  /**
   * Waits until the volume is published, and resolves to its path on this host. Rejects with DeadlineExceeded when that
   * takes too long. Undefined when the task has no such volume.
   */
  volume(volumeId: string, signal: AbortSignal): Promise<string> | undefined;
  /**
   * Asks the leader about the volume of a project's folder. Undefined under a stock leader.
   * @param archiveId the id of the archive whose settings the volume has.
   */
  checkFolder?(volume: string, archiveId: string, signal: AbortSignal): Promise<FolderCheck | undefined>;
}

/** How to connect a container without a service to a network of the swarm, in terms of the Engine API. */
export interface PreparedAttachment {
  /** The engine's name for the network. */
  readonly network: string;
  /** Settings of the endpoint, with its assigned address. */
  readonly endpoint: Readonly<Record<string, unknown>>;
}

/** Runs tasks on this node: as processes, as containers of a Docker Engine, or simulated. */
export interface Executor {
  /** Set if closing a controller stops its task. The agent then waits for that, and tells the leader. */
  readonly endsTasks?: boolean;
  /** Describes this node: hostname, platform, resources, plugins. Called every 20 s. */
  describe(signal: AbortSignal): Promise<NodeDescription>;
  /** Receives the managers' node object (with its attachments) whenever it changes. */
  configure(node: Node, signal: AbortSignal): Promise<void>;
  /** Creates a controller for a task. `dependencies` holds only what the task references. */
  controller(task: Task, dependencies: Dependencies): Controller;
  /**
   * Tasks with a container or process on this node, known to the agent or not. They hold only what a controller needs
   * to remove them. Absent when the executor cannot tell.
   */
  listTasks?(nodeId: string, signal: AbortSignal): Promise<readonly Task[]>;
  /**
   * Receives the addresses through which nodes find each other, `host:port`, whenever they change: those of the managers,
   * and for a while after the start of a sole manager those of some workers.
   */
  setManagers?(addrs: readonly string[]): void;
  /**
   * Receives the cluster's network keys whenever they change. Nodes encrypt their gossip and network traffic with them.
   */
  setNetworkBootstrapKeys(keys: readonly EncryptionKey[], signal: AbortSignal): Promise<void>;
  /** Receives what the leader says about other nodes and their ended tasks; undefined from a stock leader. */
  setNetworkNews?(news: NetworkNews | undefined): void;
  /** Leaves the swarm's networks permanently, because the node was removed. Its tasks are gone by then. */
  leaveNetworks?(signal: AbortSignal): Promise<void>;
  /**
   * Resolves when an attachment's task is prepared, so that its container can be connected. Rejects when that failed.
   * Absent when the executor has no containers.
   */
  attachment?(taskId: string, signal: AbortSignal): Promise<PreparedAttachment>;
  /** Networks of the swarm that this node has joined. Absent when the executor has none. */
  joinedNetworks?(): readonly JoinedNetwork[];
  /** Both absent when the executor sets up no networks. */
  readonly networkProblems?: NetworkProblems | undefined;
  readonly paths?: PathProber | undefined;
  /** Absent when the executor has no containers. */
  readonly composeProjects?: ComposeProjects;
  /** Absent when the executor has no images of its own. */
  readonly images?: ImageStore;
  /** Absent when the executor has no named volumes. */
  readonly localVolumes?: LocalVolumes;
  readonly containerFiles?: ContainerFiles;
  readonly volumeChanges?: VolumeChanges | undefined;
  readonly storage?: EngineStorage | undefined;
  /** Absent, or undefined, when the executor cannot see the disk of its tasks. */
  readonly space?: (() => Promise<DiskSpace | undefined>) | undefined;
  /** The disk of the images, if that may be another one. */
  readonly imageSpace?: (() => Promise<DiskSpace | undefined>) | undefined;
  /** Measures this machine and its running tasks. Absent when the executor cannot. */
  usage?(signal: AbortSignal): Promise<UsageSample>;
  /** What this machine has besides tasks. Absent when the executor cannot tell. */
  inventory?(query: InventoryQuery, signal: AbortSignal): Promise<NodeInventory>;
  /** Releases the executor's resources. Tasks that should outlive the agent keep running. */
  close(): Promise<void>;
}
