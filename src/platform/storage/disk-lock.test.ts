import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, expect, it } from 'vitest';

import { isFileLocked, lockDirectory } from './disk-lock.js';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'swarmkit-lock-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

it('a file is locked for as long as somebody holds its lock', async () => {
  const lock = lockDirectory(directory);
  expect(isFileLocked(`${directory}/lock`)).toBe(true);
  await lock.release();
  expect(isFileLocked(`${directory}/lock`)).toBe(false);
});

it('a file that is no database is reported as unlocked, and stays unchanged', () => {
  const bytes = Buffer.alloc(5_000, 'log');
  writeFileSync(`${directory}/log`, bytes);
  expect(isFileLocked(`${directory}/log`)).toBe(false);
  expect(readFileSync(`${directory}/log`)).toEqual(bytes);
});
