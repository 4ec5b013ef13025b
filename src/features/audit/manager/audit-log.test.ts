import { expect, test } from 'vitest';

import { timestampFromMs } from '../../../api/index.js';
import { NEVER, SILENT_LOGGER } from '../../../base/index.js';
import { removeOwnFiles } from '../../../node/index.js';
import { SimClock, SimDisk } from '../../../sim/index.js';
import { AuditLog } from './audit-log.js';
import { logPaths } from './log-files.js';
import { readLog } from './read-log.js';

const EVENT = { user: 'ci', address: '', action: 'service create', object: 'a\n"b' };

async function opened() {
  const [disk, clock] = [new SimDisk(), new SimClock()];
  await disk.makeDirectory('/s', 0o700);
  await disk.syncDirectory('/');
  return { disk, clock, audit: new AuditLog('/s', { disk, clock, log: SILENT_LOGGER, isOn: () => true }) };
}

const read = (disk: SimDisk, filter = {}) => readLog({ stateDir: '/s', disk }, { user: '', ...filter }, NEVER);

test('entries follow a torn line, and outlast a power cut after a second', async () => {
  const { disk, clock, audit } = await opened();
  await disk.writeFileAtomic('/s/audit.log', Buffer.from('null\n{"time":"20'), 0o600);
  audit.begin(EVENT)('ok');
  audit.begin(EVENT);
  await clock.advance(1_000);
  expect((await read(disk.crash())).entries).toMatchObject([{ ...EVENT, result: 'ok' }, { result: 'begun' }]);
});

test('a full file pushes out the tenth, and all of them go with the node', async () => {
  const { disk, audit } = await opened();
  for (const path of logPaths('/s')) await disk.writeFileAtomic(path, Buffer.from(path), 0o600);
  await disk.writeFileAtomic('/s/audit.log', Buffer.alloc(10 * 2 ** 20 - 200, `${'x'.repeat(99_999)}\n`), 0o600);
  (await audit.beginOrRefuse(EVENT))('ok');
  await audit.close();
  expect(await disk.list('/s')).toHaveLength(10);
  expect(Buffer.from(await disk.readFile('/s/audit.log.9')).toString()).toBe('/s/audit.log.8');
  expect((await read(disk)).entries).toMatchObject([{ result: 'ok' }]);
  await removeOwnFiles('/s', disk);
  expect(await disk.list('/s')).toEqual([]);
});

test('refusals are bounded, and so is an answer', async () => {
  const { disk, clock, audit } = await opened();
  const until = timestampFromMs(clock.nowMs());
  for (let minute = 0; minute < 21; minute++) {
    for (let count = 0; count < 150; count++) audit.refused(EVENT, 'no');
    await clock.advance(60_000);
  }
  expect(await read(disk)).toMatchObject({ hasMore: true, entries: { length: 2_000 } });
  expect(await read(disk, { until })).toMatchObject({ hasMore: false, entries: { length: 100 } });
});
