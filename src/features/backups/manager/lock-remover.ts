import { containerOfSpec, isComplete, statusMs, type Task, type TaskSpec } from '../../../api/index.js';
import { backOffMs, isSwarmError, within, type Component, type Isolation, type Logger } from '../../../base/index.js';
import { by, runReconciler, type ReadTransaction, type Reconciler } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { nodeTrouble } from '../../data/model/index.js';
import { jobNode, type LeaderJobDeps } from '../../jobs/manager/leader-jobs.js';
import { whyNotComplete } from '../../jobs/model/single-run.js';
import { mayHaveLeftLock, unlockingTask } from '../model/stale-locks.js';
import { withLeaderJob } from './leader-job.js';

/**
 * After this time a lock counts as stale, and the next backup removes it anyway. Source: restic's `StaleLockTimeout`.
 */
const STALE_MS = 30 * 60_000;

/** The limit for an unlock job. It covers a pull of restic's image, and the script's own limits. */
const JOB_MS_MAX = 10 * 60_000;

/** The delays after a failed unlock. After a power cut, the repository may come back later than the node. */
const RETRY = { factorMs: 10_000, maxMs: 5 * 60_000 };

/** A task whose lock may still be there. Its times are on the monotonic clock. */
interface DeadTask {
  /** A copy is kept here, because the store may have deleted the task by now. */
  readonly task: Task;
  readonly untilMs: number;
  dueMs: number;
  failures: number;
}

/** Removes the restic locks of the swarm's own tasks that were killed, so that the next backup need not wait. */
export class LockRemover implements Component {
  readonly #dead = new Map<string, DeadTask>();

  constructor(private readonly deps: LeaderJobDeps & { readonly log: Logger }) {}

  run(signal: AbortSignal): Promise<void> {
    const begin = (tx: ReadTransaction): Reconciler => {
      for (const task of tx.find('task', by.all()).filter(mayHaveLeftLock)) this.#note(task);
      return {
        tables: ['task'],
        filter: (event) => event.table === 'task' && event.kind === 'update' && mayHaveLeftLock(event.object),
        observe: (event) => void (event.table === 'task' && this.#note(event.object)),
        act: (_pace, isolation) => this.#reconcile(isolation, signal),
      };
    };
    return runReconciler(begin, this.deps, signal);
  }

  #note(task: Task): void {
    const { clock } = this.deps;
    const ageMs = clock.nowMs() - statusMs(task);
    if (this.#dead.has(task.id) || ageMs >= STALE_MS) return;
    const nowMs = clock.monotonicMs();
    this.#dead.set(task.id, { task, untilMs: nowMs + STALE_MS, dueMs: nowMs, failures: 0 });
  }

  async #reconcile(isolation: Isolation, signal: AbortSignal): Promise<number | undefined> {
    const { clock } = this.deps;
    for (const [id, dead] of this.#dead) {
      if (clock.monotonicMs() >= dead.untilMs) this.#dead.delete(id);
      else if (clock.monotonicMs() >= dead.dueMs) {
        const isDone = await isolation.run(id, () => this.#unlock(dead.task, signal));
        const retryMs = clock.monotonicMs() + backOffMs(++dead.failures, RETRY);
        dead.dueMs = isDone === true ? dead.untilMs : retryMs;
      }
    }
    return this.#dead.size === 0 ? undefined : Math.min(...[...this.#dead.values()].map(({ dueMs }) => dueMs));
  }

  /** Runs an unlock job. Returns true if it has succeeded or can never run, and false if it must be tried again. */
  async #unlock(dead: Task, signal: AbortSignal): Promise<boolean> {
    const { store, clock, log } = this.deps;
    const task = unlockingTask(dead);
    if (task === undefined || !store.view((tx) => hasReferences(tx, task))) return true;
    if (store.view((tx) => isHeld(tx.find('cluster', by.all())[0]))) return false;
    const job = { name: 'swarmkit-unlock', task, nodeId: store.view((tx) => nodeFor(tx, task, dead.nodeId)) };
    const errorOf = async (ended: Task): Promise<string> => (isComplete(ended) ? '' : whyNotComplete(ended));
    const error = await within(clock, JOB_MS_MAX, signal, (limited) =>
      withLeaderJob(this.deps, job, errorOf, limited),
    ).catch((cause: unknown) => {
      if (signal.aborted || !isSwarmError(cause)) throw cause;
      return cause.message;
    });
    if (error === '') log.info({ 'task.id': dead.id }, 'removed the repository locks of a task that was killed');
    else log.warn({ 'task.id': dead.id, error }, 'cannot remove the repository locks of a killed task, will retry');
    return error === '';
  }
}

/** Whether the task's secrets, configs and networks still exist. They may have gone with their stack. */
function hasReferences(tx: ReadTransaction, task: TaskSpec): boolean {
  const { secrets = [], configs = [] } = containerOfSpec(task) ?? {};
  return (
    secrets.every(({ secretId }) => tx.get('secret', secretId) !== undefined) &&
    configs.every(({ configId }) => tx.get('config', configId) !== undefined) &&
    task.networks.every(({ target }) => tx.get('network', target) !== undefined)
  );
}

/**
 * The node for an unlock job. The killed task's node is preferred: it has the image, and it may be the only node with a
 * mounted repository.
 */
function nodeFor(tx: ReadTransaction, task: TaskSpec, nodeId: string): string {
  const hasMounts = (containerOfSpec(task)?.mounts.length ?? 0) > 0;
  if (hasMounts || nodeTrouble(tx.get('node', nodeId)) === undefined) return nodeId;
  return jobNode(tx, nodeId)?.id ?? nodeId;
}
