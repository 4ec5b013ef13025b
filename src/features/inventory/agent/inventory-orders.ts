import { callWithin, RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { Executor } from '../../../agent/exec/index.js';
import type { RequestTaker } from '../../../agent/request-taker.js';
import { create, Inventory, InventoryQuerySchema, type InventoryOrder } from '../../../api/index.js';
import { errorText, reportBug, within, type Clock, type FeatureLog } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';

/** The timeout for an engine that hangs. The leader has stopped waiting by then. */
const WORK_MS = 10_000;

interface InventoryDeps {
  readonly executor: Pick<Executor, 'inventory'>;
  readonly clock: Clock;
  readonly log: FeatureLog;
}

export function inventoryTaker(channel: RpcChannel, { executor, clock, log }: InventoryDeps): RequestTaker {
  const inventoryOrder = async ({ id, query }: InventoryOrder, signal: AbortSignal): Promise<void> => {
    const inventory = await within(clock, WORK_MS, signal, async (limited) => {
      const found = await executor.inventory?.(query ?? create(InventoryQuerySchema), limited);
      return found ?? { unanswered: 'its executor cannot tell' };
    }).catch((error: unknown) => reportBug(log, error) ?? { unanswered: errorText(error) });
    await callWithin(clock, RPC_TIMEOUT_MS, signal, (call) =>
      createClient(Inventory, channel).reportInventory({ orderId: id, inventory }, call),
    ).catch((error: unknown) => log.debug({ error: errorText(error) }, 'cannot report the inventory'));
  };
  return { abilities: ['takesInventory'], takes: { inventoryOrder } };
}
