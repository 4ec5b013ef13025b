import { randomBytes } from 'node:crypto';

import { expect, it, vi } from 'vitest';

import { packed, unpacked } from './sent-files.js';

const filesOf = (read: () => Uint8Array) =>
  Array.from({ length: 100 }, (_, at) => ({ path: `${at}`, kind: 'file' as const, mode: 0o644, size: 1_000, read }));

it('stops reading files that do not compress soon after the limit', () => {
  const read = vi.fn<() => Uint8Array>(() => randomBytes(1_000));
  expect(packed(filesOf(read), 40_000)).toBeUndefined();
  expect(read.mock.calls.length).toBeLessThanOrEqual(51);
});

it('takes more than the limit if it compresses', async () => {
  const archive = await unpacked(
    packed(
      filesOf(() => new Uint8Array(1_000)),
      40_000,
      { spared: ['ü'] },
    ) as Uint8Array,
  );
  expect([archive.files.length, archive.spared]).toEqual([100, ['ü']]);
});
