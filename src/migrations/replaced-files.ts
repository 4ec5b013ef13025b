import { dataRecords, putDataRecord, spreadRecords, withUndoCopy } from '../features/data/model/index.js';
import type { Migration, Step } from './migration.js';

/**
 * Releases before 0.15.0 had no list of former copies. They remembered only the files that the last restore replaced,
 * in `DataRecord.replaced`. This adds those to the list, also in the record that a spread service has put away.
 */
export const replacedFiles: Migration = (view) => [
  ...dataRecords(view).flatMap((record): Step[] => {
    const next = withUndoCopy(record);
    return next === record ? [] : [(tx, random) => putDataRecord(tx, random, next)];
  }),
  ...spreadRecords.all(view).flatMap((record): Step[] => {
    const single = record.single && withUndoCopy(record.single);
    return single === record.single ? [] : [(tx, random) => spreadRecords.put(tx, random, { ...record, single })];
  }),
];
