import type { Client, WatchEvent } from '../../../src/client/index.js';
import { SimCluster, simulatedClient } from '../../../src/simulation.js';
import type { SimClusterOptions } from '../../../src/sim/cluster.js';
import type { SimMachine } from '../../../src/sim/machine.js';

/** A simulated cluster whose managers all serve, with a client. */
export async function startSwarm(
  options: SimClusterOptions,
  managers = 1,
): Promise<{ readonly cluster: SimCluster; readonly swarm: Client }> {
  const cluster = new SimCluster(options);
  await addManagers(cluster, managers);
  return { cluster, swarm: simulatedClient(cluster) };
}

export async function addManagers(cluster: SimCluster, managers: number): Promise<void> {
  for (let count = 1; count <= managers; count++) {
    if (count === 1) cluster.addManager();
    else cluster.addPeerManager();
    await cluster.until(() => cluster.serving.length === count && cluster.joinToken() !== '', 60_000, 'it serves');
  }
}

export async function restart(cluster: SimCluster, machine: SimMachine): Promise<void> {
  cluster.start(machine);
  await cluster.until(() => cluster.serving.includes(machine), 60_000, `${machine.name} serves again`);
}

/** Collects the events of a watch, until it throws. */
export class Watcher<T> {
  readonly events: WatchEvent<T>[] = [];
  error: unknown;

  constructor(watch: AsyncIterable<WatchEvent<T>>) {
    this.#read(watch).catch((error: unknown) => (this.error = error));
  }

  get objects(): readonly T[] | undefined {
    return this.events.at(-1)?.objects;
  }

  changes(textOf: (object: T) => string): string[] {
    return this.events.flatMap(({ changes }) => changes.map(({ action, object }) => `${action} ${textOf(object)}`));
  }

  async #read(watch: AsyncIterable<WatchEvent<T>>): Promise<void> {
    for await (const event of watch) this.events.push(event);
  }
}
