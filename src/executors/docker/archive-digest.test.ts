import { buffer } from 'node:stream/consumers';

import { pack, type Header } from 'tar-stream';
import { expect, it } from 'vitest';

import { withDigest } from './archive-digest.js';

async function digestOf(header: Partial<Header>, content = 'x'.repeat(100_000), bytesMax = Infinity): Promise<string> {
  const packer = pack();
  packer.entry({ name: 'data/a', mtime: new Date(0), mode: 0o644, ...header }, content);
  packer.finalize();
  const bytes = (await buffer(packer)).subarray(0, bytesMax);
  const pieces = async function* () {
    for (let at = 0; at < bytes.length; at += 30_000) yield bytes.subarray(at, at + 30_000);
  };
  const archive = withDigest(pieces());
  for (let next = await archive.next(); ; next = await archive.next()) if (next.done === true) return next.value;
}

it('notices every difference of a file, but not the name of its owner', async () => {
  const changes = [{}, { name: 'data/b' }, { mode: 0o4644 }, { uid: 1 }, { gid: 1 }, { mtime: new Date(1_000) }];
  const digests = await Promise.all([...changes.map((change) => digestOf(change)), digestOf({}, 'y'.repeat(100_000))]);
  expect(new Set(digests).size).toBe(digests.length);
  expect(await digestOf({ uname: 'postgres' })).toBe(digests[0]);
});

it('refuses an archive that breaks off', async () => {
  await expect(digestOf({}, undefined, 70_000)).rejects.toThrow('Unexpected end');
});
