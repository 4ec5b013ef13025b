import { describe, expect, it } from 'vitest';

import { by } from '../../../src/store/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimMachine } from '../../../src/sim/machine.js';

const CALL = { signal: new AbortController().signal };

async function clusterOf(managers: number): Promise<{ cluster: SimCluster; managers: SimMachine[] }> {
  const cluster = new SimCluster({ seed: managers });
  const all = [cluster.addManager()];
  await cluster.wait(all[0]?.life?.node.ready ?? Promise.resolve());
  while (all.length < managers) {
    const machine = cluster.addPeerManager();
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
    all.push(machine);
  }
  await cluster.step(1_000);
  return { cluster, managers: all };
}

/** A second host with a copy of this machine's disk, taken while the machine is running. */
function copyOf(machine: SimMachine, cluster: SimCluster): SimMachine {
  const copy = cluster.addHost();
  copy.disk = machine.disk.copy();
  return copy;
}

async function createConfig(cluster: SimCluster, name: string): Promise<void> {
  const spec = { annotations: { name }, data: new Uint8Array(1) };
  await cluster.wait(cluster.control().createConfig({ spec }, CALL));
}

function configs(cluster: SimCluster): readonly (string | undefined)[] {
  return cluster.view((tx) => tx.find('config', by.all())).map(({ spec }) => spec?.annotations?.name);
}

describe('two processes with the state of one manager', () => {
  it.each([1, 3])('cannot run together: the copy ends with a reason, and the cluster of %i continues', async (size) => {
    const { cluster, managers } = await clusterOf(size);
    for (const machine of managers) {
      const copy = copyOf(machine, cluster);
      await createConfig(cluster, `after-copy-of-${machine.name}`);
      cluster.start(copy);
      await cluster.until(() => copy.life === undefined, 10_000, 'the copy ends');
      expect(copy.lastEnd?.error).toMatchObject({
        message: expect.stringContaining(
          `this manager is already running at ${machine.addr}: its state directory was copied`,
        ),
      });
      cluster.forget(copy);
    }
    await createConfig(cluster, 'last');
    expect(configs(cluster)).toHaveLength(size + 1);
    const members = cluster.leader?.life?.node.group()?.status().members;
    expect(members?.map(({ addr }) => addr).toSorted()).toEqual(managers.map(({ addr }) => addr).toSorted());
  });

  it('cannot run together if the copy started first, while the original was down', async () => {
    const { cluster, managers } = await clusterOf(3);
    const original = managers.find((machine) => machine !== cluster.leader) as SimMachine;
    cluster.crash(original, 'process', { kind: 'kept' });
    const copy = copyOf(original, cluster);
    await cluster.wait(cluster.start(copy).node.ready);
    await cluster.step(5_000);
    cluster.start(original);
    await cluster.until(() => original.life === undefined, 60_000, 'the original ends');
    expect(original.lastEnd?.error).toMatchObject({
      message: expect.stringContaining(`this manager is already running at ${copy.addr}`),
    });
    await createConfig(cluster, 'last');
    await cluster.step(1_000);
    expect(copy.life?.node.group()?.status()).toMatchObject({ hasLostQuorum: false });
  });
});
