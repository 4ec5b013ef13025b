import { isDeepStrictEqual } from 'node:util';

import type { DataRecord } from '../../../../api/index.js';
import type { ReadTransaction } from '../../../../store/index.js';
import { dataRecord, isMoving, putDataRecord } from '../../model/index.js';
import type { DataDeps } from '../deps.js';

/**
 * Changes the stored records of these volumes, and writes nothing if none differs. It leaves out those that a command
 * has taken over, or given another node, since they were read.
 */
export async function changeRecords(
  { store, random }: Pick<DataDeps, 'store' | 'random'>,
  read: readonly DataRecord[],
  change: (record: DataRecord, tx: ReadTransaction) => DataRecord,
): Promise<void> {
  const changed = (tx: ReadTransaction, { volume, nodeId }: DataRecord): DataRecord | undefined => {
    const record = dataRecord(tx, volume);
    const next = record?.nodeId === nodeId && !isMoving(record) ? change(record, tx) : record;
    return isDeepStrictEqual(next, record) ? undefined : next;
  };
  const due = store.view((tx) => read.filter((record) => changed(tx, record) !== undefined));
  if (due.length === 0) return;
  await store.batch((batch) => {
    for (const record of due) {
      batch.update((tx) => {
        const next = changed(tx, record);
        if (next !== undefined) putDataRecord(tx, random, next);
      });
    }
  });
}
