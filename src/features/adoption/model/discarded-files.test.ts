import fc from 'fast-check';
import { expect, it } from 'vitest';

import { isDiscarded, pathsToDiscard, type SizedFile } from './discarded-files.js';
import { LARGE_BYTES } from './own-files.js';

const MIB = 2 ** 20;
const DATABASE = { path: '/srv/db/wiki.sqlite', bytes: 8_192 };

function keptOf(files: readonly SizedFile[]): readonly SizedFile[] {
  const discarded = new Set(pathsToDiscard(files));
  return files.filter(({ path }) => !isDiscarded(path, discarded));
}

it('keeps a small database beside a large file, in another directory or in its own', () => {
  for (const path of ['/srv/cache/blob', '/srv/db/blob', '/blob'])
    expect(pathsToDiscard([DATABASE, { path, bytes: 1_100 * MIB }])).toEqual([path]);
});

it('keeps a database beside a cache of many smaller files', () => {
  const cache = Array.from({ length: 1_100 }, (_, at) => ({ path: `/srv/thumbs/${at % 100}/${at}`, bytes: MIB }));
  const database = { ...DATABASE, bytes: 50 * MIB };
  expect(keptOf([...cache, database])).toContain(database);
});

it('drops temporary files before larger ones that last, and names no directory that has both', () => {
  const files = [
    { path: '/var/lib/app/rows', bytes: 1_100 * MIB },
    { path: '/var/lib/app/settings', bytes: 1 },
    { path: '/var/cache/one', bytes: 500 * MIB },
  ];
  expect(pathsToDiscard(files)).toEqual(['/var/cache', '/var/lib/app/rows']);
  expect(pathsToDiscard(files.with(0, { path: '/var/lib/app/rows', bytes: 900 * MIB }))).toEqual(['/var/cache/one']);
});

it('keeps at most the limit, and everything that is below it', () => {
  const directory = fc.array(fc.constantFrom('/srv', '/var', '/cache', '/.cache'), { maxLength: 3 });
  const sized = fc.array(fc.tuple(directory, fc.nat(700)), { maxLength: 12 });
  fc.assert(
    fc.property(sized, (all) => {
      const files = all.map(([steps, size], at) => ({ path: `${steps.join('')}/${at}`, bytes: size * MIB }));
      const total = (some: readonly SizedFile[]) => some.reduce((sum, { bytes }) => sum + bytes, 0);
      expect(total(keptOf(files))).toBeLessThanOrEqual(LARGE_BYTES);
      expect(keptOf(files).length === files.length).toBe(total(files) <= LARGE_BYTES);
    }),
  );
});
