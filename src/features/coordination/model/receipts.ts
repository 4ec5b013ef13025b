import { create, ReceiptSchema, type Receipt, type SettleWriteRequest } from '../../../api/index.js';
import { Code, ID_LENGTH, invalid, SwarmError, type Random } from '../../../base/index.js';
import { by, resourceKind, type WriteTransaction } from '../../../store/index.js';

export const RECEIPT_KIND = {
  name: 'com.swarmkit.receipt',
  description: 'what has become of the last write of a client',
};

/** They take some megabytes then. Further writers wait, because an early removal would make an answer wrong. */
const RECEIPTS_MAX = 20_000;

export const receipts = resourceKind(RECEIPT_KIND, ReceiptSchema, ({ writer }) => writer);

/** @param old the receipt that the writer has now. */
export function putReceipt(tx: WriteTransaction, random: Random, receipt: Receipt, old: Receipt | undefined): void {
  const mayBeFull = old === undefined && tx.count('resource') >= RECEIPTS_MAX;
  if (mayBeFull && tx.find('resource', by.resourceKind(RECEIPT_KIND.name)).length >= RECEIPTS_MAX) {
    const text = `${RECEIPTS_MAX} clients have written in the last minutes: wait, and keep a client for many writes`;
    throw new SwarmError(Code.UNAVAILABLE, text);
  }
  receipts.put(tx, random, receipt);
}

/** The receipt of an attempt. If it has none, it gets one that keeps it from being applied later. */
export function settle(tx: WriteTransaction, random: Random, { writer, attempt }: SettleWriteRequest): Receipt {
  if (writer.length !== ID_LENGTH || attempt === 0) throw invalid('writer and attempt must be those of a write');
  const old = receipts.get(tx, writer);
  if (old?.attempt === attempt) return old;
  if (old !== undefined && old.attempt > attempt) throw invalid(`attempt: the writer has made ${old.attempt} since`);
  const receipt = create(ReceiptSchema, { writer, attempt });
  putReceipt(tx, random, receipt, old);
  return receipt;
}
