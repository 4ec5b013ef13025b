import { describe, expect, it } from 'vitest';

import { recordedStore, recordings } from '../../test/support/releases/recorded-store.js';
import {
  CopyCause,
  CopyRole,
  create,
  DataRecordSchema,
  EarlierCopiesSchema,
  EarlierSpreadSchema,
  fromBinary,
  SpreadRecordSchema,
  toBinary,
  type DataRecord,
} from '../api/index.js';
import {
  checkOf,
  currentCopies,
  dataRecord,
  dataRecords,
  earlierNodesOf,
  heirsOf,
  homeCopy,
  isAt,
  leftCopies,
  putDataRecord,
  replicaNodesOf,
  spreadRecord,
  spreadResources,
  undoCopy,
  withLeftOn,
  withUnconfirmedRecords,
} from '../features/data/model/index.js';
import { fakeClock } from '../store/log.test-helper.js';
import { MemoryStore, type Store } from '../store/index.js';
import { migrate } from './migrate.js';
import { depsFor, RANDOM, withEarlier } from './world.test-helper.js';

function earlierOf(record: DataRecord) {
  const { $unknown: _, ...earlier } = fromBinary(EarlierCopiesSchema, toBinary(DataRecordSchema, record));
  return earlier;
}

async function migrated(store: Store): Promise<Store> {
  const deps = depsFor(store);
  await migrate(deps);
  expect([await migrate(deps), deps.failures]).toEqual([0, []]);
  return store;
}

/** Such as `LEFT pg on m1 by MOVE, in pg on w2`. */
function lines(store: Store, volume: string): readonly string[] {
  const record = store.view((tx) => dataRecord(tx, volume)) ?? create(DataRecordSchema);
  const place = ({ name, hostname, nodeId }: DataRecord['copies'][number]) =>
    `${name === volume ? '' : `${name.replace(volume, '').replace(/-\d.*/, '')} `}on ${hostname || nodeId}`;
  return record.copies.map((copy) => {
    const heir = heirsOf(record, copy).at(-1);
    const cause = copy.departure ? ` by ${CopyCause[copy.departure.cause]}` : '';
    return `${CopyRole[copy.role]} ${place(copy)}${cause}${heir ? `, in that ${place(heir)}` : ''}`;
  });
}

describe.each(recordings())('the recording %s/%s', (release, recording) => {
  it('gets lists with all that its records have told, and keeps that for the previous release', async () => {
    const store = await recordedStore(release, recording);
    const [records, spread] = store.view((tx) => [dataRecords(tx), spreadResources.all(tx)] as const);
    await migrated(store);
    for (const before of records) {
      const record = store.view((tx) => dataRecord(tx, before.volume)) ?? before;
      const { formerCopies, earlierNodeIds, replaced } = earlierOf(before);
      expect(earlierOf(record)).toEqual(earlierOf(before));
      expect(currentCopies(record)).toMatchObject([{ nodeId: before.nodeId, stampId: checkOf(before)?.stampId ?? '' }]);
      expect(earlierNodesOf(record)).toEqual(earlierNodeIds);
      for (const former of formerCopies)
        expect(record.copies.find((copy) => isAt(copy, former))?.departure).toEqual(former.departure);
      const target = undoCopy(record);
      expect([target?.nodeId, target?.name, record.undo?.restoreId]).toEqual([
        replaced?.nodeId,
        replaced?.volume,
        replaced?.restoreId,
      ]);
      expect(new Set(record.copies.map(({ id }) => id)).size).toBe(record.copies.length);
    }
    for (const before of spread) {
      const { nodeIds } = fromBinary(EarlierSpreadSchema, toBinary(SpreadRecordSchema, before));
      expect(replicaNodesOf(store.view((tx) => spreadRecord(tx, before.volume)) ?? create(DataRecordSchema))).toEqual(
        nodeIds,
      );
    }
  });
});

describe('the copies that were recorded', () => {
  it('under 0.15.0 are linked by their moves', async () => {
    const store = await migrated(await recordedStore('0.15.0', 'copies'));
    expect(lines(store, 'attic_moved')).toEqual(['LEFT on m1 by MOVE, in that on w2', 'CURRENT on w2']);
    expect(lines(store, 'attic_assigned')).toEqual(['LEFT on m1 by ASSIGN', 'CURRENT on w2']);
    expect(lines(store, 'attic_restored')).toEqual(['LEFT .swarmkit-old on m1 by RESTORE', 'CURRENT on m1']);
    expect(lines(store, 'attic_lost')).toEqual([
      'LEFT on m1 by MOVE, in that on w3',
      'LEFT on w3 by RESTORE',
      'CURRENT on w2',
    ]);
    const folder = store.view((tx) => dataRecord(tx, 'attic_folder.uploads'));
    expect(folder && leftCopies(folder).map(({ directory }) => directory)).toContainEqual(
      expect.stringMatching(/uploads$/),
    );
  });

  it.each(['0.13.0', '0.14.0'])('under %s get no link, and a cause only from their last restore', async (release) => {
    const store = await migrated(await recordedStore(release, 'copies'));
    expect(lines(store, 'attic_moved')).toEqual(['LEFT on m1 by UNKNOWN', 'CURRENT on w2']);
    expect(lines(store, 'attic_lost')).toEqual(['LEFT on m1 by UNKNOWN', 'LEFT on w3 by RESTORE', 'CURRENT on w2']);
    expect(lines(store, 'attic_restored')).toEqual(['LEFT .swarmkit-old on m1 by RESTORE', 'CURRENT on m1']);
  });

  it('are all in a backup of the swarm that is restored, and the current one is in doubt', async () => {
    const store = await recordedStore('0.15.0', 'copies');
    const { resources } = withUnconfirmedRecords(store.save());
    await store.update((tx) => resources.forEach((resource) => tx.update('resource', resource)));
    await migrated(store);
    expect(lines(store, 'attic_moved')).toEqual(['LEFT on m1 by MOVE, in that on w2', 'CURRENT on w2']);
    expect(store.view(dataRecords).filter((record) => homeCopy(record)?.isUnconfirmed !== true)).toEqual([]);
  });
});

describe('a record', () => {
  const MOVE = { cause: CopyCause.MOVE, at: { seconds: 1n } };
  const FROM_A = { lineId: 'l', formerCopies: [{ nodeId: 'a', name: 'pg', lineId: 'l', departure: MOVE }] };

  async function storeWith(record: DataRecord, store: Store = new MemoryStore({}, { clock: fakeClock() })) {
    await store.update((tx) => putDataRecord(tx, RANDOM, record));
    return migrated(store);
  }
  const pg = (store: Store) => store.view((tx) => dataRecord(tx, 'pg')) ?? create(DataRecordSchema);
  const onB = create(DataRecordSchema, { volume: 'pg', nodeId: 'b' });

  it('loses its earlier fields with the next change of its list', async () => {
    const store = await storeWith(withEarlier(onB, FROM_A));
    await storeWith(withLeftOn(pg(store), 'c'), store);
    expect(earlierOf(pg(store))).toEqual(create(EarlierCopiesSchema));
    expect(lines(store, 'pg')).toContain('LEFT on a by MOVE, in that on b');
  });

  it('keeps no link into a copy whose further way only the previous release knows', async () => {
    const store = await storeWith(withEarlier(onB, FROM_A));
    const restored = { formerCopies: [{ nodeId: 'b', name: 'pg', departure: { ...MOVE, cause: CopyCause.RESTORE } }] };
    await storeWith(withEarlier({ ...withLeftOn(pg(store), 'd'), nodeId: 'c' }, restored), store);
    expect(lines(store, 'pg').toSorted()).toEqual([
      'CURRENT on c',
      'LEFT on a by MOVE',
      'LEFT on b by RESTORE',
      'LEFT on d by UNKNOWN',
    ]);
  });

  it('keeps no link into a volume that the previous release has accepted after it was made anew', async () => {
    const checked = (record: DataRecord, stampId: string): DataRecord => ({
      ...record,
      check: create(DataRecordSchema, { check: { nodeId: 'b', stampId } }).check,
    });
    const store = await storeWith(withEarlier(checked(onB, 'first'), FROM_A));
    await storeWith(checked(pg(store), 'second'), store);
    expect(homeCopy(pg(store))).toMatchObject({ stampId: 'second', parentId: '' });
  });

  it('stays in doubt if a restore of the swarm has left it so', async () => {
    const store = await storeWith(withEarlier(onB, { rivalHostname: 'c' }));
    expect(homeCopy(pg(store))?.isUnconfirmed).toBe(true);
  });

  it('that a user has overwritten gets no list', async () => {
    const store = await storeWith(create(DataRecordSchema, { volume: 'pg' }));
    expect(store.view(dataRecords)).toMatchObject([{ copies: [] }]);
  });

  it('that a spread service has put away keeps its history, and gets the copies of the replicas', async () => {
    const store = new MemoryStore({}, { clock: fakeClock() });
    const own = toBinary(
      SpreadRecordSchema,
      create(SpreadRecordSchema, { volume: 'pg', single: withEarlier(onB, FROM_A) }),
    );
    const nodes = toBinary(EarlierSpreadSchema, create(EarlierSpreadSchema, { nodeIds: ['b', 'd', 'c'] }));
    await store.update((tx) =>
      spreadResources.put(tx, RANDOM, fromBinary(SpreadRecordSchema, Buffer.concat([own, nodes]))),
    );
    const record = (await migrated(store)).view((tx) => spreadRecord(tx, 'pg')) ?? onB;
    expect([replicaNodesOf(record), earlierNodesOf(record)]).toEqual([['b', 'd', 'c'], ['a']]);
  });
});
