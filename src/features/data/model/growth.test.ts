import { expect, it } from 'vitest';

import { collectsFiles, measured, unmeasured } from './growth.js';

it.each([
  ['files from its start', [9_000, 9_000, 9_000, 9_000], false],
  ['temporary files', [0, 50, 0, 50, 0, 50, undefined, 50], false],
  ['a small journal that grows', [10, 20, undefined, 30, 30, 40], true],
  ['large files', [40e6], true],
])('tells whether a container collects files: %s', (_what, sizes, expected) => {
  let growth = unmeasured(0);
  for (const bytes of sizes) growth = measured(growth, bytes, growth.dueMs);
  expect(collectsFiles(growth)).toBe(expected);
});

it('measures a container eight times on its first day', () => {
  let count = 0;
  for (let growth = unmeasured(0); growth.dueMs < 86_400_000; growth = measured(growth, 0, growth.dueMs)) count++;
  expect(count).toBe(8);
});
