import { expect, it } from 'vitest';

import { NEVER, Pace } from '../../base/index.js';
import { SimClock } from '../../sim/index.js';
import { NO_CHANCE, node, runningTask, task } from './objects.test-helper.js';
import { PlacementTrial } from './trial.js';

const pace = new Pace(new SimClock(), NEVER);

it('checks a task whose constraints no node meets only once, however many others are removed', async () => {
  const trial = new PlacementTrial({ random: NO_CHANCE, nowMs: 0 });
  let checks = 0;
  const labels = {
    get pool(): string {
      checks++;
      return 'main';
    },
  };
  const plain = node('a', { spec: { annotations: {} } });
  const object = { ...plain, spec: { ...plain.spec!, annotations: { ...plain.spec!.annotations!, labels } } };
  trial.learn({ kind: 'create', table: 'node', object });
  const unfit = task('unfit', { spec: { placement: { constraints: ['node.labels.pool==none'] } } });
  const [first] = await trial.place([unfit], pace);
  const checksAtFirst = checks;
  for (const id of ['1', '2', '3']) {
    trial.learn({ kind: 'create', table: 'task', object: runningTask(id, 'a', { serviceId: 'other' }) });
    trial.remove(id);
    await trial.place([], pace);
  }
  expect(checksAtFirst).toBeGreaterThan(0);
  expect(checks).toBe(checksAtFirst);
  expect(await trial.place([unfit], pace)).toEqual([first]);
});
