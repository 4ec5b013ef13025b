import { expect, it } from 'vitest';

import { Control, create, NAMESPACE_LABEL, SecretSchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { bindService, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { MemoryStore } from '../../../store/index.js';
import { StackRemoval } from './stack-removal.js';

it.each([1, 2])('removes nothing more once the removal is no longer wanted (after %i of 2 secrets)', async (count) => {
  const clock = new SimClock();
  const store = new MemoryStore({}, { clock });
  for (const name of ['pr_key', 'pr_token']) {
    const annotations = { name, labels: { [NAMESPACE_LABEL]: 'pr' } };
    await store.update((tx) => tx.create('secret', create(SecretSchema, { id: name, spec: { annotations } })));
  }
  const removed: string[] = [];
  const control = bindService(Control, {
    removeSecret: async ({ secretId }) => {
      removed.push(secretId);
      return {};
    },
  });
  const options = { stack: 'pr', isWanted: () => removed.length < count };
  const connect = () => new LocalChannel([control], () => undefined);
  const removal = new StackRemoval(options, { store, clock, connect }, NEVER);

  await removal.removeOtherObjects();
  await removal.attempt(async () => removed.push('logs'));
  expect(removed).toHaveLength(count);
  expect(removal.problems).toEqual([]);
});
