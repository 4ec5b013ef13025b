import { expect, it } from 'vitest';

import { create, LogStream, TaskSchema, TaskState } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import type { Connection } from '../../connection.js';
import { VOLUME_SH } from '../model/scripts.gen.js';
import { lockWaits } from './lock-waits.js';

it('tells that a backup waits for a lock, until its program says otherwise', async () => {
  const [begins, ends] = VOLUME_SH.match(/(?<=echo ')[^']*\block\b[^']*/g) ?? [];
  const lines = [begins];
  const clock = new SimClock();
  async function* subscribeLogs() {
    yield { messages: lines.map((line) => ({ stream: LogStream.STDOUT, data: Buffer.from(`${line}\n`) })) };
  }
  const waitsOf = lockWaits({ logs: { subscribeLogs }, clock, signal: NEVER } as unknown as Connection);
  const tasks = [create(TaskSchema, { status: { state: TaskState.RUNNING } })];
  await clock.advance(10_000);
  expect(await waitsOf(tasks)).toEqual([expect.stringContaining('waits for a lock')]);
  lines.push(ends);
  await clock.advance(10_000);
  expect(await waitsOf(tasks)).toEqual([]);
});
