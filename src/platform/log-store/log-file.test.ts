import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { create, LogSearchSchema, type LogSearch } from '../../api/index.js';
import { NEVER } from '../../base/index.js';
import { NodeSearch } from '../../features/logs/agent/node-search.js';
import { BlockWriter } from '../../features/logs/model/block.js';
import { SimClock } from '../../sim/clock.js';
import { logFile } from './log-file.js';

function open() {
  const directory = mkdtempSync(`${tmpdir()}/log-file-`);
  const path = `${directory}/logs.db`;
  const store = logFile(path, { nowMs: () => 9_000 }, () => true);
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })));
  /** The lines are by their second. */
  const append = (service: string, lines: Record<number, string | Buffer>, id = service) => {
    const block = new BlockWriter();
    for (const [at, text] of Object.entries(lines))
      block.add({ seconds: Number(at), nanos: 0, isError: false, data: Buffer.from(text) });
    return store.append({ id, name: service, stack: `of-${service}`, service, slot: 1 }, block, {});
  };
  const search = async (service: string, more: Partial<Pick<LogSearch, 'tail' | 'text'>> = {}) => {
    const asked = create(LogSearchSchema, { services: [service], ...more });
    const pages = await Array.fromAsync(new NodeSearch(asked, store, [], new SimClock(), NEVER).pages());
    const lines = pages.flatMap((page) => page.lines.map(({ data }) => Buffer.from(data).toString()));
    return { lines, gaps: pages.flatMap(({ gaps }) => gaps).join() };
  };
  return { path, store, append, search };
}

it('lets a flood evict only its own oldest lines, by the limit of the last run', async () => {
  const { path, store, append, search } = open();
  await store.trim(0, { keepMs: 1e9, bytesMax: 2 ** 20 });
  await store.close();
  await append('quiet', { 1: 'first' });
  for (let at = 2; at < 120; at += 2) await append('flood', { [at]: randomBytes(50_000), [at + 1]: `number ${at}` });
  expect(await search('quiet')).toEqual({ lines: ['first'], gaps: '' });
  const { lines, gaps } = await search('flood', { text: 'number ' });
  expect(lines.length).toBeGreaterThan(15);
  expect(lines.toReversed()).toEqual(lines.map((_, back) => `number ${118 - 2 * back}`));
  expect(gaps).toMatch(/lines of flood.1 may be missing before 1970-01-01T00:01:.* size limit/);
  await store.close();
  expect(statSync(path).size).toBeLessThanOrEqual(2 ** 20);
});

it('reads overlapping blocks, and many blocks of the same time, in order', async () => {
  const { append, search } = open();
  const numbers = Array.from({ length: 300 }, (_, at) => String(at));
  await append('web', { 1: 'a', 3: 'z' }, 'old');
  for (const text of numbers) await append('web', { 2: text });
  await append('web', { 4: 'x'.repeat(70_000) });
  const all = ['a', ...numbers, 'z', 'x'.repeat(65_536)];
  expect((await search('web')).lines).toEqual(all);
  expect((await search('web', { tail: 200 })).lines).toEqual(all.slice(1));
});

it('leaves nothing of a removed stack in the file', async () => {
  const { path, store, append, search } = open();
  const secret = randomBytes(200);
  await append('web', { 1: secret });
  await append('other', { 1: 'kept' });
  await store.removeStack('of-web');
  expect([path, `${path}-wal`].some((file) => readFileSync(file).includes(secret))).toBe(false);
  expect((await search('other')).lines).toEqual(['kept']);
});

it('skips a damaged block, and sets the file aside if its tables are damaged', async () => {
  const { path, store, append, search } = open();
  const marker = randomBytes(200);
  await append('web', { 1: marker });
  await append('web', { 2: 'intact' });
  const damage = async (change: (file: Buffer) => Buffer) =>
    store.close().then(() => writeFileSync(path, change(readFileSync(path))));
  await damage((file) => file.fill(0, file.indexOf(marker), file.indexOf(marker) + 20));
  expect(await search('web')).toEqual({ lines: ['intact'], gaps: expect.stringMatching(/between .* damaged/) });
  await damage((file) => file.fill(7, 8192));
  await append('web', { 10: 'new' });
  expect(await search('web')).toEqual({ lines: ['new'], gaps: expect.stringMatching(/before .* damaged/) });
  expect(existsSync(`${path}.damaged`)).toBe(true);
});
