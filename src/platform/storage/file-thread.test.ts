import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { Worker } from 'node:worker_threads';

import { expect, it, onTestFinished } from 'vitest';

import { Code, MINUTE_MS } from '../../base/index.js';
import { SimClock } from '../../sim/clock.js';
import { FileThread } from './file-thread.js';
import type { TaskFile } from './task-file.js';

/** The threads are real, and the time is virtual. */
function open(isNeededSoon = () => false) {
  const directory = mkdtempSync(`${tmpdir()}/file-thread-`);
  const clock = new SimClock();
  const thread = new FileThread<TaskFile>({ kind: 'tasks', path: `${directory}/tasks.db`, isNeededSoon }, clock);
  const workers: Worker[] = [];
  const onWorker = (worker: Worker): void => void workers.push(worker);
  process.on('worker', onWorker);
  onTestFinished(async () => {
    process.off('worker', onWorker);
    await thread.close();
    rmSync(directory, { recursive: true });
  });
  const add = (id: string) => thread.method('write')([{ kind: 'task', id, data: Uint8Array.of(1) }]);
  const ids = async () => (await thread.method('rows')()).map(({ id }) => id);
  return { clock, thread, workers, add, ids };
}

it('has a thread only while calls come, and none once it is closed', async () => {
  const { clock, thread, workers, add, ids } = open();
  await Promise.all([add('a'), add('b')]);
  await Promise.all([...workers.map((worker) => once(worker, 'exit')), clock.advance(MINUTE_MS)]);
  expect(await ids()).toEqual(['a', 'b']);
  await thread.close();
  expect(workers.map(({ threadId }) => threadId)).toEqual([-1, -1]);
});

it('keeps a thread that is needed soon', async () => {
  const { clock, workers, add } = open(() => true);
  await add('a');
  await clock.advance(MINUTE_MS);
  for (const id of ['b', 'c']) await add(id);
  expect(workers).toHaveLength(1);
});

it('loses no call that comes while the thread is about to end', async () => {
  const { clock, add, ids } = open();
  await add('a');
  const added = new Promise((resolve) => clock.setTimer(8_000, () => resolve(add('b'))));
  await Promise.all([added, clock.advance(MINUTE_MS)]);
  expect(await ids()).toEqual(['a', 'b']);
});

it('rejects the calls of a thread that has crashed, and starts another', async () => {
  const { thread, add, ids } = open();
  await add('a');
  await expect(thread.method('missing' as 'rows')()).rejects.toMatchObject({
    code: Code.UNAVAILABLE,
    message: expect.stringContaining('tasks.db has failed') as string,
  });
  expect(await ids()).toEqual(['a']);
});
