import { hasFailed, statusMs, taskReason, taskState, TaskState, type Task } from '../../../api/index.js';
import { Code, SwarmError, type Clock } from '../../../base/index.js';
import { THRESHOLDS } from '../../../specs/replicas.js';

/** Tells from repeated listings of a service's tasks whether it stays up on restored files. */
export class CrashWatch {
  /** The swarm keeps only the last few tasks of a replica. */
  readonly #failed = new Map<string, Task>();
  /** These may only have waited for a database that was restored later. */
  #earlier: ReadonlySet<string> | undefined;
  #running = { ids: '', sinceMs: 0 };

  constructor(
    private readonly switchedMs: number,
    private readonly clock: Clock,
  ) {}

  get lastFailed(): Task | undefined {
    return [...this.#failed.values()].sort((a, b) => statusMs(a) - statusMs(b)).at(-1);
  }

  /** @throws SwarmError Aborted once a replica has failed as often as would fail a deployment. */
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
    const [ids, nowMs] = [running.sort().join(), this.clock.monotonicMs()];
    if (ids !== this.#running.ids) this.#running = { ids, sinceMs: nowMs };
    return nowMs - this.#running.sinceMs >= THRESHOLDS[last === undefined ? 'deployment' : 'finding'].steadyMs;
  }
}
