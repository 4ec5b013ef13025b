import { describe, expect, it } from 'vitest';

import { recordedStore, recordings } from '../../test/support/releases/recorded-store.js';
import { create, DataRecordSchema, type StoreSnapshot } from '../api/index.js';
import { lostLeadership } from '../consensus/group/index.js';
import { dataRecords, putDataRecord } from '../features/data/model/index.js';
import { FakeLog, fakeClock } from '../store/log.test-helper.js';
import { MemoryStore, TRANSACTION_CHANGES_MAX } from '../store/index.js';
import { migrate } from './migrate.js';
import type { Migration } from './migration.js';
import { depsFor, RANDOM, withEarlier } from './world.test-helper.js';

describe.each(recordings())('the recording %s/%s', (release, recording) => {
  it('changes only in its resources, and not at all in a second run', async () => {
    const store = await recordedStore(release, recording);
    const withoutResources = (): StoreSnapshot => ({ ...store.save(), resources: [], extensions: [] });
    const places = () => store.view(dataRecords).map(({ volume, nodeId, hostname }) => [volume, nodeId, hostname]);
    const before = [withoutResources(), places()];
    const deps = depsFor(store);
    await migrate(deps);
    expect([withoutResources(), places()]).toEqual(before);
    expect(await migrate(deps)).toBe(0);
    expect(deps.failures).toEqual([]);
  });
});

describe('more objects than fit into a transaction', () => {
  const COUNT = TRANSACTION_CHANGES_MAX * 2 + 50;

  async function withOldRecords() {
    const store = new MemoryStore({}, { clock: fakeClock() });
    await store.update((tx) => {
      for (let at = 0; at < COUNT; at++) {
        const replaced = { nodeId: 'n1', volume: `v${at}` };
        putDataRecord(
          tx,
          RANDOM,
          withEarlier(create(DataRecordSchema, { volume: `v${at}`, nodeId: 'n2' }), { replaced }),
        );
      }
    });
    const log = new FakeLog();
    store.setProposer(log);
    const done = () => store.view(dataRecords).filter(({ undo }) => undo !== undefined).length;
    return { store, log, done };
  }

  it('are finished by the next leader if the leadership is lost midway', async () => {
    const { store, log, done } = await withOldRecords();
    const first = migrate(depsFor(store));
    log.commit();
    log.lose(lostLeadership());
    await expect(first).rejects.toThrow(lostLeadership().message);
    expect(done()).toBe(TRANSACTION_CHANGES_MAX);
    log.automatic = true;
    expect(await migrate(depsFor(store))).toBe(COUNT - TRANSACTION_CHANGES_MAX);
    expect(done()).toBe(COUNT);
  });

  it('raise no alarm when the leader refuses writes', async () => {
    const { store, log } = await withOldRecords();
    log.refusal = lostLeadership();
    const deps = depsFor(store);
    await expect(migrate(deps)).rejects.toThrow(log.refusal.message);
    expect(deps.failures).toEqual([]);
  });
});

it('reports a failure, undoes that step, and goes on with the others', async () => {
  const store = new MemoryStore({}, { clock: fakeClock() });
  const bug = new TypeError('a bug');
  const fail = (): never => {
    throw bug;
  };
  const recording: Migration = () =>
    ['bad', 'good'].map((volume) => (tx, random) => {
      putDataRecord(tx, random, create(DataRecordSchema, { volume }));
      if (volume === 'bad') fail();
    });
  const deps = depsFor(store);
  await migrate(deps, { fail, recording });
  expect(store.view(dataRecords).map(({ volume }) => volume)).toEqual(['good']);
  expect(deps.failures).toEqual([bug, bug]);
});
