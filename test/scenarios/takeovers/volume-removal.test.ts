import { expect, it } from 'vitest';

import { Data } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { checkoutOf } from './project.js';
import { ComposeSwarm, NODES } from './swarm.js';

const REMOVE = 'stack rm app0 --volumes --yes';

/** The stack `app0` has taken over the project `app0` of w2. */
async function begin(alsoOn?: string) {
  const swarm = await new ComposeSwarm().start();
  await swarm.composeUp('w2');
  if (alsoOn !== undefined) await swarm.composeUp(alsoOn);
  await swarm.succeed(`stack deploy app0 --adopt=app0@w2 --yes --file ${swarm.checkOut(checkoutOf())}`);
  const move = async (): Promise<void> => {
    await swarm.succeed('data move app0_pg --to w3');
    await swarm.cluster.step(3_000);
  };
  const holders = () => NODES.filter((node) => swarm.files(node, 'app0_pg') !== undefined);
  const { network, manager } = swarm.cluster;
  const data = createClient(Data, network.host(manager.host).dialSocket(CONTROL_SOCKET));
  const removeData = (nodes: readonly string[]) => {
    const nodeIds = nodes.map((node) => swarm.machine(node).nodeId ?? '');
    return swarm.cluster.wait(data.removeStackData({ stack: 'app0', volume: 'app0_pg', nodeIds }, { signal: NEVER }));
  };
  return { swarm, move, holders, removeData };
}

it("keeps the volumes of another node's project of the same name, even if a request names that node", async () => {
  const { swarm, holders, removeData } = await begin('w3');
  await swarm.composeDown('w3');
  const said = await swarm.succeed(REMOVE);
  expect(said).toContain('keep volume app0_pg on w3: no record says');
  expect(said).toContain('removed volume app0_pg on w2\n');
  expect((await removeData(['w3'])).kept).toHaveLength(1);
  expect(holders()).toEqual(['w3']);
});

it('deletes the copy that a move has left', async () => {
  const { swarm, move, holders } = await begin();
  await move();
  expect(await swarm.succeed(REMOVE)).toContain('removed volume app0_pg on w2, w3');
  expect(holders()).toEqual([]);
});

it('keeps that copy if somebody has written to it, also after further moves', async () => {
  const { swarm, move, holders } = await begin();
  await move();
  swarm.files('w2', 'app0_pg')?.push('row');
  await swarm.succeed('data move app0_pg --to m1');
  await swarm.cluster.step(3_000);
  expect(await swarm.succeed(REMOVE)).toContain('keep volume app0_pg on w2: something outside the swarm has written');
  expect(holders()).toEqual(['w2']);
});

it('keeps a copy that was given up without a move, because nothing vouches for its files', async () => {
  const { swarm, holders } = await begin();
  await swarm.succeed('data assign app0_pg --node w3 --yes');
  await swarm.cluster.step(10_000);
  expect(await swarm.succeed(REMOVE)).toContain('keep volume app0_pg on w2: its node cannot tell');
  expect(holders()).toEqual(['w2']);
});

it('deletes no old copy on a node that the user was not shown', async () => {
  const { swarm, move, holders, removeData } = await begin();
  await move();
  await swarm.succeed('stack rm app0');
  await removeData(['w3']);
  expect(holders()).toEqual(['w2']);
});

it('deletes nothing if somebody has made the recorded volume anew', async () => {
  const { swarm, holders, removeData } = await begin();
  await swarm.succeed('stack rm app0');
  await swarm.cluster.step(5_000);
  swarm.machine('w2').executor.localVolumes.volumes.delete('app0_pg');
  await swarm.composeUp('w2');
  await swarm.composeDown('w2');
  expect(await swarm.succeed(REMOVE)).toContain('keep volume app0_pg on w2: the stack did not create it');
  await expect(removeData(['w2'])).rejects.toThrow('the stack did not create it');
  expect(holders()).toEqual(['w2']);
});
