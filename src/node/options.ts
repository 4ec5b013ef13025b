import type { ExternalCA, NodeSpec_Availability } from '../api/index.js';
import type { RaftTiming } from '../manager/index.js';

/** Start options of a node. Checked at construction; InvalidArgument names the field. */
export interface NodeOptions {
  /** Directory of all state, with mode 0700. Created if missing; refused if damaged, newer or in use. */
  readonly stateDir: string;
  /** Manager to join, `host:port`. Absent: continue with the state in `stateDir`, or create a new cluster. */
  readonly joinAddr?: string;
  /** Needed with `joinAddr` until the node has a certificate. */
  readonly joinToken?: string;
  /** Start as the only manager with the existing state, and remove all other members. */
  readonly forceNewCluster?: boolean;
  /** Listen address of the remote API while this node is a manager, `host:port`. */
  readonly listenRemoteApi: string;
  /** Address for connections from other nodes. Default: the address that this host uses to reach others. */
  readonly advertiseRemoteApi?: string;
  /** IP address for the containers' packets. Absent or empty: the advertised one. */
  readonly dataPathAddr?: string;
  /** Path of the local control socket. */
  readonly listenControlApi: string;
  /** Refuses exec, attach, cp and port-forward through managers. */
  readonly noExec?: boolean;
  /** Availability at the first join. */
  readonly availability?: NodeSpec_Availability;
  /** Lock the managers of a new cluster: every start then needs the unlock key. */
  readonly autoLockManagers?: boolean;
  /** Whether a new cluster encrypts its networks. Default: if this node has a public address. */
  readonly encrypt?: boolean | undefined;
  /** Unlock key (raw bytes) for the node's private key. */
  readonly unlockKey?: Uint8Array;
  /** Address pools of a new cluster in CIDR form. Empty means 10.0.0.0/8. */
  readonly defaultAddressPool?: readonly string[];
  /** Prefix length of subnets from the pools. 0 means 24. */
  readonly subnetSize?: number;
  /** VXLAN port of a new cluster. 0 means 4789. */
  readonly dataPathPort?: number;
  /** External CAs for a new cluster. Each signs for the root that it names, or for the cluster's own root. */
  readonly externalCas?: readonly ExternalCA[];
  /** Log entries between snapshots, and entries kept for slow followers. Default: 10,000 and 500. */
  readonly snapshotIntervalEntries?: number;
  readonly keepEntriesForSlowFollowers?: number;
  /** Timing of elections. Default: one or two seconds, or Docker's timing if a member is a Docker manager. */
  readonly timing?: RaftTiming;
}
