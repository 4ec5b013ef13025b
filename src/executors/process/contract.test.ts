import { expect, it, onTestFinished } from 'vitest';

import { asCustom } from '../../agent/custom/ours.test-helper.js';
import { checkExecutor } from '../../embed/index.js';
import { World } from './process.test-helper.js';

it('keeps the contract of executors', async () => {
  const world = new World();
  onTestFinished(() => world.dispose());
  await checkExecutor({
    create: () => world.restart().then(() => asCustom(world.executor)),
    runs: { command: ['sleep', '1000'] },
    completes: { command: ['true'] },
    fails: { command: ['sh', '-c', 'exit 3'] },
    cannotStart: { command: ['/no/such/program'] },
    countRunning: async () => (await world.executor.usage()).tasks.size,
    timeoutMs: 60_000,
  });
  expect(await world.executor.listTasks()).toEqual([]);
});
