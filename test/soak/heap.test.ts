import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { growth, retainedObjects, BUFFERS_KIB } from './heap.js';

const LEAKING = `
  class Kept {}
  class Dropped {}
  globalThis.kept = [];
  v8.writeHeapSnapshot('before');
  for (let id = 0; id < 1000; id++) kept.push(new Kept(), { taskId: 'a' }, function listener() {}) && new Dropped();
  kept.push(Buffer.alloc(2 ** 21));
  v8.writeHeapSnapshot('after');`;

it('names what a program retains, and not its garbage', () => {
  const cwd = mkdtempSync(`${tmpdir()}/heap-`);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  execFileSync(process.execPath, ['--eval', LEAKING], { cwd });
  const grown = growth(retainedObjects(`${cwd}/before`), retainedObjects(`${cwd}/after`), () => 900);
  expect(grown.map((line) => line.split(':')[0])).toEqual(
    expect.arrayContaining([BUFFERS_KIB, 'Kept', '{taskId}', 'listener()']),
  );
  expect(grown).toHaveLength(4);
});
