import type { GenericResource } from '../../api/index.js';
import type { Clock, Logger, Random } from '../../base/index.js';
import type { EngineTls } from '../../platform/docker-client/index.js';
import type { NetworkProcess } from '../../platform/network-process/client.js';
import type { Allowed } from './containers/grants.js';

export interface DockerExecutorOptions {
  /** The engine: `unix:///path` or `tcp://host:port`. */
  readonly engineAddr: string;
  /** Why this machine has no overlay networks, although it should. */
  readonly networkObstacle?: string | undefined;
  /** For an engine at `tcp://` with TLS. */
  readonly engineTls?: EngineTls;
  /** The executor's own directory, absolute. Holds the records about service plugins. */
  readonly stateDir: string;
  /** The program of the process that copies changing files. Without it, backups pause no containers. */
  readonly copyProgram?: string;
  /** Default: the engine's host name. */
  readonly hostname?: string;
  /** Labels for placement constraints, in addition to the engine's. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Default: the resources in the engine's configuration. */
  readonly genericResources?: readonly GenericResource[];
  /** Default: no devices, GPUs or privileged tasks. */
  readonly allowed?: Allowed;
  /**
   * Directory for the secrets and configs of running containers, absolute. It should be in memory, and the engine must
   * be able to read it. Default: in `/run` or `/dev/shm`, if one of them is in memory.
   */
  readonly runtimeDir?: string;
}

export interface DockerExecutorDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Absent: this node takes no part in overlay networks and the routing mesh. */
  readonly networkProcess?: Pick<NetworkProcess, 'driver' | 'connect'>;
}
