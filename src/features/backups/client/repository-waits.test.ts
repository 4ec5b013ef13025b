import { expect, it } from 'vitest';

import { create, LogStream, TaskSchema, TaskState } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import type { Connection } from '../../connection.js';
import { VOLUME_SH } from '../model/scripts.gen.js';
import { repositoryWaits } from './repository-waits.js';

it.each([
  ['waiting for a lock of the repository', '', 'the wait for the lock is over', 'waits for a lock'],
  ['waiting for the repository: ', 'no such host', 'the wait for the repository is over', 'trying: no such host'],
])('tells that a backup is %s, until its program says otherwise', async (begins, error, ends, note) => {
  expect([begins, ends].filter((line) => !VOLUME_SH.includes(line))).toEqual([]);
  const lines = [begins + error];
  const clock = new SimClock();
  async function* subscribeLogs() {
    yield { messages: lines.map((line) => ({ stream: LogStream.STDOUT, data: Buffer.from(`${line}\n`) })) };
  }
  const waitsOf = repositoryWaits({ logs: { subscribeLogs }, clock, signal: NEVER } as unknown as Connection);
  const tasks = [create(TaskSchema, { status: { state: TaskState.RUNNING } })];
  await clock.advance(10_000);
  expect(await waitsOf(tasks)).toEqual([expect.stringContaining(note)]);
  lines.push(ends);
  await clock.advance(10_000);
  expect(await waitsOf(tasks)).toEqual([]);
});
