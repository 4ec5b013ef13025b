import type { DockerCli } from './docker-cli.js';
import type { Dockerd, EngineChoice } from './dockerd.js';
import type { Lab } from '../lab/lab.js';
import type { NetworkNamespace, TestNetwork } from '../lab/network.js';
import { installedClis } from '../runner/requirements.js';

/** A Docker engine in its own network namespace. */
export interface PlacedEngine {
  readonly name: string;
  readonly namespace: NetworkNamespace;
  readonly dockerd: Dockerd;
  /** A client with the first docker CLI of this machine. */
  readonly docker: DockerCli;
}

/** Gives these names the engine of this machine, and the others the newest. */
export function olderFor(...names: readonly string[]): (name: string) => EngineChoice {
  return (name) => ({ engine: names.includes(name) ? 'machine' : 'newest' });
}

/** Starts several Docker engines in parallel on one network. */
export function startEngines<const Names extends readonly string[]>(
  lab: Lab,
  network: TestNetwork,
  names: Names,
  args: (name: string) => readonly string[] = () => [],
  choice: (name: string) => EngineChoice = () => ({}),
): Promise<{ readonly [At in keyof Names]: PlacedEngine }> {
  return Promise.all(
    names.map(async (name) => {
      const namespace = await network.namespace();
      const dockerd = await lab.dockerd(name, { netns: namespace.name, args: args(name), ...choice(name) });
      return { name, namespace, dockerd, docker: lab.cli(installedClis()[0]?.path ?? '', dockerd) };
    }),
  ) as Promise<{ readonly [At in keyof Names]: PlacedEngine }>;
}
