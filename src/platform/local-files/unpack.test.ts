import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { buffer } from 'node:stream/consumers';

import { pack, type Header } from 'tar-stream';
import { beforeEach, describe, expect, it } from 'vitest';

import { packFiles } from './pack.js';
import { unpack } from './unpack.js';

type Given = Partial<Header> & { readonly name: string };

const TOP: Given = { name: 'top', type: 'directory' };
const link = (name: string, linkname: string): Given => ({ name, linkname, type: 'symlink' });
const ignore = async (): Promise<void> => undefined;

function archiveOf(headers: readonly Given[]): AsyncIterable<Uint8Array> {
  const archive = pack();
  for (const header of headers) archive.entry({ ...header }, header.type === undefined ? 'new' : '');
  archive.finalize();
  return archive as AsyncIterable<Uint8Array>;
}

describe('unpack', () => {
  let base = '';
  const into = (name: string, archive: AsyncIterable<Uint8Array>) =>
    unpack(archive, { root: `${base}/${name}`, hasTop: true }, ignore);
  const outside = () => readdirSync(`${base}/out`).map((name) => readFileSync(`${base}/out/${name}`, 'utf8'));

  beforeEach(() => {
    base = mkdtempSync(`${tmpdir()}/unpack-`);
    mkdirSync(`${base}/out`);
    writeFileSync(`${base}/out/kept`, 'old');
    return () => rmSync(base, { recursive: true });
  });

  it.each<[string, readonly Given[]]>([
    ['dots', [TOP, { name: 'top/../out/kept' }]],
    ['a file below a link', [TOP, link('top/a', '../out'), { name: 'top/a/kept' }]],
    ['a link as the top', [link('top', 'out'), { name: 'top/kept' }]],
    ['a folder over a link', [TOP, link('top/a', '../out'), { ...TOP, name: 'top/a' }, { name: 'top/a/kept' }]],
    ['a link over a folder', [TOP, { ...TOP, name: 'top/a' }, link('top/a', '../out'), { name: 'top/a/kept' }]],
    ['a hard link to the outside', [TOP, { name: 'top/a', type: 'link', linkname: 'top/../out/kept' }]],
  ])('refuses %s', async (_, headers) => {
    await expect(into('copy', archiveOf(headers))).rejects.toThrow(/not in a folder of the copy|exists and is no/);
    expect(outside()).toEqual(['old']);
  });

  it('replaces a link instead of writing through it, keeps hard links, and drops set-user-id', async () => {
    const hard: Given = { name: 'top/b', type: 'link', linkname: 'top/a' };
    await into('copy', archiveOf([TOP, link('top/a', '../out/kept'), { name: 'top/a', mode: 0o4755 }, hard]));
    expect(outside()).toEqual(['old']);
    expect(statSync(`${base}/copy/b`)).toMatchObject({ mode: 0o100755, nlink: 2 });
  });

  it('leaves the old file if the archive breaks off', async () => {
    async function* broken() {
      yield (await buffer(archiveOf([{ name: 'top' }]))).subarray(0, 513);
      while (outside().length < 2) await new Promise(setImmediate);
      throw new Error('node w1 is down');
    }
    await expect(into('out/kept', broken())).rejects.toThrow('node w1 is down');
    expect(outside()).toEqual(['old']);
  });

  it('reads what was packed, with long names', async () => {
    const name = 'ü'.repeat(120);
    writeFileSync(`${base}/out/${name}`, Buffer.alloc(1e6));
    await into('copy', packFiles(`${base}/out`, 'top', ignore));
    expect(statSync(`${base}/copy/${name}`).size).toBe(1e6);
  });
});
