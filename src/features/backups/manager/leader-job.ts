import {
  create,
  createdMs,
  JobStatusSchema,
  ServiceSchema,
  taskState,
  TaskState,
  timestampFromMs,
  updatedMs,
  VersionSchema,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { newId, refusal, sleep, type Clock, type Random } from '../../../base/index.js';
import { by, type ReadTransaction, type Store, type WriteTransaction } from '../../../store/index.js';
import { endOfRun } from '../../jobs/model/single-run.js';
import { nodeTrouble } from '../../data/model/index.js';
import { readingJob } from '../model/reading-jobs.js';

const POLL_MS = 250;

export interface LeaderJobDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
}

export interface LeaderJob {
  /** How the name of its service begins. */
  readonly name: string;
  readonly task: TaskSpec;
  /** Empty: as the task says. */
  readonly nodeId: string;
  /** Without it, `use` gets the task only when that has ended, or will never start. */
  readonly usesRunning?: boolean;
}

/** Runs a task once, outside all stacks, and removes it after `use`. */
export async function withLeaderJob<T>(
  deps: LeaderJobDeps,
  job: LeaderJob,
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

/** Returns its id. */
export function createJob(
  tx: WriteTransaction,
  { name, task, nodeId }: LeaderJob,
  { random, clock }: LeaderJobDeps,
): string {
  const id = newId(random);
  const spec = readingJob(`${name}-${id.slice(0, 8)}`, task, nodeId);
  const jobStatus = create(JobStatusSchema, {
    jobIteration: create(VersionSchema),
    lastExecution: timestampFromMs(clock.nowMs()),
  });
  tx.create('service', create(ServiceSchema, { id, spec, specVersion: {}, jobStatus }));
  return id;
}

export function removeJob(tx: WriteTransaction, id: string): void {
  if (tx.get('service', id) !== undefined) tx.remove('service', id);
}

/** The job's task once it has ended, or will never start. */
export function endedTask(
  tx: ReadTransaction,
  id: string,
  nodeId: string,
  nowMs: number,
): Task | 'removed' | undefined {
  const [job, node] = [tx.get('service', id), tx.get('node', nodeId)];
  if (job === undefined) return 'removed';
  // After an election, the scheduler can place the task only once its node has connected again.
  const sinceMs = nodeTrouble(node) === 'not connected' ? nowMs : Math.max(createdMs(job), node ? updatedMs(node) : 0);
  return endOfRun(tx.find('task', by.service(id)), nowMs - sinceMs);
}
