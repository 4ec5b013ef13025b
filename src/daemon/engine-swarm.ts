import { refusal, within, type Clock, type Disk, type Logger } from '../base/index.js';
import { DockerClient, type EngineInfo, type EngineTls } from '../platform/index.js';
import type { DaemonSettings } from './settings.js';

/** Timeout for asking the engine. If the engine is down, the node waits for it later. */
const ANSWER_TIMEOUT_MS = 5_000;

/**
 * Checks whether the engine is in a swarm itself: it would need the same ports and networks.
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
  if (executor !== 'docker' || !(await isEngineInSwarm(new DockerClient(engineAddr, tls), clock, signal))) return;
  const message =
    `the Docker Engine at ${engineAddr} is in a swarm itself: take over that swarm (--import-docker), ` +
    `take the engine out (docker -H ${engineAddr} swarm leave), or name another with --engine-addr`;
  if (!(await disk.exists(`${nodeDir}/certificates`))) throw refusal(message);
  log.warn({}, message);
}

/** False if the engine does not answer. Closes the client. */
export async function isEngineInSwarm(client: DockerClient, clock: Clock, signal: AbortSignal): Promise<boolean> {
  try {
    const { Swarm: swarm } = await within(clock, ANSWER_TIMEOUT_MS, signal, (limited) =>
      client.json<EngineInfo>({ method: 'GET', path: '/info' }, limited),
    );
    return (swarm?.LocalNodeState ?? 'inactive') !== 'inactive';
  } catch {
    signal.throwIfAborted();
    return false;
  } finally {
    client.close();
  }
}
