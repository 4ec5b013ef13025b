import type { ContainerFiles } from '../../../agent/exec/index.js';
import { createdMs, hasEnded, type Task } from '../../../api/index.js';
import {
  backOffMs,
  errorText,
  OneAtATime,
  reportBug,
  sleep,
  WakeUp,
  type Clock,
  type FeatureLog,
} from '../../../base/index.js';
import { keepsOwnFiles } from '../model/ended-containers.js';

/** An attempt may read the whole container, and usually fails for lack of disk space. */
const BACK_OFF = { factorMs: 5_000, maxMs: 30 * 60_000 };

interface OwnFilesDeps {
  readonly files: Pick<ContainerFiles, 'setAside'>;
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** Has the files outside the volumes of ended tasks set aside: soon after their end, and at the latest at their removal. */
export class OwnFilesKeeper {
  /** The ended tasks that are still to be looked at, by id. */
  readonly #due = new Map<string, Task>();
  /** The ids of the services of which a removal waits for a copy. */
  readonly #waiting = new Set<string>();
  readonly #wakeUp = new WakeUp();
  readonly #turns = new OneAtATime();

  constructor(private readonly deps: OwnFilesDeps) {}

  observe(task: Task): void {
    if (!hasEnded(task) || !keepsOwnFiles(task)) return;
    this.#due.set(task.id, task);
    this.#wakeUp.notify();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    for (let failures = 0; ; ) {
      const tasks = [...this.#due.values()].sort((a, b) => createdMs(a) - createdMs(b));
      for (const task of tasks) if (await this.#trySetAside(task, signal)) this.#due.delete(task.id);
      failures = tasks.some(({ id }) => this.#due.has(id)) ? failures + 1 : 0;
      if (failures === 0) await this.#wakeUp.wait(signal);
      else await sleep(clock, backOffMs(failures, BACK_OFF), signal);
    }
  }

  /**
   * Resolves when the container may be removed, or the agent ends. If the copy fails, the container stays until it
   * succeeds. Only one container of each service waits, or a service that keeps crashing would fill the disk.
   */
  async beforeRemoval(task: Task, signal: AbortSignal): Promise<void> {
    this.#due.delete(task.id);
    if (!keepsOwnFiles(task)) return;
    try {
      if ((await this.#trySetAside(task, signal)) || this.#waiting.has(task.serviceId)) return;
      this.#waiting.add(task.serviceId);
      let failures = 0;
      do await sleep(this.deps.clock, backOffMs(++failures, BACK_OFF), signal);
      while (!(await this.#trySetAside(task, signal)));
      this.#waiting.delete(task.serviceId);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async #trySetAside(task: Task, signal: AbortSignal): Promise<boolean> {
    const { files, log } = this.deps;
    try {
      const volume = await this.#turns.run(() => files.setAside(task, signal));
      if (volume !== undefined) log.info({ 'task.id': task.id, volume }, 'set aside the files of an ended task');
      return true;
    } catch (error) {
      signal.throwIfAborted();
      reportBug(log, error);
      log.warn({ 'task.id': task.id, error: errorText(error) }, 'cannot set aside the files of a task, will retry');
      return false;
    }
  }
}
