import type { Task, TaskStatus } from '../api/index.js';
import { WakeUp, errorText, sleep } from '../base/index.js';
import type { Clock, Component, Logger } from '../base/index.js';
import type { AgentDatabase, DatabaseWrite } from './database.js';

/** Tasks written in one transaction: about 10 ms of encoding. */
const TASKS_PER_COMMIT = 256;
/** Wait before the next attempt to write, in milliseconds. */
const RETRY_MS = 1000;

/** The newest changes of one task that wait to be written. */
class Pending {
  deleted = false;
  task: Task | undefined;
  status: TaskStatus | undefined;
  unassigned: boolean | undefined;
  /** Whether task and status were announced already, although they could not be stored. */
  told: boolean | undefined;

  constructor(readonly taskId: string) {}
}

export interface JournalDeps {
  readonly database: AgentDatabase;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called once a status is stored. Also called when that failed, because the cluster must learn it anyway. */
  readonly onStatus: (taskId: string, status: TaskStatus) => void;
  /** Called once a task is stored. Also called when that failed, because the task must run anyway. */
  readonly onTask: (taskId: string) => void;
}

/**
 * Writes changes in the background. Each transaction takes what is waiting, and only the newest change of each task, so
 * that the number of tasks bounds the queue.
 */
export class Journal implements Component {
  #pending = new Map<string, Pending>();
  readonly #wakeUp = new WakeUp();
  readonly #deps: JournalDeps;

  constructor(deps: JournalDeps) {
    this.#deps = deps;
  }

  putTask(task: Task): void {
    const pending = this.#changed(task.id);
    pending.task = task;
    pending.unassigned = false;
  }

  putStatus(taskId: string, status: TaskStatus): void {
    const pending = this.#changed(taskId);
    pending.status = status;
    pending.told = false;
  }

  /** Marks the start of the task's removal. If that is interrupted, the next start continues it. */
  unassign(taskId: string): void {
    this.#changed(taskId).unassigned = true;
  }

  delete(taskId: string): void {
    const pending = new Pending(taskId);
    pending.deleted = true;
    this.#pending.set(taskId, pending);
    this.#wakeUp.notify();
  }

  /** Writes until the signal aborts, then writes the rest. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      while (!signal.aborted) {
        await this.#wakeUp.wait(signal);
        while (this.#pending.size > 0) {
          const large = this.#pending.size > TASKS_PER_COMMIT;
          if (!(await this.#commit())) await sleep(this.#deps.clock, RETRY_MS, signal);
          else if (large) await sleep(this.#deps.clock, 0, signal);
        }
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    while (this.#pending.size > 0 && (await this.#commit()));
  }

  /** The waiting changes of a task, for the caller to add one. */
  #changed(taskId: string): Pending {
    let pending = this.#pending.get(taskId);
    if (pending === undefined) {
      pending = new Pending(taskId);
      this.#pending.set(taskId, pending);
    }
    this.#wakeUp.notify();
    return pending;
  }

  #take(): readonly Pending[] {
    const waiting = this.#pending;
    if (waiting.size <= TASKS_PER_COMMIT) {
      this.#pending = new Map();
      return [...waiting.values()];
    }
    const batch: Pending[] = [];
    for (const pending of waiting.values()) {
      if (batch.length >= TASKS_PER_COMMIT) break;
      batch.push(pending);
      waiting.delete(pending.taskId);
    }
    return batch;
  }

  async #commit(): Promise<boolean> {
    const batch = this.#take();
    let stored = true;
    try {
      await this.#deps.database.commit(writesOf(batch));
    } catch (error) {
      stored = false;
      this.#deps.log.error({ error: errorText(error) }, 'cannot write the task database, will retry');
      for (const pending of batch) this.#restore(pending);
    }
    for (const { taskId, task, status, told } of batch) {
      if (task !== undefined && told !== true) this.#deps.onTask(taskId);
      if (status !== undefined && told !== true) this.#deps.onStatus(taskId, status);
    }
    return stored;
  }

  /** Queues a failed write again. Newer changes win. */
  #restore(failed: Pending): void {
    const { taskId } = failed;
    const newer = this.#pending.get(taskId);
    if (newer?.deleted === true) return;
    this.#pending.set(taskId, {
      taskId,
      deleted: failed.deleted,
      task: newer?.task ?? failed.task,
      status: newer?.status ?? failed.status,
      unassigned: newer?.unassigned ?? failed.unassigned,
      told: newer?.told ?? true,
    });
  }
}

function writesOf(batch: readonly Pending[]): DatabaseWrite[] {
  const writes: DatabaseWrite[] = [];
  for (const { taskId, deleted, task, status, unassigned } of batch) {
    if (deleted) writes.push({ kind: 'delete', taskId });
    if (task !== undefined) writes.push({ kind: 'task', task });
    if (status !== undefined) writes.push({ kind: 'status', taskId, status });
    if (unassigned === true) writes.push({ kind: 'unassign', taskId });
  }
  return writes;
}
