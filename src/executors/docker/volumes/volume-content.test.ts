import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { DatabaseSync } from 'node:sqlite';

import { expect, it, onTestFinished } from 'vitest';

import { VolumeContent } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { classifyFiles } from './volume-content.js';

const { OTHER, SQLITE, UPLOADS } = VolumeContent;

it.each([
  ['a database of any name', 'data', 'mkdir -p a/b uploads; touch uploads/x; cp ../real a/b/store', SQLITE],
  [
    'files that are only named like one',
    'data',
    'truncate -s 4096 a.db; mkfifo b.db; ln -s ../real c.db; ln -s .. d',
    OTHER,
  ],
  ["a package's sample", 'data', 'mkdir node_modules; cp ../real node_modules', OTHER],
  ["swarmd's own state", 'data', 'mkdir -p state/worker; cp ../real state/worker', OTHER],
  ['a folder of uploads', 'html', 'mkdir -p wp-content/uploads/2026/01; touch $_/a.jpg', UPLOADS],
  ['a volume of uploads', 'shop_uploads', 'touch a.jpg', UPLOADS],
  ['no uploads yet', 'shop_uploads', 'touch .gitkeep', OTHER],
])('classifies %s', async (_what, name, script, content) => {
  const cwd = mkdtempSync(`${tmpdir()}/content-`);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  using database = new DatabaseSync(`${cwd}/real`);
  database.exec('PRAGMA journal_mode = WAL; CREATE TABLE notes (text)');
  execFileSync('bash', ['--norc', '-ec', `mkdir volume; cd volume; ${script}`], { cwd });
  expect(await classifyFiles({ name, root: `${cwd}/volume` }, `${cwd}/volume/state`, NEVER)).toBe(content);
});
