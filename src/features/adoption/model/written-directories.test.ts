import { expect, it } from 'vitest';

import { isDispensable, writtenDirectories, writtenPaths, type PathChange } from './written-directories.js';

const all = (kind: PathChange['kind'], ...paths: string[]): PathChange[] => paths.map((path) => ({ path, kind }));

function named(changes: readonly PathChange[]): string[] {
  const paths = writtenPaths(changes, ['/srv/uploads']).map(({ path }) => path);
  return writtenDirectories(paths.filter((path) => !isDispensable(path)));
}

it('names the directories with data, and leaves out mount points and scratch files', () => {
  const data = ['/tmp/nats', '/tmp/nats/js', '/tmp/nats/js/orders', '/tmp/nats/js/orders/1.blk', '/app/db.sqlite'];
  const others = ['/tmp/pid', '/run/app.sock', '/app/lib/__pycache__/a.pyc', '/srv', '/srv/uploads'];
  expect(named(all('added', ...data, ...others))).toEqual(['/app', '/tmp/nats/js']);
});

it('names the directory of a changed file of the image, but not that of a deleted one', () => {
  const modified = all('modified', '/srv', '/srv/ledger', '/srv/ledger/db.sqlite3', '/etc', '/etc/nginx');
  expect(named([...modified, ...all('deleted', '/etc/nginx/default.conf')])).toEqual(['/srv/ledger']);
});
