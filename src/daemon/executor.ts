import type { Executor } from '../agent/index.js';
import type { GenericResource } from '../api/index.js';
import type { Clock, Logger, Random } from '../base/index.js';
import type { Allowed } from '../executors/docker/containers/grants.js';
import type { GivenAddresses } from '../overlay/index.js';
import type { EngineTls } from '../platform/index.js';
import type { NetworkProcess } from '../platform/network-process/client.js';
import { COPY_PROGRAM, NETWORK_PROGRAM } from '../platform/product.js';
import { removeDeadPlugins } from '../platform/engine/plugin-server.js';
import type { DaemonSettings } from './settings.js';

export interface ExecutorChoice {
  readonly kind: DaemonSettings['executor'];
  readonly stateDir: string;
  readonly engineAddr: string;
  readonly engineTls?: EngineTls;
  readonly engineVersion: string;
  readonly hostname?: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly genericResources: readonly GenericResource[];
  readonly allowed: Allowed;
  /** Whether containers join networks that span nodes. */
  readonly spansNodes: boolean;
  /** Why they do not, unless the flags say so. */
  readonly networkObstacle?: string | undefined;
}

/** An executor, and a function that removes everything it ever started for a node. */
export interface OwnedExecutor {
  readonly executor: Executor;
  readonly removeTasks: (nodeId: string, signal: AbortSignal) => Promise<void>;
  readonly setAddresses?: (given: GivenAddresses) => void;
}

export type CreateExecutor = typeof createOurExecutor;

/** Creates the executor, whose code is loaded only now: a node never needs the other one. */
export async function createOurExecutor(
  choice: ExecutorChoice,
  deps: { readonly clock: Clock; readonly random: Random; readonly log: Logger },
): Promise<OwnedExecutor> {
  const { kind, stateDir, engineAddr, engineTls, engineVersion, spansNodes, networkObstacle, allowed, ...common } =
    choice;
  if (kind === 'process') {
    const { ProcessExecutor } = await import('../executors/process/index.js');
    const executor = new ProcessExecutor({ ...common, engineVersion, stateDir: `${stateDir}/process` }, deps);
    return { executor, removeTasks: (_nodeId, signal) => executor.removeAll(signal) };
  }
  const { genericResources, ...described } = common;
  const offered = genericResources.length === 0 ? {} : { genericResources };
  const engine = { engineAddr, ...(engineTls === undefined ? {} : { engineTls }) };
  const own = { ...engine, allowed, networkObstacle, copyProgram: COPY_PROGRAM, stateDir: `${stateDir}/docker` };
  const { DockerExecutor } = await import('../executors/docker/index.js');
  await removeDeadPlugins();
  const networks = spansNodes ? { networkProcess: await networkProcessOf(stateDir, deps) } : {};
  const executor = new DockerExecutor({ ...described, ...offered, ...own }, { ...deps, ...networks });
  return {
    executor,
    removeTasks: (nodeId, signal) => executor.removeAll(nodeId, signal),
    setAddresses: (given) => executor.setAddresses(given),
  };
}

export async function networkProcessOf(
  stateDir: string,
  deps: { readonly clock: Clock; readonly log: Logger },
): Promise<NetworkProcess> {
  const client = await import('../platform/network-process/client.js');
  return new client.NetworkProcess(NETWORK_PROGRAM, stateDir, deps);
}
