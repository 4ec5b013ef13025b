import type { MessageInitShape } from '@bufbuild/protobuf';

import { create, DataRecordSchema, EarlierCopiesSchema, fromBinary, toBinary, type DataRecord } from '../api/index.js';
import { featureLog, SILENT_LOGGER } from '../base/index.js';
import { SeededRandom } from '../sim/random.js';
import type { Store } from '../store/index.js';
import type { MigrateDeps } from './migrate.js';

export const RANDOM = new SeededRandom(1);

/** `failures` gets the errors that a run has survived. */
export function depsFor(store: Store): MigrateDeps & { readonly failures: readonly unknown[] } {
  const failures: unknown[] = [];
  const log = featureLog(undefined, 'migrations', SILENT_LOGGER);
  const error = (fields: Readonly<Record<string, unknown>>): void => void failures.push(fields['err']);
  return { store, random: RANDOM, failures, log: { ...log, error } };
}

/** The record with fields that only earlier releases know. */
export function withEarlier(record: DataRecord, fields: MessageInitShape<typeof EarlierCopiesSchema>): DataRecord {
  const earlier = toBinary(EarlierCopiesSchema, create(EarlierCopiesSchema, fields));
  return fromBinary(DataRecordSchema, Buffer.concat([toBinary(DataRecordSchema, record), earlier]));
}
