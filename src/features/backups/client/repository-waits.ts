import { LogStream, taskState, TaskState, type Task } from '../../../api/index.js';
import { backOffMs, within } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { logOf } from '../../jobs/model/single-run.js';

/** The log lines with which the backup script reports the start and the end of a wait. */
const WAIT_LINE =
  /^(?:(?<lock>waiting for a lock of the repository)|waiting for the repository: (?<error>.*)|the wait for the (?:lock|repository) is over)$/gm;

const READ_PERIOD = { factorMs: 2_000, maxMs: 10_000 };

/** The limit for reading the log, so that a node that does not answer does not hold up the progress. */
const READ_TIMEOUT_MS = 3_000;

/**
 * Returns a function that takes the tasks of a backup run, and returns a progress note if the run waits for the
 * repository, or for a lock of it. It reads the task's log, because nothing else shows that.
 */
export function repositoryWaits({
  logs,
  clock,
  signal,
}: Connection): (tasks: readonly Task[]) => Promise<readonly string[]> {
  let reads = 0;
  let dueMs = clock.monotonicMs() + READ_PERIOD.factorMs;
  let waits: readonly string[] = [];
  return async (tasks) => {
    const task = tasks.find((candidate) => taskState(candidate) === TaskState.RUNNING);
    if (task === undefined) return [];
    if (clock.monotonicMs() >= dueMs) {
      const read = (limited: AbortSignal) => logOf(logs, task.id, LogStream.STDOUT, limited);
      const log = await within(clock, READ_TIMEOUT_MS, signal, read).catch(() => undefined);
      if (log !== undefined) waits = waitsIn(log);
      dueMs = clock.monotonicMs() + backOffMs(++reads, READ_PERIOD);
    }
    return waits;
  };
}

function waitsIn(log: string): readonly string[] {
  const { lock, error } = [...log.matchAll(WAIT_LINE)].at(-1)?.groups ?? {};
  if (error !== undefined) return [`it cannot open the repository, and keeps trying: ${error}`];
  return lock === undefined ? [] : ['it waits for a lock of the repository, which a backup, restore or prune holds'];
}
