// The node as `swarmkit-ts/node` promises it. Later releases may add fields, and members of unions. Texts may change.
import type { Executor } from '../agent/custom/types.js';
import type { Client, ClientError } from '../client/types.js';

/** How `startNode` starts a node. */
export interface NodeOptions {
  /** The directory of the node's keys and state, which is created if needed. If it holds a node, that one resumes. */
  readonly stateDir: string;
  /** What runs the tasks: your own executor, processes of this machine, or a Docker Engine. Default: `process`. */
  readonly executor?: Executor | 'process' | 'docker' | undefined;
  /**
   * The swarm that a new node joins. Without it or `peers`, a new node creates a swarm. A node that resumes ignores it,
   * unless it was removed from its swarm.
   */
  readonly join?: Invitation | undefined;
  /**
   * The `host:port` of each manager, this one included. Processes with the same list and `secret` form one swarm. A
   * host is an IP address or a DNS name. Each process takes the entry of its machine, and the first free one of several.
   *
   * The very first start waits for all peers, because a silent one may have the swarm already. Later a majority is
   * enough. A peer with an empty `stateDir` replaces the manager that had its address. To add peers, give all the
   * longer list.
   */
  readonly peers?: readonly string[] | undefined;
  /**
   * Whoever knows it can become a manager among `peers`. It needs 16 characters, and must be random, as from
   * `openssl rand -hex 16`. It is never sent: peers prove it to each other with TLS 1.3 and a pre-shared key.
   */
  readonly secret?: string | undefined;
  /**
   * Where the node listens for other nodes while it is a manager, as `IP:port`. Port 0 picks a free one, which the node
   * keeps. Default: the advertised address, or all interfaces if this machine does not have that. Without one it is
   * `127.0.0.1:0`, or `0.0.0.0:0` for a swarm on another machine.
   */
  readonly listen?: string | undefined;
  /**
   * The IP address or DNS name at which other nodes reach this one, with or without a port. With `peers` it is one of
   * them, and only needed behind NAT. Default: this machine's own.
   */
  readonly advertise?: string | undefined;
  /** Whether a new swarm encrypts the traffic of containers. Default: if the node has a public address. */
  readonly encrypt?: boolean | undefined;
  /** The node's name in lists and constraints. Default: the machine's. */
  readonly hostname?: string | undefined;
  /** For constraints such as `engine.labels.runtime==threads`. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** The path at which a manager serves `swarmctl`. Default: `swarmd.sock` in `stateDir`. */
  readonly controlSocket?: string | undefined;
  /** A path at which to serve the `docker` command too. */
  readonly dockerSocket?: string | undefined;
  /** The Docker Engine of the executor `docker`. Default: `unix:///var/run/docker.sock`. */
  readonly engineAddr?: string | undefined;
  /** The key with which a manager of a locked swarm resumes: `SWMKEY-1-…`. */
  readonly unlockKey?: string | undefined;
  /**
   * Resumes as the only manager, after the others were permanently lost. It is ignored if enough of them run for a
   * majority, and by all but the first of several starts in a row. With other `peers`, all of them must answer with
   * empty directories.
   */
  readonly forceNewCluster?: boolean | undefined;
  /** Gets all that the node has to say. Without it, the node is silent. */
  readonly logger?: Logger | undefined;
  /** Gives up the start, or closes the node later. */
  readonly signal?: AbortSignal | undefined;
}

/** What a node needs to join a swarm, as `docker swarm join-token` prints it. */
export interface Invitation {
  /** A manager's `host:port`. */
  readonly address: string;
  /** It decides whether the node becomes a worker or a manager. Keep it secret. */
  readonly token: string;
}

/** Takes fields and a constant message, as pino's loggers do. `console` fits too. */
export type Logger = Readonly<
  Record<'debug' | 'info' | 'warn' | 'error', (fields: Readonly<Record<string, unknown>>, message: string) => void>
>;

/** A running node. `await using` closes it. */
export interface EmbeddedNode extends AsyncDisposable {
  /** The node's id in its swarm. */
  readonly id: string;
  /** The current role. A promotion or demotion changes it. */
  readonly role: 'manager' | 'worker';
  /**
   * As in `docker info`. A node is `pending` while it waits for managers. After an `error` it starts again by itself,
   * unless it was removed from the swarm.
   */
  readonly status: { readonly state: 'pending' | 'active' | 'locked' | 'error' | 'inactive'; readonly error: string };
  /**
   * Resolves with the reason when the node first fails: it was removed from its swarm, its log is damaged, or an error
   * has ended it. It never rejects. A lost majority is no failure, and `close` leaves it pending.
   */
  readonly failed: Promise<ClientError>;
  /** The path for `swarmctl --socket` and `connect`. Only a manager listens there. */
  readonly controlSocket: string;
  /** Speaks to the swarm through this node, within the process. Its calls are refused while the node is a worker. */
  readonly client: Client;
  /** The option `join` for another node. Only a manager can give it. The default role is `worker`. */
  invite(role?: 'manager' | 'worker'): Invitation;
  /**
   * Stops the node. It stays a member of its swarm, and can resume from its directory. It first gives up its leases.
   * The tasks of your own executor get their grace period, and are then replaced on other nodes. Those of `process`,
   * `docker` and an executor that `keepsTasks` keep running.
   */
  close(): Promise<void>;
  /**
   * Takes the node out of its swarm, ends its tasks, erases its state, and closes it. A manager is demoted first. The
   * swarm lists the node as down until `nodes.remove`.
   * @throws ClientError for the last manager, or one without which the others have no majority, unless `force` is set.
   */
  leave(options?: { readonly force?: boolean | undefined }): Promise<void>;
}
