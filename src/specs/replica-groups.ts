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
  const add = (own: readonly T[]): void => {
    const live = own.every(read.isLive) ? own : own.filter(read.isLive);
    groups.push({ key: read.keyOf(own[0] as T), tasks: own, live, running: live.find(read.isRunning) });
  };
  // An object lists such keys in order, and is much faster than a map.
  const slots: Record<number, T[]> = {};
  for (const task of tasks) {
    const slot = read.slotOf(task);
    if (slots[slot] === undefined) slots[slot] = [task];
    else slots[slot].push(task);
  }
  for (const inSlot of Object.values(slots)) {
    if (inSlot.length > 1) inSlot.sort((a, b) => read.createdMs(b) - read.createdMs(a));
    // Only slot 0 can have several replicas.
    if (inSlot === slots[0]) Map.groupBy(inSlot, read.keyOf).forEach(add);
    else add(inSlot);
  }
  return groups;
}

/**
 * Identifies a replica: by its slot, or by its node for a global service. A replicated job has a real slot 0, whose
 * next attempt may run on another node.
 */
export function keyOfReplica(slot: number, nodeId: string, isReplicatedJob: boolean): string {
  return slot === 0 && !isReplicatedJob ? nodeId : String(slot);
}
