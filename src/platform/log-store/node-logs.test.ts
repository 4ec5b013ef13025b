import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished, vi } from 'vitest';

import { create, LogSearchSchema } from '../../api/index.js';
import { Code, HOUR_MS, MINUTE_MS, NEVER } from '../../base/index.js';
import { NodeSearch } from '../../features/logs/agent/node-search.js';
import { BlockWriter } from '../../features/logs/model/block.js';
import { DEFAULT_LIMITS, type Limits, type LogStore } from '../../features/logs/model/log-store.js';
import { SimClock } from '../../sim/clock.js';
import { logFile } from './log-file.js';
import { nodeLogs, Printing } from './node-logs.js';

const TASK = { id: 'task', name: 'web', stack: 'shop', service: 'web', slot: 1 };

function open() {
  const directory = mkdtempSync(`${tmpdir()}/node-logs-`);
  const path = `${directory}/logs.db`;
  const clock = new SimClock();
  const file = logFile(path, clock, () => true);
  const trims = vi.spyOn(file, 'trim');
  const store = nodeLogs(path, { clock, file });
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })));
  /** Trims every minute, as the agent does. Returns how many of these trims have reached the file. */
  const trimFor = async (durationMs: number, limits?: Limits): Promise<number> => {
    trims.mockClear();
    for (let passedMs = 0; passedMs < durationMs; passedMs += MINUTE_MS) {
      await store.trim(clock.nowMs(), limits);
      await clock.advance(MINUTE_MS);
    }
    return trims.mock.calls.length;
  };
  return { path, clock, store, trimFor };
}

function print(store: LogStore, text: string): Promise<void> {
  const writer = new BlockWriter();
  writer.add({ seconds: 1, nanos: 0, isError: false, data: Buffer.from(text) });
  return store.append(TASK, { firstMs: writer.firstMs, lastMs: writer.lastMs, data: writer.data }, {});
}

it('needs no file for tasks that print nothing', async () => {
  const { path, store, trimFor } = open();
  expect(await store.extent(TASK.id)).toBeUndefined();
  expect(await trimFor(MINUTE_MS)).toBe(0);
  await store.removeStack(TASK.stack);
  expect(existsSync(path)).toBe(false);
});

it('trims the file once an hour, or as often as its limits need', async () => {
  const { store, trimFor } = open();
  await print(store, 'one');
  expect(await trimFor(150 * MINUTE_MS)).toBe(3);
  expect(await trimFor(10 * MINUTE_MS, { ...DEFAULT_LIMITS, bytesMax: 2 ** 20 })).toBe(1);
  expect(await trimFor(10 * MINUTE_MS, { ...DEFAULT_LIMITS, keepMs: HOUR_MS })).toBe(10);
});

it('looks at a damaged file with each trim, until it is deleted', async () => {
  const { path, clock, store } = open();
  writeFileSync(path, 'no database'.repeat(100));
  const trim = () => store.trim(clock.nowMs(), undefined);
  expect([await trim(), await trim()]).toEqual([`${path}.damaged`, `${path}.damaged`]);
  rmSync(`${path}.damaged`);
  expect(await trim()).toBeUndefined();
});

it('takes printing for steady from its third minute on, until a minute has no lines', async () => {
  const clock = new SimClock();
  const printing = new Printing(clock);
  const seen: boolean[] = [];
  for (const prints of [true, true, true, true, false, false, true]) {
    if (prints) printing.note();
    seen.push(printing.isSteady);
    await clock.advance(MINUTE_MS);
  }
  expect(seen).toEqual([false, false, true, true, true, false, false]);
});

it('stores in its thread what was given before it closes, and refuses what comes later', async () => {
  const { path, clock } = open();
  const store = nodeLogs(path, { clock });
  await Promise.all([print(store, 'one'), store.close()]);
  await expect(print(store, 'two')).rejects.toMatchObject({ code: Code.UNAVAILABLE });

  const next = nodeLogs(path, { clock });
  const asked = create(LogSearchSchema, { services: [TASK.service] });
  const pages = await Array.fromAsync(new NodeSearch(asked, next, [], clock, NEVER).pages());
  await next.close();
  expect(pages.flatMap(({ lines }) => lines.map(({ data }) => Buffer.from(data).toString()))).toEqual(['one']);
});
