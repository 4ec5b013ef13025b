import { expect, it } from 'vitest';

import { create, TaskExecSchema } from '../../../api/index.js';
import { AsyncQueue, canceled } from '../../../base/index.js';
import type { TunnelPart } from '../../../rpc/index.js';
import { ContainerAccess } from './container-access.js';

type Arguments = ConstructorParameters<typeof ContainerAccess>;

it('leaves no rejection unhandled when an abort ends both the input and the output of an exec', async () => {
  const stop = new AbortController();
  const stream = { output: () => new AsyncQueue(1).iterate(stop.signal), [Symbol.dispose]: () => undefined };
  const client = { json: async () => ({ Id: 'exec' }), upgrade: async () => stream } as unknown as Arguments[0];
  const input = new AsyncQueue<TunnelPart>(1).iterate(stop.signal);
  const access = new ContainerAccess(client, { Id: 'container' } as Arguments[1], input, stop.signal);
  const parts = access.serve({ case: 'exec', value: create(TaskExecSchema) })[Symbol.asyncIterator]();
  await parts.next();
  const output = parts.next();
  stop.abort(canceled('the session'));
  // An unhandled rejection fails the whole run.
  await expect(output).rejects.toThrow('the session');
});
