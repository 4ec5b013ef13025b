import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { Code } from '../../base/index.js';
import { NodeDisk } from './disk.js';

test('a file error names the path once, and the reason in words', async () => {
  await expect(new NodeDisk().readFile('/no/such/place')).rejects.toMatchObject({
    code: Code.NOT_FOUND,
    message: 'could not read /no/such/place: no such file or directory',
  });
});

test('a directory is created with its parents, also by several callers at a time', async () => {
  const root = mkdtempSync(join(tmpdir(), 'disk-'));
  try {
    const disk = new NodeDisk();
    const path = `${root}/a/b/c`;
    await Promise.all([path, path, `${root}/a/b`].map((one) => disk.makeDirectory(one, 0o700)));
    await disk.makeDirectory(path, 0o700);
    expect(statSync(path).mode & 0o777).toBe(0o700);
  } finally {
    rmSync(root, { recursive: true });
  }
});

test('a directory that the kernel does not allow is refused at once', async () => {
  await expect(new NodeDisk().makeDirectory('/proc/missing/deeper', 0o700)).rejects.toMatchObject({
    code: Code.NOT_FOUND,
    message: 'could not make directory /proc/missing/deeper: no such file or directory',
  });
});

test('a file is closed only after the writes in progress, and refuses later ones', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'swarmkit-disk-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const disk = new NodeDisk();
  const file = await disk.open(`${directory}/file`, { create: true, mode: 0o600, writeThrough: true });
  let isWritten = false;
  const writing = file.write(0, [new Uint8Array(2 ** 23), new Uint8Array([1])]).then(() => (isWritten = true));
  await file.close();
  expect(isWritten).toBe(true);
  await writing;
  await expect(file.write(0, [new Uint8Array(1)])).rejects.toThrow(`could not write ${directory}/file`);
  expect(await disk.readFile(`${directory}/file`)).toHaveLength(2 ** 23 + 1);
});

test.each([true, false])('zeros follow the chunks, and take later writes (write-through: %s)', async (writeThrough) => {
  const directory = mkdtempSync(join(tmpdir(), 'swarmkit-disk-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const disk = new NodeDisk();
  const file = await disk.open(`${directory}/file`, { create: true, mode: 0o600, writeThrough });
  await file.write(0, [new Uint8Array(30_000).fill(9)]);
  await file.write(1, [Uint8Array.of(1), Uint8Array.of(2)], 40_000);
  await file.write(3, [Uint8Array.of(3)]);
  await file.close();
  const content = await disk.readFile(`${directory}/file`);
  expect([content.length, content.filter((byte) => byte !== 0).join()]).toEqual([40_003, '9,1,2,3']);
});
