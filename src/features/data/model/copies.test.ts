import type { MessageInitShape } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  CopyCause,
  CopyRole,
  CopyStanding,
  create,
  DataLoss_Fate,
  DataRecordSchema,
  NodeSchema,
  NodeStatus_State,
  NodeVolumeSchema,
  UndoSchema,
  type DataRecord,
} from '../../../api/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { copiesOf } from './copies.js';
import {
  withAccepted,
  withCopy,
  withCurrentAt,
  withHomeCopy,
  withinLimits,
  withLeftOn,
  withMovedTo,
  withoutVolume,
} from './copy-changes.js';
import { copyAt, departure, heirsOf, homeCopy, leftCopies, rivalsOf } from './copy-list.js';
import { lossesOfCopies } from './copy-losses.js';
import { withReports } from './copy-reports.js';
import { dataRecord, putDataRecord } from './data-records.js';
import type { CopySights, VolumeInstance } from './seen-volumes.js';

const NODES = ['a', 'b', 'c'];
const UNCHANGED = { sizeBytes: 1n, isEmpty: false, users: [], otherWrites: 'none' } as const;

const on = (nodeId: string) => ({ nodeId, name: 'pg' });

/** Each copy has the name of its node as its stamp. */
function begun(volume = 'pg'): DataRecord {
  return withAccepted(withHomeCopy(create(DataRecordSchema, { volume, nodeId: 'a' })), 'a', '');
}

function moved(record: DataRecord, nodeId: string, nowMs = 1): DataRecord {
  const cleared = withoutVolume(record, copyAt(record, on(nodeId)));
  return withAccepted({ ...withMovedTo(cleared, nodeId, nowMs), nodeId }, nodeId, '');
}

function assigned(record: DataRecord, nodeId: string, nowMs = 2): DataRecord {
  const left = withLeftOn(record, record.nodeId, departure(CopyCause.ASSIGN, nowMs));
  return withAccepted({ ...withCurrentAt(left, on(nodeId)), nodeId }, nodeId, '');
}

function listed(nodeId: string, fields: MessageInitShape<typeof NodeVolumeSchema> = {}): VolumeInstance {
  const usual = create(NodeVolumeSchema, { name: 'pg', stampId: nodeId, ...(fields as object) });
  return { ...usual, nodeId, details: UNCHANGED };
}

const sightsOf = (...instances: VolumeInstance[]): CopySights => ({
  instances,
  answeredNodeIds: new Set(instances.map(({ nodeId }) => nodeId)),
});

async function storeWith(record: DataRecord): Promise<MemoryStore> {
  const store = new MemoryStore({}, { clock: new SimClock() });
  await store.update((tx) => {
    for (const id of NODES) tx.create('node', create(NodeSchema, { id, status: { state: NodeStatus_State.READY } }));
    putDataRecord(tx, new SeededRandom(1), record);
  });
  return store;
}

async function standingOnA(record: DataRecord, ...others: VolumeInstance[]): Promise<string | undefined> {
  const sights = sightsOf(listed('a', { movedTo: 'b' }), ...others);
  const copies = (await storeWith(record)).view((tx) => copiesOf(tx, 'pg', sights));
  return CopyStanding[copies.find(({ nodeId }) => nodeId === 'a')?.standing ?? -1];
}

describe('the source of a move', () => {
  it('is contained while complete links lead to a listed copy, also through one that is gone', async () => {
    const twice = moved(moved(begun(), 'b'), 'c');
    const pruned = withoutVolume(twice, copyAt(twice, on('b')));
    expect([await standingOnA(pruned, listed('c')), await standingOnA(pruned)]).toEqual(['CONTAINED', 'UNKNOWN']);
  });

  it('is not contained in the source of the next move, which a prune deletes too', async () => {
    expect(await standingOnA(moved(moved(begun(), 'b'), 'c'), listed('b', { movedTo: 'c' }))).toBe('UNKNOWN');
  });

  it('is contained in a copy that was given up, and in its child', async () => {
    const away = assigned(moved(begun(), 'b'), 'c');
    expect(await standingOnA(away, listed('b', { movedTo: 'c' }))).toBe('CONTAINED');
    expect(await standingOnA(away, listed('c'))).toBe('UNKNOWN');
    expect(await standingOnA(assigned(away, 'b'), listed('b'))).toBe('CONTAINED');
  });

  it('is not contained in a volume that was made anew, even once that is accepted', async () => {
    const anew = withAccepted(moved(begun(), 'b'), 'other', '');
    expect(await standingOnA(anew, listed('b', { stampId: 'other' }))).toBe('UNKNOWN');
  });

  it('is not contained if its stamp tells of a later move', async () => {
    const store = await storeWith(moved(begun(), 'b'));
    const later = listed('a', { movedTo: 'c', departure: departure(CopyCause.MOVE, 9) });
    const [, copy] = store.view((tx) => copiesOf(tx, 'pg', sightsOf(later, listed('b'))));
    expect(copy).toMatchObject({ standing: CopyStanding.UNKNOWN, entry: { overtakenBy: 'c' } });
  });

  it('is still that copy if its node has answered before it was marked', async () => {
    const record = moved(begun(), 'b');
    const source = copyAt(record, on('a'));
    const store = await storeWith(withCopy(record, source, { toldId: homeCopy(record)?.id ?? '' }));
    const idOnA = (untoldIds: ReadonlySet<string>) =>
      store.view((tx) => copiesOf(tx, 'pg', { ...sightsOf(listed('a')), untoldIds })).at(-1)?.id;
    expect(idOnA(new Set([source?.id ?? '']))).toBe(source?.id);
    expect(idOnA(new Set())).not.toBe(source?.id);
  });
});

it('gives a copy that is used again another id, so that an earlier consent does not fit', async () => {
  const idsOf = async (record: DataRecord) => {
    const [current] = (await storeWith(record)).view((tx) => copiesOf(tx, 'pg'));
    const consequence = { fate: DataLoss_Fate.LEFT_BEHIND, outcome: 'stays', request: 'b' };
    return lossesOfCopies(current ? [current] : [], () => consequence).map(({ id }) => id);
  };
  const [first, again, later] = await Promise.all([begun(), begun(), assigned(assigned(begun(), 'b'), 'a')].map(idsOf));
  expect(first).toEqual([expect.stringMatching(/^pg@/)]);
  expect(again).toEqual(first);
  expect(later).not.toEqual(first);
});

describe('the limits of a list', () => {
  it('drop the oldest entries that are gone, and keep the links through them', () => {
    let record = moved(begun(), 'b');
    for (let at = 0; at < 40; at++) record = withinLimits(moved(record, at % 2 === 0 ? 'c' : 'b', at));
    const [source] = leftCopies(record);
    expect(record.copies.filter(({ role }) => role === CopyRole.GONE)).toHaveLength(32);
    expect(source && heirsOf(record, source).at(-1)).toBe(homeCopy(record));
  });

  it('make no link complete that was not', () => {
    let record = assigned(moved(moved(begun(), 'b'), 'c'), 'b');
    for (let at = 0; at < 40; at++) record = withinLimits(moved(record, at % 2 === 0 ? 'd' : 'b', at));
    const source = copyAt(record, on('a'));
    expect(source && heirsOf(record, source).map(({ nodeId }) => nodeId)).toEqual(['c']);
  });

  it('never drop the copy that an undo returns to', () => {
    let record: DataRecord = { ...begun(), undo: create(UndoSchema, { copyId: homeCopy(begun())?.id ?? '' }) };
    for (let at = 0; at < 140; at++) record = withinLimits(assigned(record, `n${at}`, at));
    expect([leftCopies(record).length, leftCopies(record)[0]?.nodeId]).toEqual([129, 'a']);
  });
});

describe('the reports of nodes', () => {
  const OUTDATED = listed('a', { movedTo: 'b', departure: departure(CopyCause.MOVE, 1_234.567) });
  const BETWEEN = listed('b', { movedTo: 'c', departure: departure(CopyCause.MOVE, 2_345.678) });

  async function afterReports(record: DataRecord, instances: readonly VolumeInstance[]): Promise<DataRecord> {
    const store = await storeWith(record);
    for (const instance of instances) {
      await store.update((tx) =>
        putDataRecord(tx, new SeededRandom(1), withReports(tx, dataRecord(tx, 'pg') ?? record, sightsOf(instance))),
      );
    }
    return store.view((tx) => {
      const stored = dataRecord(tx, 'pg') ?? record;
      expect(withReports(tx, stored, sightsOf(...instances)).copies).toEqual(stored.copies);
      return stored;
    });
  }

  it('find the newest copy of a restored swarm in any order, and a repetition changes nothing', async () => {
    const restored = withCopy(begun(), homeCopy(begun()), { isUnconfirmed: true });
    const all = [OUTDATED, BETWEEN, listed('c')];
    const results = [await afterReports(restored, all), await afterReports(restored, all.toReversed())];
    const [first, second] = results.map(({ copies }) => new Set(copies));
    expect(second).toEqual(first);
    for (const record of results) expect(rivalsOf(record, homeCopy(record))).toMatchObject([{ nodeId: 'c' }]);
  });

  it('call no copy a rival while nothing is in doubt', async () => {
    const record = await afterReports(begun(), [listed('a'), listed('c')]);
    expect(leftCopies(record)).toMatchObject([{ nodeId: 'c', isFound: true, rivalOfId: '' }]);
  });

  it('follow a left copy to a node that has joined again, but not to a clone of one that is up', async () => {
    const lost = assigned(assigned(begun(), 'removed'), 'b');
    const rejoined = await afterReports(lost, [listed('c', { stampId: 'removed' })]);
    expect(copyAt(rejoined, on('c'))?.id).toBe(copyAt(lost, on('removed'))?.id);
    const cloned = await afterReports(lost, [listed('c', { stampId: 'a' })]);
    expect([copyAt(cloned, on('c'))?.isFound, copyAt(cloned, on('a'))?.isFound]).toEqual([true, false]);
  });
});

it.each([
  ['may exist if it has no stamp yet', '', false, 1],
  ['is gone if it had a stamp', 'stamp', false, 0],
  ['does not exist if a task has yet to create it', '', true, 0],
])('an anonymous volume that its node does not list %s', async (_, stampId, isNew, count) => {
  const volume = 'a'.repeat(64);
  const store = await storeWith({
    ...withCopy(begun(volume), homeCopy(begun(volume)), { stampId, isUncreated: true }),
    isNew,
  });
  const sights = { instances: [], answeredNodeIds: new Set(['a']) };
  expect(store.view((tx) => copiesOf(tx, volume, sights))).toHaveLength(count);
});
