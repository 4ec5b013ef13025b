import { expect, it } from 'vitest';

import { TaskState, taskState } from '../../../src/api/index.js';
import { PRESENT, type Program, type SimMachine } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { RestoreSwarm } from '../backups/restore-swarm.js';
import { earlierProgram } from './earlier-program.js';

const earlier = earlierProgram();

/** Under the previous release, `shop_pg` has moved from w2 to w3, got a row there, and was restored. */
async function begin() {
  const swarm = new RestoreSwarm(1);
  const { cluster } = swarm;
  cluster.program = earlier;
  await RestoreSwarm.start(1, undefined, swarm);
  await swarm.succeed('data move shop_pg --to w3');
  swarm.spare.executor.localVolumes.volumes.get('shop_pg')?.files.push('later');
  await swarm.succeed('data restore shop_pg --yes');
  await cluster.step(10_000);
  const running = () =>
    cluster
      .view((tx) => tx.find('task', by.all()))
      .flatMap((task) => (taskState(task) === TaskState.RUNNING ? task.id : []));
  /** No task may notice. */
  const install = async (program: Program, ...machines: readonly SimMachine[]): Promise<void> => {
    const before = running();
    for (const machine of machines) {
      await cluster.stop(machine);
      machine.program = program;
      cluster.start(machine);
      await cluster.step(20_000);
      expect(running()).toEqual(before);
    }
    expect(before).toHaveLength(2);
  };
  const standings = async () => {
    await cluster.step(5_000);
    const copies = JSON.parse((await swarm.succeed('data ls --old --json')).out) as Record<string, string>[];
    return copies.map(({ name = '', hostname, standing = '' }) =>
      [name.replace(/-\d.*/, ''), hostname, standing.replace('COPY_STANDING_', '')].join(' '),
    );
  };
  return { swarm, cluster, install, standings };
}

const RESTORED = ['shop_pg w2 CONTAINED', 'shop_pg.swarmkit-old w3 OWN_WRITES'];

it('upgrades a swarm with old copies one node at a time, and an undo finds the replaced files', async () => {
  const { swarm, cluster, install, standings } = await begin();
  for (const machine of [cluster.manager, ...cluster.workers]) {
    expect(await standings()).toEqual(RESTORED);
    await install(PRESENT, machine);
  }
  await swarm.succeed('data restore shop_pg --undo --yes');
  expect(swarm.found('shop_pg')).toContain('later');
  expect(await standings()).toEqual(RESTORED);
});

it('lets the previous release lead again, and takes over what that has done', async () => {
  const { swarm, cluster, install, standings } = await begin();
  await install(PRESENT, cluster.manager);
  await install(earlier, cluster.manager);
  await swarm.succeed('data restore shop_pg --undo --yes');
  await swarm.succeed('data move shop_pg --to w4');
  await cluster.step(10_000);
  await install(PRESENT, cluster.manager);
  expect(swarm.found('shop_pg')).toContain('later');
  expect(await standings()).toEqual(['shop_pg w2 CONTAINED', 'shop_pg w3 CONTAINED', RESTORED[1]]);
});

it('moves between workers of the previous release, and loses no copy if that then leads again', async () => {
  const { swarm, cluster, install, standings } = await begin();
  await install(PRESENT, cluster.manager);
  await swarm.succeed('data move shop_pg --to w4');
  expect(await standings()).toEqual(['shop_pg w2 CONTAINED', 'shop_pg w3 CONTAINED', RESTORED[1]]);
  await install(earlier, cluster.manager);
  expect((await standings())[0]).toBe('shop_pg w2 UNKNOWN');
  await install(PRESENT, cluster.manager);
  await swarm.succeed('data restore shop_pg --undo --yes');
  expect(swarm.found('shop_pg')).toContain('later');
});
