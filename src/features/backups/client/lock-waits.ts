import { LogStream, taskState, TaskState, type Task } from '../../../api/index.js';
import { backOffMs, within } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { logOf } from '../../jobs/model/single-run.js';

/** The log lines with which the backup script reports the start and the end of a wait for a lock. */
const WAIT_LINE = /^(waiting for a lock of the repository|the wait for the lock is over)$/gm;

const READ_PERIOD = { factorMs: 2_000, maxMs: 10_000 };

/** The limit for reading the log, so that a node that does not answer does not hold up the progress. */
const READ_TIMEOUT_MS = 3_000;

/**
 * Returns a function that takes the tasks of a backup run, and returns a progress note if the run waits for a lock of
 * the repository. It reads the task's log, because nothing else shows that.
 */
export function lockWaits({ logs, clock, signal }: Connection): (tasks: readonly Task[]) => Promise<readonly string[]> {
  let reads = 0;
  let dueMs = clock.monotonicMs() + READ_PERIOD.factorMs;
  let isWaiting = false;
  return async (tasks) => {
    const task = tasks.find((candidate) => taskState(candidate) === TaskState.RUNNING);
    if (task === undefined) return [];
    if (clock.monotonicMs() >= dueMs) {
      const read = (limited: AbortSignal) => logOf(logs, task.id, LogStream.STDOUT, limited);
      const log = await within(clock, READ_TIMEOUT_MS, signal, read).catch(() => undefined);
      if (log !== undefined) isWaiting = log.match(WAIT_LINE)?.at(-1)?.startsWith('waiting') === true;
      dueMs = clock.monotonicMs() + backOffMs(++reads, READ_PERIOD);
    }
    return isWaiting ? ['it waits for a lock of the repository, which a backup, restore or prune holds'] : [];
  };
}
