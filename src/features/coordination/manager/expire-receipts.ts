import { GRID_MS, runPeriodically } from '../../../base/index.js';
import { by } from '../../../store/index.js';
import { RECEIPT_KIND } from '../model/receipts.js';
import { RECEIPT_MS } from '../model/write-terms.js';
import type { CoordinationDeps } from './deps.js';

/** Removes the receipts that have stayed the same from one look to the next. So no two clocks are compared. */
export function expireReceipts(deps: CoordinationDeps, signal: AbortSignal): Promise<never> {
  const { store } = deps;
  let seen = new Map<string, bigint | undefined>();
  const work = async (): Promise<void> => {
    const before = seen;
    const all = store.view((tx) => tx.find('resource', by.resourceKind(RECEIPT_KIND.name)));
    seen = new Map(all.map(({ id, meta }) => [id, meta?.version?.index]));
    if (before.size === 0) return;
    await store.batch((batch) => {
      for (const [id, version] of before) {
        batch.update((tx) => {
          if (tx.get('resource', id)?.meta?.version?.index === version) tx.remove('resource', id);
        });
      }
    });
  };
  const failure = 'cannot remove old receipts, will retry';
  return runPeriodically({ periodMs: RECEIPT_MS + GRID_MS, failure, work }, deps, signal);
}
