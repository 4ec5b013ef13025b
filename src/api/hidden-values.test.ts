import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { expect, test } from 'vitest';

import { masked, textMask } from './hidden-values.js';
import { ContainerSpecSchema, Mount_Type, TaskSpecSchema, type TaskSpec } from './messages.js';

function specOf(value: MessageInitShape<typeof ContainerSpecSchema>): TaskSpec {
  return create(TaskSpecSchema, { runtime: { case: 'container', value } });
}

test.each([
  ['serve|--db-password|a b|--api-key=a b|--port=80', 'serve|--db-password|(hidden)|--api-key=(hidden)|--port=80'],
  ['mongod|--auth|--password|x', 'mongod|--auth|--password|(hidden)'],
  ['sh|-c|run --auth --password "a b" --port 80', 'sh|-c|run --auth --password (hidden) --port 80'],
  ["sh|-c|env PGPASSWORD='a b' psql", 'sh|-c|env PGPASSWORD=(hidden) psql'],
  ['mysqladmin|ping|-px', 'mysqladmin|ping|-p(hidden)'],
  ['redis-cli|-a|x|ping', 'redis-cli|-a|(hidden)|ping'],
  ['curl -u ann:x -H "Authorization: Bearer x" db', 'curl -u (hidden) -H "Authorization: (hidden)" db'],
  ['get|pg://ann:a/b@c@db/shop|http://db/?token=x', 'get|pg://(hidden)@db/shop|http://db/?token=(hidden)'],
  ['run|{"password": "a b" }', 'run|{"password": (hidden) }'],
  ['sh|-c|redis-server --requirepass \\\n  x', 'sh|-c|redis-server --requirepass \\\n  (hidden)'],
  ['run|password: "a b"\ntoken: x\npwd = x', 'run|password: (hidden)\ntoken: (hidden)\npwd = (hidden)'],
  ['curl|-fsu|ann:x|curl -su ann:x', 'curl|-fsu|(hidden)|curl -su (hidden)'],
  ['app --auth -password x', 'app --auth -password (hidden)'],
  ['app|root:x@tcp(db:3306)/shop|--api-keys=x', 'app|root:(hidden)@tcp(db:3306)/shop|--api-keys=(hidden)'],
  ['app|--db-pw=x', 'app|--db-pw=(hidden)'],
  ['join|SWMTKN-1-abc-def', 'join|(hidden)'],
  ['check|from-the-environment', 'check|(hidden)'],
  ['httpd|-p|80|http://db:80/@ann|production', 'httpd|-p|80|http://db:80/@ann|production'],
])('the command %s is shown as %s', (given, shown) => {
  const words = given.split('|');
  const env = ['DB_PASSWORD=from-the-environment', 'MODE=production'];
  const parts = { command: words.slice(0, 2), args: words.slice(2), healthcheck: { test: words } };
  const { command, args, healthcheck } = masked(create(ContainerSpecSchema, { ...parts, env }));
  expect([[...command, ...args].join('|'), healthcheck?.test.join('|')]).toEqual([shown, shown]);
});

test.each([
  ['cannot use hunter2 here', 'cannot use (hidden) here'],
  ['invalid N=1, and "1"', 'invalid N=(hidden), and "(hidden)"'],
  [String.raw`invalid "two\nlines"`, 'invalid "(hidden)"'],
  ['wrong: in-a-url, in-a-flag', 'wrong: (hidden), (hidden)'],
  ['mount failed, data: addr=nas,password=x', 'mount failed, data: addr=nas,password=(hidden)'],
  ['task: non-zero exit (1)', 'task: non-zero exit (1)'],
  ['No such image: postgres:99', 'No such image: postgres:99'],
  ['hunter2: its volume shop_hunter2-db is on n2', '(hidden): its volume shop_hunter2-db is on n2'],
  [
    'cannot mount "shop_hunter2-db". Remove shop_hunter2-db.',
    'cannot mount "shop_hunter2-db". Remove shop_hunter2-db.',
  ],
  ['volume shop_hunter2-db2, my.shop_hunter2-db', 'volume shop_(hidden)-db2, my.shop_(hidden)-db'],
])('the error %s is shown as %s', (given, shown) => {
  const env = ['A=hunter2', 'N=1', 'B=two\nlines', 'USER=postgres', 'URL=pg://ann:in-a-url@db', 'C=hidden', 'D='];
  const mounts = [{ type: Mount_Type.VOLUME, source: 'shop_hunter2-db' }];
  const spec = specOf({ image: 'postgres:99', env, mounts, args: ['run --token "in-a-flag"'] });
  expect(textMask(spec, spec)(given)).toBe(shown);
  expect(textMask(spec, spec)(shown)).toBe(shown);
});

test.each([
  ['put /srv/shop/uploads back on its node', 'put /srv/shop/uploads back on its node'],
  ['put /srv/shop/media back on its node', 'put /srv/shop/media back on its node'],
  ['GET /back-door, as other-user', 'GET (hidden), as (hidden)'],
])('shows the paths of mounts, although variables have parts of them: %s', (given, shown) => {
  const mounts = [
    { type: Mount_Type.BIND, source: '/srv/shop/uploads', target: '/files' },
    { type: Mount_Type.VOLUME, source: 'shop_media', target: '/media' },
  ];
  const env = ['UPLOADS=/uploads', 'MEDIA=/media', 'ADMIN=/back-door', 'USER=other-user'];
  const spec = specOf({ image: 'web', env, mounts });
  expect(textMask(spec, spec)(given)).toBe(shown);
});

test('shows the name of a volume that a backup job has in a variable', () => {
  const mounts = [{ type: Mount_Type.VOLUME, source: 'shop_spool' }];
  const spec = specOf({ image: 'restic', env: ['BACKUP_VOLUME=shop_spool', 'KEY=of-the-shop'], mounts });
  expect(textMask(spec, spec)('its volume shop_spool is down: of-the-shop')).toBe(
    'its volume shop_spool is down: (hidden)',
  );
});
