import type { MachineEngine } from '../engine-api/index.js';
import { DockerClient, DockerMachineEngine, EngineGateway, type EngineTls } from '../platform/index.js';
import type { DaemonSettings } from './settings.js';

/** The Docker engine of this machine, behind our Engine API. */
export interface Machine extends Disposable {
  readonly engine: MachineEngine;
  /** Forwards requests that our API does not handle. */
  readonly gateway: EngineGateway;
}

/** The engine that runs this node's containers; undefined with the process executor. */
export function openMachine(
  { executor, engineAddr }: Pick<DaemonSettings, 'executor' | 'engineAddr'>,
  tls: EngineTls | undefined,
): Machine | undefined {
  if (executor !== 'docker') return undefined;
  const client = new DockerClient(engineAddr, tls);
  return {
    engine: new DockerMachineEngine(client),
    gateway: new EngineGateway(client),
    [Symbol.dispose]: () => client.close(),
  };
}
