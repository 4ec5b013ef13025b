import { text } from 'node:stream/consumers';

import { expect, it } from 'vitest';

import type { ImageStore } from '../../../src/agent/exec/index.js';
import { BackupPipeSchema, create, taskState, TaskState, Tunnels } from '../../../src/api/index.js';
import { Code, NEVER, sleep, SwarmError } from '../../../src/base/index.js';
import { allOf } from '../../../src/classic/cluster/cluster-world.test-helper.js';
import { pipeParts, scratchIn } from '../../../src/features/backups/model/pipe.js';
import { fetchImage } from '../../../src/features/images/manager/fetch-image.js';
import { createClient, type CallContext } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET, type SimMachine } from '../../../src/sim/machine.js';
import { QuorumWorld } from '../quorum/quorum-world.js';

const IMAGE = 'swarmkit.invalid/web:1';

/** Gives a machine an image store, whose archives take two seconds. */
function equip({ cluster }: QuorumWorld, machine: SimMachine, archives: string[]) {
  const seen = { archives, begun: 0, isAway: false };
  const images: Pick<ImageStore, 'has' | 'save' | 'load'> = {
    has: async () => {
      if (seen.isAway) throw new SwarmError(Code.UNAVAILABLE, 'the engine does not answer');
      return archives.length > 0;
    },
    async *save(_name, signal) {
      yield Buffer.from('from a ');
      await sleep(cluster.clock, 2_000, signal);
      yield Buffer.from(archives.join(''));
    },
    load: async (archive) => {
      seen.begun++;
      archives.push(await text(archive));
    },
  };
  Object.assign(machine.executor, { images });
  return seen;
}

async function runOnNewNode(world: QuorumWorld) {
  const late = world.cluster.addWorker();
  await world.settle();
  const seen = equip(world, late, []);
  const placement = { constraints: [`node.id==${late.nodeId}`] };
  const spec = {
    annotations: { name: 'web' },
    task: { runtime: { case: 'container', value: { image: IMAGE } }, placement },
    mode: { case: 'replicated', value: { replicas: 2n } },
  } as const;
  await world.cluster.wait(world.cluster.control().createService({ spec }, { signal: NEVER }));
  return seen;
}

it('brings an image to a new node once, although the leader dies during the transfer', async () => {
  const world = await new QuorumWorld(1).begin(3, 0);
  for (const manager of world.managers) equip(world, manager, ['manager']);
  const late = await runOnNewNode(world);
  await world.cluster.until(() => late.begun > 0, 10_000, 'the transfer begins');
  world.cluster.crash(world.leaderAndOthers()[0], 'process', { kind: 'kept' });
  await world.cluster.until(() => world.cluster.leader !== undefined && world.running().length === 2, 90_000, 'tasks');
  expect(late.archives).toEqual(['from a manager']);
});

it('takes no image from a worker, says so, and goes on when a manager has it', async () => {
  const world = await new QuorumWorld(2).begin(1, 0);
  equip(world, world.cluster.addWorker(), ['worker']);
  const manager = equip(world, world.leaderAndOthers()[0], []);
  const late = await runOnNewNode(world);
  await world.step(6_000);
  expect(world.tasks().map(({ status }) => status?.err)).toContain(
    `cannot get image ${IMAGE}: no manager has it (m1: it is not there): run swarmctl stack deploy again`,
  );
  manager.archives.push('manager');
  await world.cluster.until(() => world.running().length === 2, 60_000, 'tasks');
  expect(late.archives).toEqual(['from a manager']);
});

it('waits for a manager whose engine does not answer, and does not say that it lacks the image', async () => {
  const world = await new QuorumWorld(2).begin(1, 0);
  const manager = equip(world, world.leaderAndOthers()[0], ['manager']);
  manager.isAway = true;
  await runOnNewNode(world);
  await world.step(10_000);
  expect(world.tasks().map(taskState)).toEqual([TaskState.PREPARING, TaskState.PREPARING]);
  manager.isAway = false;
  await world.cluster.until(() => world.running().length === 2, 60_000, 'tasks');
});

it('gives the image of a database to the node that loads its dump, and to no other', async () => {
  const world = await new QuorumWorld(3).begin(1, 1);
  const { cluster } = world;
  const { manager, store } = cluster;
  equip(world, manager, ['manager']);
  const scratch = { runtime: { case: 'container', value: { image: IMAGE } } } as const;
  const { labels, env } = pipeParts(create(BackupPipeSchema, { server: { case: 'scratch', value: scratch } }));
  const value = { image: 'restic', labels, env: Object.entries(env).map((pair) => pair.join('=')) };
  const placement = { constraints: ['node.role==worker'] };
  const spec = {
    annotations: { name: 'load' },
    task: { runtime: { case: 'container', value }, placement },
    mode: { case: 'replicated', value: { replicas: 1n } },
  } as const;
  await cluster.wait(cluster.control().createService({ spec }, { signal: NEVER }));
  await world.step(2_000);
  const tunnels = createClient(Tunnels, cluster.network.host(manager.host).dialSocket(CONTROL_SOCKET));
  const fetch = async (nodeId = '') => {
    const parts = fetchImage(IMAGE, { peer: { nodeId }, signal: NEVER } as CallContext, {
      store,
      tunnels,
      companionOf: scratchIn,
    });
    return Buffer.concat((await cluster.wait(allOf(parts))).map(({ data }) => data)).toString();
  };
  expect(await fetch(cluster.workers[0]?.nodeId)).toBe('from a manager');
  await expect(fetch(manager.nodeId)).rejects.toThrow('must be the image of a task on this node');
});
