import type { DockerCli } from '../engines/docker-cli.js';
import type { Dockerd, EngineChoice } from '../engines/dockerd.js';
import type { Lab } from '../lab/lab.js';
import { installedClis } from '../runner/requirements.js';
import type { Swarmd } from '../lab/swarmd.js';

/** Our manager, which serves all docker commands, and the Docker engine behind it. */
export interface OneSocket {
  readonly engine: Dockerd;
  readonly swarmd: Swarmd;
  /** The newest docker CLI, connected to our socket. */
  readonly docker: DockerCli;
}

/** Starts both in their own network namespace, and creates a swarm. */
export async function startOneSocket(lab: Lab, choice: EngineChoice = {}): Promise<OneSocket> {
  const { name: netns, address } = await (await lab.network()).namespace();
  const engine = await lab.dockerd('machine', { netns, ...choice });
  const args = ['--engine-addr', `unix://${engine.socketPath}`];
  const swarmd = lab.swarmd('one', { executor: 'docker', netns, args });
  await swarmd.start();
  const docker = lab.cli(installedClis().at(-1)?.path ?? '', swarmd);
  await docker.ok(['swarm', 'init', '--listen-addr', `${address}:2377`, '--advertise-addr', address]);
  return { engine, swarmd, docker };
}
