import { expect, it } from 'vitest';

import { mountPointsIn, mountsBelow, pathsBelow } from './mount-points.js';

it('finds the mounts below a directory, but not the directory itself or its neighbours', () => {
  const points = ['/srv/data', '/srv/data2', '/srv/data/my\\040disk', '/srv/data/a/b', '/srv/data/a/b'];
  const mountinfo = points.map((path) => `36 35 98:0 / ${path} rw shared:1 - ext4 /dev/sdb rw\n`).join('');
  expect(pathsBelow('/srv/data', mountPointsIn(mountinfo))).toEqual(['/a/b', '/my disk']);
});

it('finds no mounts where it cannot look', async () => {
  expect(await mountsBelow('/proc/0/root/srv')).toEqual([]);
});
