import { expect, it } from 'vitest';

import type { Controller } from '../../../agent/exec/index.js';
import { BackupPipeSchema, create, TaskSchema } from '../../../api/index.js';
import { aborted, errorText, NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import { ScratchServer } from './scratch-server.js';

const done = async () => undefined;

it.each([
  [1, 'used'],
  [Infinity, 'its server does not answer: no answer within 300000 ms\nwaiting for etcd'],
])('comes to an end if %d readiness commands hang', async (hanging, expected) => {
  const clock = new SimClock();
  let [commands, outcome] = [0, 'still waiting'];
  async function* access(_action: unknown, _input: unknown, signal: AbortSignal) {
    if (commands++ < hanging) await aborted(signal);
    yield { case: 'exitCode', value: 0 };
  }
  async function* logs() {
    yield { data: Buffer.from('waiting for etcd\n') };
  }
  const controller = { prepare: done, start: done, wait: aborted, remove: done, close: done, access, logs };
  const server = new ScratchServer(create(TaskSchema), create(BackupPipeSchema, { readyScript: 'ready' }), {
    clock,
    controllerOf: () => controller as unknown as Controller,
    fetchImage: done,
  });
  void server.use(done, NEVER).then(
    () => (outcome = 'used'),
    (error: unknown) => (outcome = errorText(error)),
  );
  await clock.advance(30 * 60_000);
  expect(outcome).toBe(expected);
});
