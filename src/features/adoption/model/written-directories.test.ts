import { expect, it } from 'vitest';

import { writtenDirectories } from './written-directories.js';

it('names the directories with data, and leaves out mount points and scratch files', () => {
  const data = ['/tmp/nats', '/tmp/nats/js', '/tmp/nats/js/orders', '/tmp/nats/js/orders/1.blk', '/app/db.sqlite'];
  const others = ['/tmp/pid', '/run/app.sock', '/app/lib/__pycache__/a.pyc', '/srv', '/srv/uploads'];
  expect(writtenDirectories([...data, ...others], ['/srv/uploads'])).toEqual(['/app', '/tmp/nats/js']);
});
