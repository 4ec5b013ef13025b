import { expect, it } from 'vitest';

import type { Controller } from '../../../agent/exec/index.js';
import {
  create,
  LogOrderSchema,
  LogStream,
  NAMESPACE_LABEL,
  StoredLogs,
  TaskSchema,
  TaskState,
  timestampFromMs,
} from '../../../api/index.js';
import { NEVER, SILENT_LOGGER, sleep } from '../../../base/index.js';
import { bindService, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import type { LogStore, TaskOrigin } from '../model/log-store.js';
import { LogKeeper } from './log-keeper.js';

/** Each task prints one line, some time after the logs of the stack `shop` were removed. */
it.each([
  { task: 'a stopping task of that stack', stack: 'shop', desiredState: TaskState.REMOVE, isStored: false },
  { task: 'a task of that stack that is to run', stack: 'shop', desiredState: TaskState.RUNNING, isStored: true },
  { task: 'a stopping task of another stack', stack: 'blog', desiredState: TaskState.REMOVE, isStored: true },
])("after the removal of a stack's logs, stores the lines of $task: $isStored", async (row) => {
  const clock = new SimClock();
  const task = create(TaskSchema, {
    id: 'web',
    serviceAnnotations: { name: `${row.stack}_web`, labels: { [NAMESPACE_LABEL]: row.stack } },
    desiredState: row.desiredState,
    status: { state: TaskState.RUNNING },
  });
  const controller = {
    async *logs() {
      await sleep(clock, 1_000, NEVER);
      const timestamp = timestampFromMs(clock.nowMs());
      yield { timestamp, stream: LogStream.STDOUT, attrs: [], data: Buffer.from('last words\n') };
    },
  } as unknown as Controller;
  const storedIds: string[] = [];
  const removedStacks: string[] = [];
  const store = {
    extent: async () => undefined,
    trimmedMs: async () => undefined,
    append: async ({ id }: TaskOrigin) => storedIds.push(id),
    removeStack: async (stack: string) => removedStacks.push(stack),
  } as unknown as LogStore;
  const tasks = () => [{ task, controller }];
  const keeper = new LogKeeper({ store, tasks, isRestricted: () => false, clock, log: SILENT_LOGGER });
  keeper.observe(task, controller);

  const leader = new LocalChannel([bindService(StoredLogs, { reportLogs: async () => ({}) })], () => undefined);
  const order = create(LogOrderSchema, { order: { case: 'removeStack', value: 'shop' } });
  const removal = keeper.taker(leader).takes.logOrder?.(order, NEVER);
  await clock.advance(2_000);
  await removal;
  await keeper.close();
  expect(removedStacks).toEqual(['shop']);
  expect(storedIds).toEqual(row.isStored ? ['web'] : []);
});
