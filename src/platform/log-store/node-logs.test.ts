import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { create, LogSearchSchema } from '../../api/index.js';
import { Code, HOUR_MS, MINUTE_MS, NEVER, SECOND_MS, sleep } from '../../base/index.js';
import { NodeSearch } from '../../features/logs/agent/node-search.js';
import { BlockWriter } from '../../features/logs/model/block.js';
import { SimClock } from '../../sim/clock.js';
import { logFile } from './log-file.js';
import { callOn, type LogCalls } from './log-thread.js';
import { nodeLogs } from './node-logs.js';

const TASK = { id: 'task', name: 'web', stack: 'shop', service: 'web', slot: 1 };

/** A second connection to the file stands in for the thread. */
function open() {
  const directory = mkdtempSync(`${tmpdir()}/node-logs-`);
  const path = `${directory}/logs.db`;
  const clock = new SimClock();
  const disk = { delayMs: 0, fileBytes: 0, isBroken: false };
  const threads: string[] = [];
  const startThread = (): LogCalls => {
    threads.push('starts');
    const file = logFile(path, clock, () => true);
    const close = async (): Promise<void> => {
      threads.push('ends');
      await file.close();
    };
    return { call: (method, given) => callOn(file, method, given), close };
  };
  const tryDisk = async (): Promise<number> => {
    if (disk.isBroken) throw new Error('no space left on device');
    if (disk.delayMs > 0) await sleep(clock, disk.delayMs, NEVER);
    return disk.fileBytes;
  };
  const store = nodeLogs(path, { clock, startThread, tryDisk });
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })));
  const printed: string[] = [];
  const print = (bytes = 10): Promise<void> => {
    const text = `${printed.length}`.padEnd(bytes, '.');
    const block = new BlockWriter();
    block.add({ seconds: printed.push(text), nanos: 0, isError: false, data: Buffer.from(text) });
    return store.append(TASK, block, {});
  };
  const search = async (): Promise<readonly string[]> => {
    const asked = create(LogSearchSchema, { services: [TASK.service] });
    const pages = await Array.fromAsync(new NodeSearch(asked, store, [], clock, NEVER).pages());
    return pages.flatMap(({ lines }) => lines.map(({ data }) => Buffer.from(data).toString()));
  };
  return { path, clock, disk, threads, store, printed, print, search };
}

it('needs neither a file nor a thread for tasks that print nothing', async () => {
  const { path, threads, store } = open();
  expect(await store.extent(TASK.id)).toBeUndefined();
  await store.trim(0, undefined);
  await store.removeStack(TASK.stack);
  expect([existsSync(path), threads]).toEqual([false, []]);
});

it('stores quiet tasks without a thread, and has one only for a while after a search', async () => {
  const { clock, threads, store, printed, print, search } = open();
  const printFor = async (durationMs: number): Promise<void> => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += MINUTE_MS) {
      await store.trim(0, undefined);
      await print(30_000);
      await clock.advance(MINUTE_MS);
    }
  };
  await printFor(HOUR_MS);
  expect(threads).toEqual([]);
  expect(await search()).toEqual(printed);
  await printFor(20 * MINUTE_MS);
  expect(threads).toEqual(['starts']);
  await printFor(20 * MINUTE_MS);
  expect(threads).toEqual(['starts', 'ends']);
  expect(await search()).toEqual(printed);
});

it('hands a flood over to the thread, and stores each line once', async () => {
  const { threads, printed, print, search } = open();
  await Promise.all(Array.from({ length: 40 }, () => print(50_000)));
  expect(threads).toEqual(['starts']);
  expect(await search()).toEqual(printed);
});

it.each([
  ['the disk is slow', { delayMs: SECOND_MS }],
  ['the disk fails', { isBroken: true }],
  ['the file is large', { fileBytes: 2 ** 30 }],
])('leaves even a single line to the thread if %s', async (_, change) => {
  const { clock, disk, threads, printed, print, search } = open();
  await print();
  await clock.advance(MINUTE_MS);
  Object.assign(disk, change);
  await Promise.all([print(), print(), clock.advance(MINUTE_MS)]);
  expect(threads).toEqual(['starts']);
  expect(await search()).toEqual(printed);
});

it('stores what was given before it closes, and refuses what comes later', async () => {
  const { path, clock, store, print } = open();
  await Promise.all([print(), store.close()]);
  await expect(print()).rejects.toMatchObject({ code: Code.UNAVAILABLE });
  const file = logFile(path, clock);
  expect(await file.extent(TASK.id)).toMatchObject({ firstMs: SECOND_MS });
  await file.close();
});
