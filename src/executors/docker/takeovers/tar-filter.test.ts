import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';

import fc from 'fast-check';
import { pack, type Header } from 'tar-stream';
import { expect, it } from 'vitest';

import { filterTar, type TarEntry } from './tar-filter.js';

const END = Buffer.alloc(1024);

/** The bytes of one entry. Each `§` becomes two bytes that are not UTF-8. */
async function entry(header: Partial<Header> & { name: string }, content = ''): Promise<Buffer> {
  const archive = pack();
  archive.entry(header, content);
  archive.finalize();
  const bytes = (await buffer(archive as AsyncIterable<Buffer>)).subarray(0, -END.length);
  return Buffer.from(bytes.toString('latin1').replaceAll('\xc2\xa7', '\xfe\xff'), 'latin1');
}

const ENTRIES = await Promise.all([
  entry({ name: 'srv/', type: 'directory' }),
  entry({ name: 'srv/§', pax: { 'SCHILY.xattr.security.capability': '§' } }, 'a'),
  entry({ name: `./srv/${'long'.repeat(40)}` }, 'b'.repeat(512)),
  entry({ name: 'srv/empty' }),
  entry({ name: 'srv/large' }, 'c'.repeat(40_000)),
  entry({ name: 'srv/link', type: 'link', linkname: 'srv/large' }),
]);
const ARCHIVE = Buffer.concat([...ENTRIES, END]);

function filtered(bytes: Buffer, chunkBytes: number, isKept: (entry: TarEntry) => boolean): Promise<Buffer> {
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, at) =>
    bytes.subarray(at * chunkBytes, (at + 1) * chunkBytes),
  );
  return buffer(filterTar(Readable.from(chunks), async (one) => isKept(one)));
}

it('passes on the chosen entries byte for byte, however the archive arrives', async () => {
  const choices = fc.array(fc.boolean(), { minLength: ENTRIES.length, maxLength: ENTRIES.length });
  await fc.assert(
    fc.asyncProperty(choices, fc.constantFrom(100, 512, 700, 20_000, 65_536), async (kept, chunkBytes) => {
      const answers = kept.values();
      const result = await filtered(ARCHIVE, chunkBytes, () => answers.next().value === true);
      expect(result.equals(Buffer.concat([...ENTRIES.filter((_, at) => kept[at]), END]))).toBe(true);
    }),
    { numRuns: 30 },
  );
});

it('tells the path, size and link of each entry', async () => {
  const seen: TarEntry[] = [];
  await filtered(ARCHIVE, 700, (one) => seen.push(one) === 0);
  expect(seen.slice(2)).toEqual([
    { path: `/srv/${'long'.repeat(40)}`, size: 512 },
    { path: '/srv/empty', size: 0 },
    { path: '/srv/large', size: 40_000 },
    { path: '/srv/link', size: 0, linkedPath: '/srv/large' },
  ]);
});

it.each([
  ['is empty', Buffer.alloc(0)],
  ['ends within a header', ARCHIVE.subarray(0, 700)],
  ['ends within a file', ARCHIVE.subarray(0, 30_000)],
  ['ends between two entries', ARCHIVE.subarray(0, -END.length)],
  ['ends after an extended header', ARCHIVE.subarray(0, 3 * 512)],
  ['has a damaged header', Buffer.from(ARCHIVE).fill(1, 0, 8)],
])('refuses an archive that %s', async (_name, bytes) => {
  for (const chunkBytes of [700, 65_536]) {
    await expect(filtered(bytes, chunkBytes, () => true)).rejects.toThrow('damaged or incomplete');
  }
});
