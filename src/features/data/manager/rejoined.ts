// Volumes of a lost node whose machine has joined again, and may still have their files.
import { stackOf, type DataRecord } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataRecords, isNodeLost, rejoinedAs, servicesOf } from '../model/index.js';

/** Such a volume has a finding and a remedy of its own. */
export function hasRejoined(tx: ReadTransaction, record: DataRecord): boolean {
  const isLost = isNodeLost(tx, record.nodeId);
  return isLost && rejoinedAs(record, tx.get('node', record.nodeId), () => tx.find('node', by.all())) !== undefined;
}

/** `data restore --stack` refuses to pass over the files of these volumes, so a remedy has to name what it restores. */
export function rejoinedInStack(tx: ReadTransaction, stack: string): readonly string[] {
  return dataRecords(tx)
    .filter((record) => hasRejoined(tx, record))
    .map(({ volume }) => volume)
    .filter((volume) => servicesOf(tx, [volume]).some(({ spec }) => stackOf(spec) === stack));
}
