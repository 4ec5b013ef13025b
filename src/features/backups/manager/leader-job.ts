import { taskState, TaskState, type Task } from '../../../api/index.js';
import { refusal, sleep } from '../../../base/index.js';
import { by } from '../../../store/index.js';
import { createJob, endedTask, removeJob, type LeaderJob, type LeaderJobDeps } from '../../jobs/manager/leader-jobs.js';

const POLL_MS = 250;

/**
 * Creates a job outside all stacks that runs one task, calls `use` with that task, and removes the job. `use` is called
 * once the task has ended or will never start. With `usesRunning`, it is called as soon as the task runs.
 */
export async function withLeaderJob<T>(
  deps: LeaderJobDeps,
  job: LeaderJob & { readonly usesRunning?: boolean },
  use: (task: Task) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const { store, clock } = deps;
  const id = await store.update((tx) => createJob(tx, job, deps));
  const isUsable = (task: Task): boolean => job.usesRunning === true && taskState(task) === TaskState.RUNNING;
  try {
    for (;;) {
      await sleep(clock, POLL_MS, signal);
      const task = store.view(
        (tx) => endedTask(tx, id, job.nodeId, clock.nowMs()) ?? tx.find('task', by.service(id)).find(isUsable),
      );
      if (task === 'removed') throw refusal("restic's job was removed");
      if (task !== undefined) return await use(task);
    }
  } finally {
    await store.update((tx) => removeJob(tx, id));
  }
}
