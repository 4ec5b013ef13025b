import { expect, it } from 'vitest';

import { create, LeaseSchema, SettleWriteRequestSchema } from '../../../api/index.js';
import { featureLog, ID_LENGTH, SILENT_LOGGER } from '../../../base/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { settle } from '../model/receipts.js';
import { Leases } from './leases.js';

function world() {
  const clock = new SimClock();
  const log = featureLog(undefined, 'coordination', SILENT_LOGGER);
  return { store: new MemoryStore({}, { clock }), clock, random: new SeededRandom(1), log };
}

it('lets a new writer wait when there are 20,000 receipts, and serves the known ones', async () => {
  const { store, random } = world();
  const write = (at: number, attempt = 1) => {
    const request = create(SettleWriteRequestSchema, { writer: String(at).padStart(ID_LENGTH, '0'), attempt });
    return store.update((tx) => settle(tx, random, request));
  };
  for (let at = 0; at < 20_000; at++) await write(at);
  await expect(write(20_000)).rejects.toThrow('20000 clients have written');
  expect(await write(7, 2)).toMatchObject({ attempt: 2 });
});

it('grants at most 1,000 leases, and tells names apart by their case', async () => {
  const deps = world();
  const leases = new Leases(deps);
  const take = (name: string, holder: string) =>
    deps.store.update((tx) => leases.take(tx, create(LeaseSchema, { name, holder, ttlMs: 1_000 })));
  const first = await take('a', 'one');
  expect(await take('a', 'two')).toBeUndefined();
  expect(await take('A', 'two')).toBeDefined();
  for (let at = 2; at < 1_000; at++) await take(String(at), 'one');
  await expect(take('b', 'one')).rejects.toThrow('1000 leases are held');
  expect(await take('a', 'one')).toBe(first);
});
