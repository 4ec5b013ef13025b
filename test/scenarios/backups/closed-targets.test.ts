// A node does not suit the volume that would go to it, or stops suiting its service.
import { describe, expect, it, vi } from 'vitest';

import { TemporaryError } from '../../../src/agent/exec/index.js';
import { Restore_State } from '../../../src/api/index.js';
import { dataRecord } from '../../../src/features/data/model/index.js';
import { filesOf, RestoreSwarm, SHOP } from './restore-swarm.js';

/** Commands that keep `shop_db` off w3. */
const CLOSINGS = ['node pause w3', 'node drain w3 --now', 'node update w3 --label-add db=no'];

function start(): Promise<RestoreSwarm> {
  return RestoreSwarm.start(1, { ...SHOP, db: { volumes: ['pg'], constraint: 'node.labels.db!=no' } });
}

function untilTasksStop(swarm: RestoreSwarm): Promise<void> {
  const isMoving = () => Boolean(swarm.cluster.view((tx) => dataRecord(tx, 'shop_pg'))?.movingTo);
  return swarm.until('the tasks to stop', () => isMoving() || swarm.restore?.state === Restore_State.SWITCHING);
}

async function expectServedOn(swarm: RestoreSwarm, node: string, startsBefore: number): Promise<void> {
  await swarm.cluster.step(20_000);
  const starts = swarm.starts.slice(startsBefore).filter(({ volume }) => volume === 'shop_pg');
  expect([swarm.machineOf('shop_pg').name, starts.map((one) => one.node)]).toEqual([node, [node]]);
}

describe.each(['data move shop_pg --to w3', 'data restore shop_pg --to w3 --yes'])('%s', (line) => {
  it.each(CLOSINGS)('leaves the volume where it works after %s while the tasks stop', async (closing) => {
    const swarm = await start();
    const [home, startsBefore] = [swarm.machineOf('shop_pg').name, swarm.starts.length];
    const command = swarm.begin(line);
    await untilTasksStop(swarm);
    await swarm.succeed(closing);
    expect((await command.end()).err).toContain('service shop_db could not run on w3');
    await expectServedOn(swarm, home, startsBefore);
  });
});

it('a restore keeps its download, and stops no task, while its target does not suit', async () => {
  const swarm = await start();
  const startsBefore = swarm.starts.length;
  const command = swarm.begin('data restore shop_pg --to w3 --yes');
  await swarm.until('the download', () => swarm.extras().length > 0);
  await swarm.succeed('node update w3 --label-add db=no');
  await swarm.cluster.step(30_000);
  expect(command.terminal.err).toContain('waiting: service shop_db could not run on w3');
  await swarm.succeed('node update w3 --label-rm db');
  expect((await command.end()).code).toBe(0);
  await expectServedOn(swarm, 'w3', startsBefore);
});

it('an undo does not return to a node on which the service cannot run', async () => {
  const swarm = await start();
  const home = swarm.machineOf('shop_pg').name;
  await swarm.succeed('data restore shop_pg --to w3 --yes');
  await swarm.succeed(`node update ${home} --label-add db=no`);
  const { err } = await swarm.run('data restore shop_pg --undo --yes');
  expect(err).toContain(`swarmctl: service shop_db could not run on ${home}`);
  expect(swarm.machineOf('shop_pg').name).toBe('w3');
});

it('a restore that has begun to swap files finishes, although its target is closed', async () => {
  const swarm = await start();
  const { localVolumes } = swarm.spare.executor;
  const clear = vi.spyOn(localVolumes, 'clear').mockRejectedValue(new TemporaryError('the engine does not answer'));
  const command = swarm.begin('data restore shop_pg --to w3 --yes');
  await swarm.until('the swap', () => clear.mock.calls.length > 0);
  await swarm.succeed('node pause w3');
  clear.mockRestore();
  await swarm.until('the switch', () => swarm.machineOf('shop_pg').name === 'w3');
  await command.interrupt();
  expect(swarm.files('shop_pg')).toEqual(filesOf('ab'));
});

it('the restore of a lost volume passes over a node without room for it', async () => {
  const chosen: string[] = [];
  for (const full of [0, 1]) {
    const swarm = await RestoreSwarm.start();
    const spares = swarm.cluster.workers.slice(1);
    const localVolumes = spares[full]?.executor.localVolumes;
    if (localVolumes !== undefined) localVolumes.capacityBytes = 2 ** 20;
    await swarm.lose(swarm.home);
    await swarm.succeed('data restore shop_pg --yes');
    chosen.push(swarm.machineOf('shop_pg').name);
  }
  expect(chosen).toEqual(['w4', 'w3']);
});
