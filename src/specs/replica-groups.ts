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
  // Each task is read once, and not in each comparison.
  const [slots, times] = [tasks.map(read.slotOf), tasks.map(read.createdMs)];
  const order = [...tasks.keys()].sort(
    (a, b) => (slots[a] ?? 0) - (slots[b] ?? 0) || (times[b] ?? 0) - (times[a] ?? 0),
  );
  const sorted = order.map((at) => tasks[at] as T);
  return [...Map.groupBy(sorted, read.keyOf)].map(([key, own]) => {
    const live = own.filter(read.isLive);
    return { key, tasks: own, live, running: live.find(read.isRunning) };
  });
}

/**
 * Identifies a replica: by its slot, or by its node for a global service. A replicated job has a real slot 0, whose
 * next attempt may run on another node.
 */
export function keyOfReplica(slot: number, nodeId: string, isReplicatedJob: boolean): string {
  return slot === 0 && !isReplicatedJob ? nodeId : String(slot);
}
