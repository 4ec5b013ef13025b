// How the deployments feature tells the proxy to divide a service's requests between two versions.
import type { Resource, Service, Task } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';

export interface Split {
  readonly isNew: (task: Task) => boolean;
  /** Whether the task gets only URL checks so far. */
  readonly isJoining: (task: Task) => boolean;
  /** From 0 to 1, given the numbers of tasks that may get requests. */
  readonly shareOfNew: (newTasks: number, oldTasks: number) => number;
}

/** What a release needs of the proxy. */
export interface ReleaseNeeds {
  readonly countPeriodMs: number;
  readonly split?: Split | undefined;
}

export interface Releases {
  /** Whether a change of this resource may change the needs of a release. */
  readonly concerns: (resource: Resource) => boolean;
  readonly needsOf: (tx: ReadTransaction, service: Service) => ReleaseNeeds | undefined;
}

/** The weights of a balancer add up to about this. It is large, because rounding would make the turns even again. */
const WEIGHT_SUM = 1_000_000;

/** The weight of each of these tasks, by its id. Joining tasks get requests only if no other task does. */
export function weightsOf(tasks: readonly Task[], split: Split): ReadonlyMap<string, number> {
  const admitted = tasks.filter((task) => !split.isJoining(task));
  const serving = admitted.length > 0 ? admitted : tasks;
  const newTasks = serving.filter(split.isNew).length;
  const oldTasks = serving.length - newTasks;
  const share = split.shareOfNew(newTasks, oldTasks);
  return new Map(
    serving.map((task) => [
      task.id,
      Math.ceil(WEIGHT_SUM * (split.isNew(task) ? share / newTasks : (1 - share) / oldTasks)),
    ]),
  );
}
