import { existsSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { BlockWriter } from '../../features/logs/model/block.js';
import { logFile } from './log-file.js';

const DAY_S = 86_400;
const DAY_MS = 1_000 * DAY_S;
const LIMITS = { keepMs: 100 * DAY_MS, bytesMax: 2 ** 30 };

function open() {
  const directory = mkdtempSync(`${tmpdir()}/log-trim-`);
  const path = `${directory}/logs.db`;
  const store = logFile(path, { nowMs: () => 0 }, () => true);
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })));
  const append = (id: string, times: readonly number[]) => {
    const block = new BlockWriter();
    for (const seconds of times) block.add({ seconds, nanos: 0, isError: false, data: Buffer.from('line') });
    return store.append({ id, name: id, stack: 'shop', service: 'web', slot: 1 }, block, {});
  };
  return { path, store, append, has: async (id: string) => (await store.extent(id)) !== undefined };
}

it('deletes a block only when its last line is too old', async () => {
  const { store, append, has } = open();
  await append('old', [DAY_S - 1]);
  await append('partly-old', [DAY_S - 1, DAY_S + 1]);
  await store.trim(101 * DAY_MS, LIMITS);
  expect(await has('old')).toBe(false);
  expect(await has('partly-old')).toBe(true);
});

it('goes by the limits and the time of the last run until a leader announces others', async () => {
  const { store, append, has } = open();
  await append('task', [1]);
  await store.trim(DAY_MS, LIMITS);
  await store.close();
  expect(await store.trimmedMs()).toBe(DAY_MS);
  await store.trim(99 * DAY_MS, undefined);
  expect(await has('task')).toBe(true);
});

it('keeps a damaged file for as long as its lines', async () => {
  const { path, store } = open();
  writeFileSync(`${path}.damaged`, 'lines');
  utimesSync(`${path}.damaged`, DAY_S, DAY_S);
  await store.trim(100 * DAY_MS, LIMITS);
  expect(existsSync(`${path}.damaged`)).toBe(true);
  await store.trim(102 * DAY_MS, LIMITS);
  expect(existsSync(`${path}.damaged`)).toBe(false);
});

it('does not take a failed statement for a damaged file', async () => {
  const { store, append, has } = open();
  await append('task', [1]);
  await expect(store.extent(undefined as never)).rejects.toThrow('bound');
  expect(await has('task')).toBe(true);
});
