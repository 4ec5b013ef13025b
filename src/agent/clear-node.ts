import { backOffMs, errorText, sleep, type Clock, type Logger } from '../base/index.js';
import type { Executor } from './exec/index.js';
import type { Worker } from './worker.js';

const RETRY_BACK_OFF = { factorMs: 1_000, maxMs: 60_000 };

export interface ClearNodeDeps {
  readonly executor: Executor;
  readonly worker: Worker;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Stops and removes all tasks of a removed node, each with its grace period. Then it leaves the swarm's networks, and
 * waits until its cluster volumes are unpublished.
 */
export async function clearNode(nodeId: string, deps: ClearNodeDeps, signal: AbortSignal): Promise<void> {
  const { executor, worker, clock, log } = deps;
  await worker.assign([], signal);
  for (let failures = 1; ; failures++) {
    try {
      await worker.removeUnknown((await executor.listTasks?.(nodeId, signal)) ?? []);
      await worker.untilRemoved(signal);
      await executor.leaveNetworks?.(signal);
      return await worker.volumes.untilUnpublished(signal);
    } catch (error) {
      signal.throwIfAborted();
      log.warn({ error: errorText(error) }, 'cannot remove the tasks and networks of this removed node, will retry');
      await sleep(clock, backOffMs(failures, RETRY_BACK_OFF), signal);
    }
  }
}
