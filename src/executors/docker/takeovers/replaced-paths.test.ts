import { expect, it } from 'vitest';

import { comparedPaths, replacedPathsOf } from './replaced-paths.js';

const CONTAINER = { directory: '/srv/shop', targets: ['/data', '/data/cache'] };
const MOUNTED = ['/data', '/data/cache', '/data/cache/inner', '/data/media'];

it.each([
  ['a disk that came with a folder, but not a mount of its own', '/srv/shop/data', MOUNTED, ['', '/media']],
  ['only the root of a path outside the project', '/run', MOUNTED, ['']],
  ['only the root if a link has put a mount of its own elsewhere', '/srv/shop/data', ['/data', '/data/real'], ['']],
  ['nothing if a link leads to the target', '/srv/shop/data', ['/real'], []],
])('compares %s', (_, source, mountPoints, expected) => {
  expect(comparedPaths({ source, target: '/data' }, CONTAINER, mountPoints)).toEqual(expected);
});

it("finds nothing if the engine's process id means another process here", async () => {
  const container = { ...CONTAINER, id: 'another-container', pid: process.pid };
  expect(await replacedPathsOf(container, [{ source: '/missing', target: '/proc' }])).toEqual([]);
});
