import { hasFailed, statusMs, taskReason, taskState, TaskState, type Task } from '../../../api/index.js';
import { Code, SwarmError, type Clock } from '../../../base/index.js';
import { THRESHOLDS } from '../../../specs/replicas.js';

/** Tells from repeated listings of a service's tasks whether it stays up on restored files. */
export class CrashWatch {
  /**
   * The failed tasks seen so far, by id. They are collected here, because the swarm keeps only a replica's last few.
   */
  readonly #failed = new Map<string, Task>();
  /**
   * The ids of the tasks that had failed before the first listing. They do not count towards the limit, because they
   * may only have lacked a database that was restored later.
   */
  #earlier: ReadonlySet<string> | undefined;
  /** The ids of the running tasks, and since when they have been the same. */
  #running = { ids: '', sinceMs: 0 };

  constructor(
    private readonly switchedMs: number,
    private readonly clock: Clock,
  ) {}

  get lastFailed(): Task | undefined {
    return [...this.#failed.values()].sort((a, b) => statusMs(a) - statusMs(b)).at(-1);
  }

  /**
   * Whether the same tasks have been running for long enough.
   * @throws SwarmError Aborted once a replica has failed as often as would fail a deployment.
   */
  isSteady(tasks: readonly Task[]): boolean {
    for (const task of tasks) if (hasFailed(task) && statusMs(task) > this.switchedMs) this.#failed.set(task.id, task);
    const earlier = (this.#earlier ??= new Set(this.#failed.keys()));
    const last = this.lastFailed;
    const ends = [...this.#failed.values()].filter(({ id, slot }) => slot === last?.slot && !earlier.has(id));
    if (last !== undefined && ends.length >= THRESHOLDS.deployment.ends) {
      const service = `service ${last.serviceAnnotations?.name}`;
      throw new SwarmError(Code.ABORTED, `the data are restored, but ${service} keeps failing: ${taskReason(last)}`);
    }
    const running = tasks.filter((task) => taskState(task) === TaskState.RUNNING).map(({ id }) => id);
    const ids = running.sort().join();
    const nowMs = this.clock.monotonicMs();
    if (ids !== this.#running.ids) this.#running = { ids, sinceMs: nowMs };
    return nowMs - this.#running.sinceMs >= THRESHOLDS[last === undefined ? 'deployment' : 'finding'].steadyMs;
  }
}
