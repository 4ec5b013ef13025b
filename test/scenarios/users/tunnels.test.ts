import { describe, expect, it } from 'vitest';

import { Tunnels } from '../../../src/api/index.js';
import { errorText, NEVER } from '../../../src/base/index.js';
import { createClient, openTask, outputData, tunnelEnd, type Tunnel } from '../../../src/rpc/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { QuorumWorld } from '../quorum/quorum-world.js';

/** Three managers and a worker. Commands go from a follower to the worker's task. */
async function begin(seed: number) {
  const world = await new QuorumWorld(seed).begin(3, 1);
  await world.createService(4);
  const { cluster } = world;
  const [leader, [follower]] = world.leaderAndOthers();
  const worker = [...cluster.machines.values()].find((machine) => !world.managers.includes(machine)) as SimMachine;
  const [taskId = ''] = worker.executor.running();
  const channel = follower?.life?.node.control();
  if (channel === undefined) throw new Error('no follower');
  const exec = (...command: string[]): Promise<Tunnel> => {
    const action = { case: 'exec', value: { command, takesInput: true } } as const;
    return cluster.wait(openTask(createClient(Tunnels, channel), taskId, action, NEVER));
  };
  const end = (tunnel: Tunnel) => cluster.wait(tunnelEnd(tunnel).catch(errorText));
  return { world, cluster, leader, worker, exec, end };
}

describe('a command in a task of another node', () => {
  it('passes data of any size in order', async () => {
    const { cluster, exec } = await begin(1);
    const chunks = Array.from({ length: 50 }, (_, at) => Buffer.alloc(at === 7 ? 5e6 : at ** 3, at));
    const tunnel = await exec('cat');
    tunnel.feed(ReadableStream.from(chunks));
    const read = async (): Promise<Buffer> => {
      const output: Uint8Array[] = [];
      for await (const data of outputData(tunnel)) output.push(data);
      return Buffer.concat(output);
    };
    expect((await cluster.wait(read())).equals(Buffer.concat(chunks))).toBe(true);
  });

  it.each(['process', 'machine'] as const)('ends with the %s of the leader, or of its node', async (crash) => {
    const { world, cluster, leader, worker, exec, end } = await begin(2);
    const first = await exec('sh');
    cluster.crash(leader, crash, { kind: 'kept' });
    expect(await end(first)).toContain('the connection to the leader was lost');
    cluster.start(leader);
    await world.settle();
    expect(await end(await exec('exit', '3'))).toBe(3);
    const second = await exec('sh');
    cluster.crash(worker, crash, { kind: 'kept' });
    expect(await end(second)).toMatch(
      crash === 'machine' ? /^node \S+ is down$/ : /^the connection to node \S+ was lost$/,
    );
  });
});
