import { expect, it, vi } from 'vitest';

import { TemporaryError } from '../../../src/agent/exec/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { STOCK } from '../releases/stock-program.js';
import { filesOf, RestoreSwarm } from './restore-swarm.js';

/** Each returns the function that ends it. */
const OBSTACLES = {
  'container mine uses volume shop_pg': ({ executor: { localVolumes } }: SimMachine) => {
    localVolumes.addUser('mine', { volumes: ['shop_pg'], isTask: false, isRunning: () => true });
    return () => localVolumes.users.delete('mine');
  },
  'w2: the engine does not answer': stopEngine,
};

function stopEngine({ executor: { localVolumes } }: SimMachine): () => void {
  const calls = [vi.spyOn(localVolumes, 'inspect'), vi.spyOn(localVolumes.stamps, 'read')];
  for (const call of calls) call.mockRejectedValue(new TemporaryError('the engine does not answer'));
  return () => {
    for (const call of calls) call.mockRestore();
  };
}

async function hindered(obstacle: (machine: SimMachine) => () => unknown) {
  const swarm = await RestoreSwarm.start();
  const command = swarm.begin('data restore shop_pg --yes');
  await swarm.until('the download', () => swarm.extras().length > 0);
  const clear = obstacle(swarm.home);
  await swarm.cluster.step(60_000);
  return { swarm, command, clear };
}

it.each(Object.entries(OBSTACLES))('a restore keeps its download and waits: %s', async (reason, obstacle) => {
  const { swarm, command, clear } = await hindered(obstacle);
  expect(command.terminal.err).toContain(`waiting: ${reason}`);
  expect([swarm.extras(), swarm.home.executor.running().length]).toEqual([['shop_pg.swarmkit-restore'], 2]);
  clear();
  expect([(await command.end()).code, swarm.found('shop_pg')]).toEqual([0, filesOf('ab')]);
});

it('a restore takes no snapshot for the newest while another cannot be read, and takes a named one', async () => {
  const swarm = await RestoreSwarm.start();
  swarm.hasUnreadable = true;
  const refused = await swarm.run('data restore shop_pg --yes');
  expect([refused.code, refused.err]).toEqual([1, expect.stringContaining('name another with --snapshot')]);
  expect((await swarm.succeed('data snapshots shop_pg')).out).toContain('ab');
  await swarm.succeed('data restore shop_pg --snapshot ab --yes');
  expect(swarm.found('shop_pg')).toEqual(filesOf('ab'));
});

it('a restore keeps its download while the node is down', async () => {
  const { swarm, command, clear } = await hindered(stopEngine);
  await swarm.lose(swarm.home);
  expect(command.terminal.err).toContain('waiting: node w2 is down');
  swarm.fill = { runMs: 100, exitCode: 1 };
  clear();
  swarm.cluster.start(swarm.home);
  expect([(await command.end()).code, swarm.found('shop_pg')]).toEqual([0, filesOf('ab')]);
});

it.each(['comes back', 'is removed'])(
  'a download that its node has interrupted waits until the node %s',
  async (end) => {
    const swarm = await RestoreSwarm.start();
    const command = swarm.begin('data restore shop_pg --yes --node w3');
    await swarm.until('the download', () => swarm.extras().length > 0);
    await swarm.lose(swarm.spare);
    expect(command.terminal.err).toContain('waiting: node w3 is down');
    if (end === 'comes back') swarm.cluster.start(swarm.spare);
    else await swarm.succeed('node rm w3 --force');
    const { out, err } = await command.end();
    expect(out + err).toContain(end === 'comes back' ? 'is restored on w3' : 'w3 is removed; no volume was changed');
  },
);

it('a waiting restore drops its download when it is cancelled', async () => {
  const { swarm, command } = await hindered(OBSTACLES['container mine uses volume shop_pg']);
  await swarm.succeed('data restore shop_pg --cancel');
  expect([(await command.end()).err, swarm.extras()]).toEqual([expect.stringContaining('no volume was changed'), []]);
});

it('a waiting restore fails if its download is removed', async () => {
  const { swarm, command, clear } = await hindered(stopEngine);
  swarm.home.executor.localVolumes.volumes.delete(swarm.restore?.volumes[0]?.place?.incoming ?? '');
  clear();
  expect((await command.end()).err).toContain('was removed from w2; no volume was changed');
});

it('a waiting restore fails if its volume gets another node', async () => {
  const { swarm, command, clear } = await hindered(OBSTACLES['container mine uses volume shop_pg']);
  await swarm.succeed('data assign shop_pg --node w3 --yes');
  clear();
  expect((await command.end()).err).toContain('has been assigned to another node meanwhile; no volume was changed');
});

it('the restore of a stack waits for an engine to say whether a volume is lost', async () => {
  const swarm = await RestoreSwarm.start();
  const clear = stopEngine(swarm.home);
  swarm.home.executor.localVolumes.volumes.delete('shop_pg');
  const command = swarm.begin('data restore --stack shop --yes');
  await swarm.cluster.step(10_000);
  clear();
  expect((await command.end()).out).toContain('shop_pg is restored on w2');
});

it('data assign takes no silent engine for a stock node', async () => {
  const swarm = await RestoreSwarm.start();
  stopEngine(swarm.spare);
  const { code, err } = await swarm.run('data assign shop_pg --node w3 --yes');
  expect([code, err, swarm.machineOf('shop_pg').name]).toEqual([1, expect.stringContaining('does not answer'), 'w2']);
});

it('data assign works with a stock node, which has no stamps', async () => {
  const swarm = await RestoreSwarm.start();
  const { cluster, spare } = swarm;
  await cluster.stop(spare);
  spare.program = STOCK;
  cluster.start(spare);
  await cluster.step(10_000);
  await swarm.succeed('data assign shop_pg --node w3 --yes');
  expect(swarm.machineOf('shop_pg').name).toBe('w3');
});
