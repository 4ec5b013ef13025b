import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

import { openSqliteFile } from './sqlite-file.js';

const FORMAT = { version: 1, schema: 'CREATE TABLE notes (text TEXT)' };

function newPath(): string {
  const directory = mkdtempSync(join(tmpdir(), 'sqlite-file-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return join(directory, 'notes.db');
}

it('sets a damaged file aside, and starts an empty one that only its owner can read', () => {
  const path = newPath();
  writeFileSync(path, 'no database');
  const aside: string[] = [];
  using database = openSqliteFile(path, FORMAT, (asidePath) => aside.push(readFileSync(asidePath, 'utf8')));
  expect(aside).toEqual(['no database']);
  expect(database.prepare('SELECT * FROM notes').all()).toEqual([]);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

it('refuses a newer format, and leaves its rows', () => {
  const path = newPath();
  const newer = { version: 2, schema: `${FORMAT.schema}; INSERT INTO notes VALUES ('kept')` };
  openSqliteFile(path, newer, expect.unreachable).close();
  expect(() => openSqliteFile(path, FORMAT, expect.unreachable)).toThrow('has format 2');
  using database = openSqliteFile(path, newer, expect.unreachable);
  expect(database.prepare('SELECT * FROM notes').all()).toEqual([{ text: 'kept' }]);
});
