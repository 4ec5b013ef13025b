import { expect, it } from 'vitest';

import { createdMs, msFromTimestamp, statusMs, TaskState, taskState } from '../../../src/api/index.js';
import { allDeployments } from '../../../src/features/stacks/model/index.js';
import { by } from '../../../src/store/index.js';
import { Dice } from '../mistakes/dice.js';
import { lightSwarm } from '../mistakes/light-swarm.js';
import { FIRST_FILE, type Style } from './stack-file.js';
import { Stage } from './stage.js';

const STYLE: Style = {
  hasHealthChecks: true,
  onFailure: 'pause',
  isLarge: false,
  retries: false,
  failureAction: 'PAUSE',
  order: 'STOP_FIRST',
};

it('starts the next service when a migration completes, and ends when the last task is healthy, without a poll', async () => {
  const stage = new Stage(new Dice(1), STYLE, (options) => lightSwarm({ ...options, seed: 1 }));
  await stage.start();
  const { swarm } = stage;
  const tasksOf = (name: string) =>
    swarm.store().view((tx) => tx.find('task', by.service(tx.find('service', by.name(name))[0]?.id ?? '')));
  const deploy = async (release: number): Promise<void> => {
    const command = stage.shell.deploy('ann', { file: { ...FIRST_FILE, release }, prune: true, takeOver: false });
    await stage.until(() => command.exitCode !== undefined, 120_000);
    expect(command.exitCode).toBe(0);
  };
  await deploy(1);
  for (const release of [2, 3, 4]) {
    await deploy(release);
    const migratedMs = Math.max(...tasksOf('shop_migrate').map(statusMs));
    const running = ['shop_web', 'shop_worker']
      .flatMap(tasksOf)
      .filter((task) => taskState(task) === TaskState.RUNNING);
    const endedMs = msFromTimestamp(swarm.store().view(allDeployments).at(-1)?.endedAt);
    // These are virtual times, and so exact.
    expect(running.map(createdMs)).toContain(migratedMs);
    expect(endedMs).toBe(Math.max(...running.map(statusMs)));
  }
});
