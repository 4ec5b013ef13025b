import type { ContainerAttachments } from '../agent/index.js';
import type { Cluster, WeightedPeer, ListSparedRequest, ListSparedResponse, Task } from '../api/index.js';
import type { Component } from '../base/index.js';
import type { LogFault } from '../features/operator/model/labels.js';
import type { PeerRole, RpcChannel } from '../rpc/index.js';
import type { Store } from '../store/index.js';

/** The current state of a node. */
export interface NodeView {
  /** Empty until the node has a certificate. */
  readonly nodeId: string;
  readonly clusterId: string;
  /** The role in the certificate; undefined until there is one. */
  readonly role: PeerRole | undefined;
  /** The known managers, including this node if it is one. */
  readonly managers: readonly WeightedPeer[];
  /** Whether the agent has had a session since the start. */
  readonly agentReady: boolean;
  /**
   * Whether a manager is running here, in any state. It starts after the change of role, and may end before the next
   * one.
   */
  readonly hasManager: boolean;
  /** Why the manager does not start, or the agent of a copied or removed machine does not register, with the remedy. */
  readonly refusal?: string | undefined;
  /** Set if the manager's log is the reason for that. */
  readonly logFault?: LogFault | undefined;
  /** Whether the local manager's control API is ready. */
  readonly controlReady: boolean;
  /** Actual and advertised address of the remote API. Empty unless this node is a manager. */
  readonly listenAddr: string;
  readonly advertiseAddr: string;
}

/** One machine in a swarm: an agent, and a manager while the node has that role. */
export interface SwarmNode extends Component {
  /** Resolves when the agent has registered and, on managers, the control API is ready. Rejects if the start fails. */
  readonly ready: Promise<void>;
  view(): NodeView;
  /** Calls the listener after every change of {@link view}. */
  subscribe(listener: () => void): Disposable;
  /**
   * Channel to the local manager, for Control, Logs, Watch and CA. Calls are made as this node. Undefined unless the
   * manager is ready.
   */
  control(): RpcChannel | undefined;
  /** The local manager's store, for events and reads without a call. */
  store(): Store | undefined;
  /** The swarm's login for an image, as `X-Registry-Auth`; undefined without one, and on workers. */
  registryAuth?(image: string, signal: AbortSignal): Promise<string | undefined>;
  /** Asks the leader what a prune has to spare; undefined without a session. */
  listSpared?(request: ListSparedRequest, signal: AbortSignal): Promise<ListSparedResponse | undefined>;
  /** Before the node leaves: if it has cluster volumes, stops its tasks and unpublishes them. May never resolve. */
  unpublishVolumes?(): Promise<void>;
  /** Undefined until the node has an agent. */
  agentView?(): AgentView | undefined;
  /** The cluster object from the local manager, including its keys; undefined on workers. */
  cluster(): Cluster | undefined;
  /** Attaches standalone containers to swarm networks; undefined until the node has an agent. */
  attachments(): ContainerAttachments | undefined;
  /** The current unlock key of the node's files, also after the node has ended; undefined if they are not locked. */
  unlockKey(): Uint8Array | undefined;
}

/** What even a worker knows of the swarm. */
export interface AgentView {
  /** Those of this node. */
  readonly tasks: readonly Task[];
  /** Reaches the leader; undefined without a session. */
  readonly channel: RpcChannel | undefined;
}
