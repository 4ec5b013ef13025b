import { expect, it } from 'vitest';

import { LogStream } from '../../api/index.js';
import { NEVER } from '../../base/index.js';
import { SimClock } from '../../sim/index.js';
import type { LogSelection } from '../exec/index.js';
import { MemoryLog } from './memory-log.js';

const ALL: LogSelection = { stdout: true, stderr: true, follow: false, tail: undefined, sinceMs: 0 };

async function linesOf(log: MemoryLog, selection: Partial<LogSelection> = {}): Promise<string[]> {
  const messages = await Array.fromAsync(log.read({ ...ALL, ...selection }, NEVER));
  return messages.map(({ data }) => new TextDecoder().decode(data));
}

it('selects lines by stream and by their number from the end', async () => {
  const log = new MemoryLog(new SimClock());
  log.add('one\ntwo\n', LogStream.STDOUT);
  log.add('three', LogStream.STDERR);
  expect(await linesOf(log)).toEqual(['one\n', 'two\n', 'three\n']);
  expect(await linesOf(log, { stdout: false })).toEqual(['three\n']);
  expect(await linesOf(log, { tail: 2 })).toEqual(['two\n', 'three\n']);
  expect(await linesOf(log, { tail: 0 })).toEqual([]);
});

it('is followed until it ends', async () => {
  const log = new MemoryLog(new SimClock());
  const following = linesOf(log, { follow: true });
  await new Promise(setImmediate);
  log.add('late', LogStream.STDOUT);
  log.end();
  expect(await following).toEqual(['late\n']);
});

it('keeps only the newest megabyte, in lines of at most 16 KiB', async () => {
  const log = new MemoryLog(new SimClock());
  log.add(`${'x'.repeat(2 ** 22)}end`, LogStream.STDOUT);
  const lines = await linesOf(log);
  expect([lines.length, lines[0]?.length, lines.at(-1)]).toEqual([64, 16_384, 'end\n']);
});
