import { nameOf, type DataRecord } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataRecords } from '../../data/model/index.js';
import { objectsOfStack, revisionsOf, STACK_TABLES } from '../../stacks/model/index.js';
import { variableSources } from '../../variables/model/records.js';
import { prefixOf } from './records.js';

export function volumeRecordsOf(tx: ReadTransaction, stack: string): readonly DataRecord[] {
  return dataRecords(tx).filter((record) =>
    [record.stack, record.keptFor?.stack, prefixOf(record.volume)].includes(stack),
  );
}

/** The result of {@link traceOf} for a stack that has only stored variables, which are looked for last. */
export const STORED_VARIABLES = 'stored variables';

/** Something that a new preview of this name would take over, such as `the volume shop_pg`. */
export function traceOf(tx: ReadTransaction, stack: string): string | undefined {
  for (const table of STACK_TABLES) {
    const [object] = [...objectsOfStack(tx, table, stack), ...tx.find(table, by.namePrefix(`${stack}_`))];
    if (object !== undefined) return `the ${table} ${nameOf(object)}`;
  }
  const [record] = volumeRecordsOf(tx, stack);
  if (record !== undefined) return `the volume ${record.volume}`;
  if (revisionsOf(tx, stack).length > 0) return 'revisions';
  return variableSources.get(tx, stack)?.hasStored === true ? STORED_VARIABLES : undefined;
}
