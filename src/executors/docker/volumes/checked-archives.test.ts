import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { buffer } from 'node:stream/consumers';

import { pack, type Header } from 'tar-stream';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { NEVER } from '../../../base/index.js';
import { CheckedArchives } from './checked-archives.js';

type File = Partial<Header> & { readonly content?: string };

const LONG = 'x'.repeat(100_000);

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(`${tmpdir()}/archives-`);
});

afterEach(() => rmSync(directory, { recursive: true }));

async function* archiveOf(files: readonly File[], bytesMax = Infinity): AsyncGenerator<Uint8Array, void> {
  const packer = pack();
  packer.entry({ name: 'data/', type: 'directory', mtime: new Date(0) });
  for (const { content = '', ...header } of files) {
    packer.entry({ name: 'data/a', mtime: new Date(0), mode: 0o644, ...header }, content);
  }
  packer.finalize();
  const bytes = (await buffer(packer)).subarray(0, bytesMax);
  for (let at = 0; at < bytes.length; at += 30_000) yield bytes.subarray(at, at + 30_000);
}

function volumeAt(root?: string): CheckedArchives {
  return new CheckedArchives({ name: 'pg', root, listPath: `${directory}/list` });
}

async function digestOf(volume: CheckedArchives, archive: AsyncIterable<Uint8Array>): Promise<string> {
  const parts = volume.read(archive, NEVER);
  for (let next = await parts.next(); ; next = await parts.next()) if (next.done === true) return next.value;
}

async function copied(sent: readonly File[], found: readonly File[]): Promise<string> {
  const volume = volumeAt();
  try {
    await volume.write(archiveOf(sent), buffer);
    return await digestOf(volume, archiveOf(found));
  } finally {
    await volume.close();
  }
}

describe('the digest', () => {
  const of = (file: File) => digestOf(volumeAt(), archiveOf([{ content: LONG, ...file }]));

  it('notices every difference of a file, but not the name of its owner', async () => {
    const changes = [{}, { name: 'data/b' }, { mode: 0o4644 }, { uid: 1 }, { gid: 1 }, { mtime: new Date(1_000) }];
    const digests = await Promise.all([...changes, { content: 'y'.repeat(100_000) }].map(of));
    expect(new Set(digests).size).toBe(digests.length);
    expect(await of({ uname: 'postgres' })).toBe(digests[0]);
  });

  it('is that of release 0.9.0', async () => {
    expect(await of({ pax: { uid: '3000000', mtime: '-3600' } })).toBe(
      '8dde09d861c28fb895ad1a677db0d3c067787da7506756bcf937743335f56164',
    );
  });

  it('refuses an archive that breaks off', async () => {
    await expect(digestOf(volumeAt(), archiveOf([{ content: LONG }], 70_000))).rejects.toThrow('Unexpected end');
  });
});

describe('a source', () => {
  const FILES = [
    { name: 'data/a/', type: 'directory' },
    { name: 'data/a/long', content: LONG },
    { name: 'data/a.b', content: 'b' },
  ] as const;

  beforeEach(() => {
    mkdirSync(`${directory}/a`);
    writeFileSync(`${directory}/a/long`, LONG);
    writeFileSync(`${directory}/a.b`, 'b');
  });

  it('has the same digest whether or not its files are in reach', async () => {
    expect(await digestOf(volumeAt(directory), archiveOf(FILES))).toBe(await digestOf(volumeAt(), archiveOf(FILES)));
  });

  it.each([
    [[FILES[0], FILES[2]], Infinity, '"/a/long" is missing'],
    [FILES.slice(0, 2), Infinity, '"/a.b" is missing'],
    [[...FILES.slice(0, 2), { name: 'data/a.b' }], Infinity, '"/a.b" has the size 0 instead of 1'],
    [FILES, 70_000, '"/a/long" cannot be read to its end'],
  ])('names what the engine has not sent (%#)', async (files, bytesMax, text) => {
    await expect(digestOf(volumeAt(directory), archiveOf(files, bytesMax))).rejects.toThrow(
      `what the engine reads of volume pg differs from its files: ${text}`,
    );
  });
});

describe('a copy', () => {
  it.each<[File, File, string]>([
    [{}, { name: 'data/b' }, '"/a" is missing'],
    [{ name: 'data/b\n' }, {}, '"/a" should not be there'],
    [{}, { type: 'fifo' }, '"/a" has the type fifo instead of file'],
    [{ content: 'ab' }, { content: 'a' }, '"/a" has the size 1 instead of 2'],
    [{ content: LONG }, { content: `y${LONG.slice(1)}` }, '"/a" has different content'],
    [{ mode: 0o4755 }, { mode: 0o755 }, '"/a" has the mode 755 instead of 4755'],
    [{ pax: { uid: '3000000' } }, {}, '"/a" has the owner 0:0 instead of 3000000:0'],
    [{ mtime: new Date(5_000) }, {}, '"/a" has the modification time @0 instead of @5'],
    [{ type: 'link', linkname: 'b' }, { type: 'link', linkname: 'c' }, '"/a" points to "c" instead of "b"'],
    [{ pax: { 'SCHILY.xattr.security.capability': 'x' } }, {}, '"/a" has different extended attributes'],
  ])('fails with the first difference (%#)', async (sent, found, text) => {
    await expect(copied([sent], [found])).rejects.toThrow(`the copy of pg differs from its source: ${text}`);
  });

  it.each(['-3600', '2208988800', '10413792000'])('need not keep the time @%s', async (mtime) => {
    const sent = [{ pax: { mtime } }];
    expect(await copied(sent, [{}])).toBe(await digestOf(volumeAt(), archiveOf(sent)));
  });

  it('finds a difference in a list that is too long for the memory, and leaves no file', async () => {
    const files = Array.from({ length: 4_200 }, (_, at) => ({ name: `data/${10_000 + at}` }));
    await expect(copied(files, files.toSpliced(4_150, 1))).rejects.toThrow('"/14150" is missing');
    expect(readdirSync(directory)).toEqual([]);
  });

  it('fails if its source does so after the engine has answered', async () => {
    async function* failing(): AsyncGenerator<Uint8Array, void> {
      yield* archiveOf([{}]);
      throw new Error('a file is missing');
    }
    const unpack = (archive: AsyncIterable<Uint8Array>) => archive[Symbol.asyncIterator]().next();
    await expect(volumeAt().write(failing(), unpack)).rejects.toThrow('a file is missing');
  });
});
