import { dataRecord, standbyName, standbyOf } from '../../../src/features/data/model/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { RestoreSwarm, SHOP } from './restore-swarm.js';

export const VOLUMES = ['shop_cache', 'shop_pg', 'shop_uploads'];

export const FAILOVER = 'data restore --stack shop --yes';

/** The stack `shop` on the first of three workers, with standby copies, and without backups. */
export class StandbySwarm extends RestoreSwarm {
  /** By row, when it was written. */
  readonly writtenMs: number[] = [];

  static async begin({ seed = 1, managers = 1, services = SHOP } = {}): Promise<StandbySwarm> {
    const swarm = new StandbySwarm(seed);
    const { cluster } = swarm;
    const ready = (machine: SimMachine) => {
      machine.executor.announceContainers();
      return cluster.wait(machine.life?.node.ready ?? Promise.resolve());
    };
    await ready(cluster.addManager());
    for (let count = 1; count < managers; count++) await ready(cluster.addPeerManager());
    await ready(cluster.addWorker());
    await swarm.deploy(services);
    for (const machine of [cluster.addWorker(), cluster.addWorker()]) await ready(machine);
    return swarm;
  }

  /** The machine that the list names for the volume's standby. */
  standbyMachine(volume = 'shop_pg'): SimMachine | undefined {
    return this.cluster.machineOf(this.cluster.view((tx) => standbyOf(dataRecord(tx, volume)))?.nodeId ?? '');
  }

  /** The names of the machines that have a standby volume. */
  holders(volume = 'shop_pg'): readonly string[] {
    const machines = [...this.cluster.machines.values()];
    return machines.flatMap(({ name, executor }) =>
      executor.localVolumes.volumes.has(standbyName(volume)) ? name : [],
    );
  }

  /** Writes the next row into all volumes at one instant. */
  write(machine = this.machineOf('shop_pg')): void {
    for (const volume of VOLUMES)
      machine.executor.localVolumes.volumes.get(volume)?.files.push(`row-${this.writtenMs.length}`);
    this.writtenMs.push(this.cluster.clock.nowMs());
  }

  rows(volume: string, machine = this.machineOf(volume)): readonly string[] {
    return this.files(volume, machine).filter((file) => file.startsWith('row-'));
  }

  async listed(volume = 'shop_pg'): Promise<{ hostname?: string; at?: string; note?: string }> {
    const all = JSON.parse((await this.succeed('data ls --json')).out) as { name: string; standby?: object }[];
    return all.find(({ name }) => name === volume)?.standby ?? {};
  }

  async said(command: string): Promise<string> {
    const { out, err } = await this.run(command);
    return (out + err).replaceAll(/\s+/g, ' ');
  }

  pass(minutes: number): Promise<void> {
    return this.cluster.step(minutes * 60_000);
  }
}
