import { errorText, nextOnGrid, WakeUp } from '../base/index.js';
import type { Clock, Component, Logger } from '../base/index.js';
import type { Executor } from './exec/index.js';
import type { Worker } from './worker.js';

/** Polling interval, and the wait after one that failed. */
const PERIOD_MS = 600_000;
const RETRY_MS = 10_000;

export interface LeftoversDeps {
  readonly executor: Executor;
  readonly worker: Worker;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Removes containers and processes whose task this node does not have. An agent leaves them behind when it is killed
 * while its disk is full: it starts tasks that it cannot store.
 */
export class Leftovers implements Component {
  readonly #wakeUp = new WakeUp();
  #nodeId = '';

  constructor(private readonly deps: LeftoversDeps) {}

  /** Schedules a search for leftovers. Call it only when the managers have sent all tasks of this node. */
  check(nodeId: string): void {
    this.#nodeId = nodeId;
    this.#wakeUp.notify();
  }

  async run(signal: AbortSignal): Promise<never> {
    const { clock, executor, log, worker } = this.deps;
    await this.#wakeUp.wait(signal);
    for (;;) {
      let waitMs = PERIOD_MS;
      try {
        await worker.removeUnknown((await executor.listTasks?.(this.#nodeId, signal)) ?? []);
      } catch (error) {
        signal.throwIfAborted();
        log.debug({ error: errorText(error) }, 'cannot look for tasks that are left over, will retry');
        waitMs = RETRY_MS;
      }
      await this.#wakeUp.waitUntil(clock, nextOnGrid(clock.monotonicMs(), waitMs), signal);
    }
  }
}
