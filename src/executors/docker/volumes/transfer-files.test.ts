import * as fs from 'node:fs';
import { rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';

import { beforeEach, expect, it, vi } from 'vitest';

import { NEVER } from '../../../base/index.js';
import { clearFiles, copyFiles, hasFiles, transferFiles } from './transfer-files.js';

// Another test file of this process may have loaded the module without the mock.
vi.hoisted(() => vi.resetModules());
vi.mock(import('node:fs/promises'), async (original) => {
  const real = await original();
  return { ...real, rename: vi.fn(real.rename) };
});

let from: string;
let to: string;

beforeEach(() => {
  const root = fs.mkdtempSync(`${tmpdir()}/transfer-`);
  from = `${root}/from`;
  to = `${root}/to`;
  fs.mkdirSync(from, { mode: 0o700 });
  fs.mkdirSync(to, { mode: 0o755 });
  fs.writeFileSync(`${from}/.rows`, 'current');
  return () => fs.rmSync(root, { recursive: true });
});

const rowsIn = (directory: string): string => fs.readFileSync(`${directory}/.rows`, 'utf8');
const failRename = (code: string) => vi.mocked(rename).mockRejectedValueOnce(Object.assign(new Error(code), { code }));

it("moves hidden files and the directory's mode, and tells of them also in a repetition", async () => {
  expect(await transferFiles(from, to, NEVER)).toBe(true);
  expect(await transferFiles(from, to, NEVER)).toBe(true);
  expect([rowsIn(to), fs.statSync(to).mode & 0o777, await hasFiles(from)]).toEqual(['current', 0o700, false]);
});

it("keeps the directory's time, although its entries leave", async () => {
  fs.utimesSync(from, 5, 5);
  await transferFiles(from, to, NEVER);
  expect(fs.statSync(to).mtimeMs).toBe(5_000);
});

it('copies to another disk, without writing through a link there', async () => {
  fs.writeFileSync(`${to}/other`, 'mine');
  fs.symlinkSync('other', `${to}/.rows`);
  failRename('EXDEV');
  await transferFiles(from, to, NEVER);
  expect([rowsIn(to), fs.readFileSync(`${to}/other`, 'utf8')]).toEqual(['current', 'mine']);
});

it('fails if a file cannot be moved, since its caller would clear the source', async () => {
  failRename('EIO');
  await expect(transferFiles(from, to, NEVER)).rejects.toThrow('EIO');
});

it('moves nothing once it is cancelled', async () => {
  await expect(transferFiles(from, to, AbortSignal.abort())).rejects.toThrow('abort');
  expect(rowsIn(from)).toBe('current');
});

it('makes a copy whose changes do not reach a source that stays', async () => {
  await copyFiles(from, to, { mayLink: false }, NEVER);
  fs.appendFileSync(`${to}/.rows`, ' and more');
  expect([rowsIn(from), rowsIn(to)]).toEqual(['current', 'current and more']);
});

it('clears a directory, but not what its links lead to', async () => {
  fs.symlinkSync(from, `${to}/link`);
  await clearFiles(to);
  expect([fs.readdirSync(to), rowsIn(from)]).toEqual([[], 'current']);
});
