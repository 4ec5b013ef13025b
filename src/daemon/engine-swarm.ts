import { refusal, within, type Clock, type Disk, type Logger } from '../base/index.js';
import { refuseMacvlanContainers, type ListedContainer } from '../migrations/macvlan-containers.js';
import { DockerClient, type EngineInfo, type EngineTls } from '../platform/index.js';
import type { DaemonSettings } from './settings.js';

/** Timeout for asking the engine. If the engine is down, the node waits for it later. */
const ANSWER_TIMEOUT_MS = 5_000;

/**
 * Refuses an engine with containers that this program cannot serve. Also checks whether the engine is in a swarm itself:
 * it would need the same ports and networks.
 * @param nodeDir state of this node. A new node is refused; for an existing node there is only a warning.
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
  const all = { path: '/containers/json', query: { all: true } };
  refuseMacvlanContainers(
    (await askOnce<ListedContainer[]>(new DockerClient(engineAddr, tls), all, clock, signal)) ?? [],
    engineAddr,
  );
  if (!(await isEngineInSwarm(new DockerClient(engineAddr, tls), clock, signal))) return;
  const message =
    `the Docker Engine at ${engineAddr} is in a swarm itself: take over that swarm (--import-docker), ` +
    `take the engine out (docker -H ${engineAddr} swarm leave), or name another with --engine-addr`;
  if (!(await disk.exists(`${nodeDir}/certificates`))) throw refusal(message);
  log.warn({}, message);
}

/** False if the engine does not answer. Closes the client. */
export async function isEngineInSwarm(client: DockerClient, clock: Clock, signal: AbortSignal): Promise<boolean> {
  const info = await askOnce<EngineInfo>(client, { path: '/info' }, clock, signal);
  return (info?.Swarm?.LocalNodeState ?? 'inactive') !== 'inactive';
}

async function askOnce<T>(
  client: DockerClient,
  request: { readonly path: string; readonly query?: { readonly all: boolean } },
  clock: Clock,
  signal: AbortSignal,
): Promise<T | undefined> {
  try {
    return await within(clock, ANSWER_TIMEOUT_MS, signal, (limited) =>
      client.json<T>({ method: 'GET', ...request }, limited),
    );
  } catch {
    signal.throwIfAborted();
    return undefined;
  } finally {
    client.close();
  }
}
