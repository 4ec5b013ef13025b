import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout } from 'node:timers/promises';

import { expect, it, onTestFinished, vi } from 'vitest';

import { NEVER } from '../../../base/index.js';
import { packed } from '../../../features/data/model/sent-files.js';
import { OpenFolder } from '../../../platform/project-folders/open-folder.js';
import { renewFiles } from '../../../platform/project-folders/renew-files.js';
import { fingerprintFiles, hasNewerFile } from './volume-files.js';

/** The times of files advance with the ticks of the kernel. */
const TICK_MS = 20;

it.each<[string, (file: string) => unknown, boolean]>([
  ['read', (file) => readFileSync(file), false],
  ['removed', (file) => rmSync(file), true],
  ['renamed', (file) => renameSync(file, `${file}2`), true],
  ['given another mode', (file) => chmodSync(file, 0o600), true],
  [
    'overwritten with its old size and time',
    (file) => {
      writeFileSync(file, 'new');
      utimesSync(file, 1, 1);
    },
    true,
  ],
])('tells whether a file was changed if it is %s', async (_, use, isChanged) => {
  const root = mkdtempSync(`${tmpdir()}/fingerprint-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(`${root}/base`);
  writeFileSync(`${root}/base/table`, 'old');
  utimesSync(`${root}/base/table`, 1, 1);
  const before = await fingerprintFiles(root, NEVER);
  await setTimeout(TICK_MS);
  use(`${root}/base/table`);
  expect((await fingerprintFiles(root, NEVER)) !== before).toBe(isChanged);
  expect(await fingerprintFiles(`${root}/gone`, NEVER)).toBeUndefined();
});

it.each<[string, (file: string) => unknown, boolean]>([
  ['written', (file) => writeFileSync(file, 'new'), true],
  ['joined by another', (file) => writeFileSync(`${file}2`, 'new'), true],
  ['given another mode', (file) => chmodSync(file, 0o600), false],
  [
    'locked for a moment',
    (file) => {
      writeFileSync(`${file}.lock`, '');
      rmSync(`${file}.lock`);
    },
    false,
  ],
])('tells whether a new version has left its mark if a file is %s', async (_, use, isNewer) => {
  const root = mkdtempSync(`${tmpdir()}/newer-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  writeFileSync(`${root}/table`, 'old');
  await setTimeout(TICK_MS);
  const sinceMs = Date.now();
  await setTimeout(TICK_MS);
  use(`${root}/table`);
  expect(await hasNewerFile(root, sinceMs, NEVER)).toBe(isNewer);
});

it('does not take the files that a deployment sends for the mark of a new version', async () => {
  const directory = mkdtempSync(`${tmpdir()}/sent-`);
  const flush = vi.spyOn(OpenFolder.prototype, 'flush').mockResolvedValue();
  onTestFinished(() => {
    flush.mockRestore();
    rmSync(directory, { recursive: true });
  });
  await using root = await OpenFolder.at(directory);
  const send = async (text: string): Promise<void> => {
    const facts = {
      kind: 'file',
      mode: 0o644,
      isTracked: true,
      size: text.length,
      read: () => Buffer.from(text),
    } as const;
    const files = ['conf/app.ini', 'edited'].map((path) => ({ ...facts, path }));
    const usual = { base: { uid: 0, gid: 0 }, isBound: false, isUnwritten: false, mounted: [], nowMs: 0 };
    const renewal = { ...usual, root, seed: () => undefined, isNewer: async () => true };
    await renewFiles(packed(files, 2 ** 20) as Uint8Array, renewal);
  };
  await send('first');
  writeFileSync(`${directory}/edited`, 'by the old version');
  await setTimeout(TICK_MS);
  const sinceMs = Date.now();
  await setTimeout(TICK_MS);
  await send('second');
  expect(await hasNewerFile(directory, sinceMs, NEVER)).toBe(false);
  writeFileSync(`${directory}/conf/app.ini`, 'converted');
  expect(await hasNewerFile(directory, sinceMs, NEVER)).toBe(true);
});
