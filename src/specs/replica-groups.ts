// This file imports nothing, so that the dashboard's page can use it with its rows instead of messages.

/** How the tasks of a service are read. */
export interface TaskReader<T> {
  /** See {@link keyOfReplica}. */
  readonly keyOf: (task: T) => string;
  readonly slotOf: (task: T) => number;
  readonly createdMs: (task: T) => number;
  readonly isLive: (task: T) => boolean;
  readonly isRunning: (task: T) => boolean;
}

/** The tasks of one replica. All lists have the newest task first. */
export interface ReplicaGroup<T> {
  /** The number of its slot, or the id of its node if the service has one task on each. */
  readonly key: string;
  readonly tasks: readonly T[];
  /** The tasks that should run or complete, and have not ended. An update may have two. */
  readonly live: readonly T[];
  /** The live task that runs. */
  readonly running: T | undefined;
}

/** Groups the tasks of one service into its replicas, in the order of their slots. */
export function groupReplicas<T>(tasks: readonly T[], read: TaskReader<T>): readonly ReplicaGroup<T>[] {
  const groups: ReplicaGroup<T>[] = [];
  const add = (own: readonly T[], key: string): void => {
    const live = own.every(read.isLive) ? own : own.filter(read.isLive);
    groups.push({ key, tasks: own, live, running: live.find(read.isRunning) });
  };
  // An object lists its integer keys in ascending order, so the slots need no sorting.
  for (const inSlot of Object.values(Object.groupBy(tasks, read.slotOf)) as T[][]) {
    if (inSlot.length === 1) add(inSlot, read.keyOf(inSlot[0] as T));
    else Map.groupBy(newestFirst(inSlot, read), read.keyOf).forEach(add);
  }
  return groups;
}

/** Reads each task's time once, and not in each comparison. */
function newestFirst<T>(tasks: readonly T[], read: TaskReader<T>): readonly T[] {
  const timed = tasks.map((task) => ({ task, ms: read.createdMs(task) }));
  return timed.sort((a, b) => b.ms - a.ms).map(({ task }) => task);
}

/**
 * Identifies a replica: by its slot, or by its node for a global service. A replicated job has a real slot 0, whose
 * next attempt may run on another node.
 */
export function keyOfReplica(slot: number, nodeId: string, isReplicatedJob: boolean): string {
  return slot === 0 && !isReplicatedJob ? nodeId : String(slot);
}
