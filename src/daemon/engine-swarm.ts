import { Code, isSwarmError, refusal, within, type Clock, type Disk, type Logger } from '../base/index.js';
import { refuseMacvlanContainers, type ListedContainer } from '../migrations/macvlan-containers.js';
import { DockerClient, type EngineInfo, type EngineTls } from '../platform/index.js';
import type { DaemonSettings } from './settings.js';

/** How long a node that is in a swarm waits for a silent engine. It must start even so, because it may be a manager. */
const ANSWER_TIMEOUT_MS = 5_000;

/**
 * Refuses an engine with containers that this program cannot serve. Also checks whether the engine is in a swarm itself:
 * it would need the same ports and networks.
 * @param nodeDir state of this node. A new node waits for the answer, and is refused. An existing one only warns.
 * @throws SwarmError FailedPrecondition with the remedies.
 */
export async function checkEngineSwarm(
  { executor, engineAddr }: Pick<DaemonSettings, 'executor' | 'engineAddr'>,
  tls: EngineTls | undefined,
  nodeDir: string,
  { disk, clock, log }: { readonly disk: Pick<Disk, 'exists'>; readonly clock: Clock; readonly log: Logger },
  signal: AbortSignal,
): Promise<void> {
  if (executor !== 'docker') return;
  const isNew = !(await disk.exists(`${nodeDir}/certificates`));
  const examine = async (limited: AbortSignal): Promise<boolean> => {
    const all = { path: '/containers/json', query: { all: true } };
    const containers = await askOnce<ListedContainer[]>(new DockerClient(engineAddr, tls), all, limited);
    refuseMacvlanContainers(containers ?? [], engineAddr);
    return isEngineInSwarm(new DockerClient(engineAddr, tls), limited);
  };
  const isInSwarm = isNew ? examine(signal) : within(clock, ANSWER_TIMEOUT_MS, signal, examine).catch(unlessRefused);
  if (!(await isInSwarm)) return;
  const message =
    `the Docker Engine at ${engineAddr} is in a swarm itself: take over that swarm (--import-docker), ` +
    `take the engine out (docker -H ${engineAddr} swarm leave), or name another with --engine-addr`;
  if (isNew) throw refusal(message);
  log.warn({}, message);
}

/** False if the engine does not run. Closes the client. */
export async function isEngineInSwarm(client: DockerClient, signal: AbortSignal): Promise<boolean> {
  const info = await askOnce<EngineInfo>(client, { path: '/info' }, signal);
  return (info?.Swarm?.LocalNodeState ?? 'inactive') !== 'inactive';
}

/** Undefined if the engine does not run: the node waits for it later. */
async function askOnce<T>(
  client: DockerClient,
  request: { readonly path: string; readonly query?: { readonly all: boolean } },
  signal: AbortSignal,
): Promise<T | undefined> {
  try {
    return await client.json<T>({ method: 'GET', ...request }, signal);
  } catch (error) {
    signal.throwIfAborted();
    if (isSwarmError(error, Code.UNAVAILABLE)) return undefined;
    throw error;
  } finally {
    client.close();
  }
}

function unlessRefused(error: unknown): false {
  if (isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
  return false;
}
