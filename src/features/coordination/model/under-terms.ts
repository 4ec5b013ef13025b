import { create, ReceiptSchema, type Meta } from '../../../api/index.js';
import { Code, SwarmError, type Random } from '../../../base/index.js';
import { errorOfKind } from '../../../rpc/index.js';
import type { WriteTransaction } from '../../../store/index.js';
import { putReceipt, receipts } from './receipts.js';
import type { WriteTerms } from './write-terms.js';

/** Makes a change of the Control service if its terms hold, and stores its receipt in the same transaction. */
export function underTerms<T>(
  tx: WriteTransaction,
  random: Random,
  { writer, attempt, leaseId, unchanged }: WriteTerms,
  change: (tx: WriteTransaction) => T,
): T {
  const old = receipts.get(tx, writer);
  if (old !== undefined && old.attempt >= attempt) {
    throw new SwarmError(Code.ABORTED, 'this write has arrived after its client had given it up');
  }
  if (leaseId !== undefined && tx.get('resource', leaseId) === undefined) {
    throw errorOfKind('lease-lost', Code.FAILED_PRECONDITION, 'the lease of this write has ended');
  }
  const present = unchanged && tx.get(unchanged.table, unchanged.id);
  if (present !== undefined && present.meta?.version?.index !== unchanged?.version) {
    throw errorOfKind('stale-version', Code.FAILED_PRECONDITION, `${present.id} has another version`);
  }
  let hasWritten = false;
  const answer = change(noticingWrites(tx, () => (hasWritten = true)));
  // A handler may need several transactions. Only its last one writes.
  if (!hasWritten) return answer;
  // An answer begins with the written object, if it has one.
  const [object] = Object.values<{ readonly id: string; readonly meta?: Meta } | undefined>(answer ?? {});
  const receipt = { writer, attempt, isApplied: true, objectId: object?.id ?? '', meta: object?.meta };
  putReceipt(tx, random, create(ReceiptSchema, receipt), old);
  return answer;
}

function noticingWrites(tx: WriteTransaction, onWrite: () => void): WriteTransaction {
  return {
    get: (table, id) => tx.get(table, id),
    find: (table, by) => tx.find(table, by),
    count: (table) => tx.count(table),
    sum: (table, measure) => tx.sum(table, measure),
    create: (table, object) => {
      tx.create(table, object);
      onWrite();
    },
    update: (table, object) => {
      tx.update(table, object);
      onWrite();
    },
    remove: (table, id) => {
      tx.remove(table, id);
      onWrite();
    },
  };
}
