import { msFromTimestamp, timestampFromMs, type AlertEntry, type AlertLedger } from '../../../api/index.js';
import { HOUR_MS } from '../../../base/index.js';

/** How long messages about a problem are tried again after its end. */
const RETRY_MS_MAX = HOUR_MS;

/** Whether the receiver has yet to hear of its beginning or its end. */
export function isPending({ announced, ended }: AlertEntry): boolean {
  return !announced || ended !== undefined;
}

export function afterDelivery(ledger: AlertLedger, sent: readonly AlertEntry[], nowMs: number): AlertLedger {
  const entries = ledger.entries.flatMap((entry) => {
    const delivered = sent.find(({ id }) => id === entry.id);
    if (delivered === undefined) return [entry];
    return delivered.ended === undefined ? [{ ...entry, announced: true }] : [];
  });
  return { ...ledger, entries, lastSent: timestampFromMs(nowMs), lastError: '', failingSince: undefined };
}

export function afterFailure(ledger: AlertLedger, lastError: string, nowMs: number): AlertLedger {
  const failingSince = ledger.failingSince ?? timestampFromMs(nowMs);
  const isGivenUp = ({ ended }: AlertEntry): boolean =>
    ended !== undefined && nowMs - Math.max(msFromTimestamp(ended), msFromTimestamp(failingSince)) > RETRY_MS_MAX;
  return { ...ledger, entries: ledger.entries.filter((entry) => !isGivenUp(entry)), lastError, failingSince };
}

/**
 * Resets a ledger for a new receiver, so that all is sent again. The old one may have been a mistyped topic, which
 * accepts every message.
 */
export function forNewReceiver(ledger: AlertLedger): AlertLedger {
  const entries = ledger.entries.map((entry) => ({ ...entry, announced: false }));
  return { ...ledger, entries, lastSent: undefined, lastError: '', failingSince: undefined };
}
