import { expect, it } from 'vitest';

import { isData, likeliestDataFirst } from './data-files.js';

const MINUTE_MS = 60_000;
const STARTS = { createdMs: 100 * MINUTE_MS, startedMs: 200 * MINUTE_MS };

it.each([
  ['an upload', '/app/uploads/a.png', 210, true],
  ['an upload from before the last start', '/app/uploads/a.png', 150, true],
  ['a certificate that was renewed', '/etc/letsencrypt/archive/cert2.pem', 150, true],
  ['a database that the start has created', '/srv/ledger/db.sqlite3', 200, true],
  ['the journal of a database', '/app/app.db-wal', 200, true],
  ['a database among temporary files', '/app/tmp/app.db', 200, true],
  ['the database of a cache', '/app/tmp/cache/index.db', 210, false],
  ['a file of the first start', '/etc/nginx/conf.d/default.conf', 100.5, false],
  ['a file of the last start', '/app/settings.json', 200.5, false],
  ['a copy with an earlier time', '/var/www/index.php', 1, false],
  ['an index that the start builds', '/etc/aliases.db', 200, false],
  ['a log', '/app/production.log.1', 210, false],
  ['a cache', '/app/storage/framework/cache/a1', 210, false],
  ['the counters of Java', '/tmp/hsperfdata_root/1', 210, false],
  ['the history of a shell', '/root/.ash_history', 210, false],
])('knows whether %s is data', (_, path, minute, expected) => {
  expect(isData({ path, bytes: 1, changedMs: minute * MINUTE_MS }, STARTS)).toBe(expected);
});

it('takes no empty file for data', () => {
  expect(isData({ path: '/app/heartbeat', bytes: 0, changedMs: 210 * MINUTE_MS }, STARTS)).toBe(false);
});

it('tries the databases first, and no log', () => {
  expect(likeliestDataFirst(['/app/a.css', '/app/a.log', '/app/z.db'])).toEqual(['/app/z.db', '/app/a.css']);
});
