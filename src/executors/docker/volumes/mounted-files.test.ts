import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { namesBelow } from './mounted-files.js';

it('lists three levels of a volume, and nothing outside it', async () => {
  const top = await mkdtemp(`${tmpdir()}/files-`);
  onTestFinished(() => rm(top, { recursive: true }));
  const root = `${top}/volume`;
  await mkdir(`${root}/18/docker/base`, { recursive: true });
  await writeFile(`${root}/18/docker/base/deep`, '');
  await symlink(top, `${root}/18/out`);
  expect((await namesBelow(root, '/')).map((names) => names.toSorted())).toEqual([['18'], ['docker', 'out'], ['base']]);
  expect(await namesBelow(root, '/18/docker/')).toEqual([['base'], ['deep']]);
  for (const directory of ['/../', '/18/out/', '/missing/']) expect(await namesBelow(root, directory)).toEqual([]);
});
