import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { NEVER } from '../../../base/index.js';
import { measureFiles, walkFiles } from './volume-files.js';

function volumeWith(script: string): string {
  const root = mkdtempSync(`${tmpdir()}/volume-`);
  onTestFinished(() => void execFileSync('rm', ['-rf', root]));
  execFileSync('bash', ['--norc', '-ec', script], { cwd: root });
  return root;
}

it('counts a file with two names once, a sparse one in full, and nothing behind a link', async () => {
  const root = volumeWith('head -c 5000 /dev/urandom >a; ln a b; truncate -s 1G sparse; ln -s /usr link');
  const { sizes } = await measureFiles(root, NEVER);
  expect(sizes).toMatchObject({ sizeBytes: 2 ** 30 + 5_000, copyBytes: 2 ** 30 + 8_192, inodes: 3 });
  expect(sizes?.usedBytes).toBeLessThan(2 ** 20);
});

it('names a path that is too long to be read', async () => {
  const root = volumeWith('n=$(printf "d%.0s" {1..250}); for _ in {1..17}; do mkdir $n; cd $n; done');
  expect(await measureFiles(root, NEVER)).toEqual({
    unreadable: expect.stringMatching(/^cannot read "\/d+…d+": name too long$/),
  });
});

it.each([1, 3, 7, 1_000])('lists in the order of bytes while it sorts %d names at once', async (namesMax) => {
  const root = volumeWith(`mkdir a; touch a/z a.b B $'\\xe4' é {10..59}`);
  const paths: string[] = [];
  for await (const { path } of walkFiles(root, { isInUse: false, namesMax }, NEVER)) paths.push(path);
  const numbers = Array.from({ length: 50 }, (_, at) => `/${10 + at}`);
  expect(paths).toEqual([...numbers, '/B', '/a', '/a/z', '/a.b', '/é', '/\uFFFD']);
});

it('minds a directory that vanishes only while nothing may use the volume', async () => {
  const gone = `${volumeWith('true')}/gone`;
  expect(await walkFiles(gone, { isInUse: true }, NEVER).next()).toMatchObject({ done: true });
  await expect(walkFiles(gone, { isInUse: false }, NEVER).next()).rejects.toThrow('cannot read "/": no such file');
});
