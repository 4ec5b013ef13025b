import { nameOf, stackOf, type DataRecord } from '../../../api/index.js';
import { by, type Objects, type ReadTransaction } from '../../../store/index.js';
import { dataRecords } from '../../data/model/index.js';
import { revisionsOf } from '../../stacks/model/index.js';
import { variableSources } from '../../variables/model/records.js';
import { prefixOf } from './records.js';

/** In the order in which they can be removed. */
export const STACK_TABLES = ['service', 'secret', 'config', 'network'] as const;

export type StackTable = (typeof STACK_TABLES)[number];

export function objectsOf(tx: ReadTransaction, table: StackTable, stack: string): readonly Objects[StackTable][] {
  return tx.find(table, by.all()).filter(({ spec }) => stackOf(spec) === stack);
}

export function volumeRecordsOf(tx: ReadTransaction, stack: string): readonly DataRecord[] {
  return dataRecords(tx).filter((record) =>
    [record.stack, record.keptFor?.stack, prefixOf(record.volume)].includes(stack),
  );
}

/** Something that a new preview of this name would take over, such as `the volume shop_pg`. */
export function traceOf(tx: ReadTransaction, stack: string): string | undefined {
  for (const table of STACK_TABLES) {
    const [object] = [...objectsOf(tx, table, stack), ...tx.find(table, by.namePrefix(`${stack}_`))];
    if (object !== undefined) return `the ${table} ${nameOf(object)}`;
  }
  const [record] = volumeRecordsOf(tx, stack);
  if (record !== undefined) return `the volume ${record.volume}`;
  if (revisionsOf(tx, stack).length > 0) return 'revisions';
  return variableSources.get(tx, stack)?.hasStored === true ? 'stored variables' : undefined;
}
