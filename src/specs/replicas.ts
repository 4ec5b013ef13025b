import {
  createdMs,
  hasEnded,
  hasFailed,
  isComplete,
  isRunnable,
  statusMs,
  TaskState,
  taskState,
  type Service,
  type Task,
} from '../api/index.js';
import type { Pace } from '../base/index.js';
import { groupReplicas, keyOfReplica, type ReplicaGroup } from './replica-groups.js';

/** When a replica counts as running. The more harm a false positive would do, the longer it must have run. */
export const THRESHOLDS = {
  /** `service create`, `update` and `scale` end when the service has kept its state for this long. */
  command: { steadyMs: 1_000 },
  /**
   * Programs often crash just after their start, so a task without a health check must last. Some crash until their
   * database is ready, so a deployment fails only after several ends of one replica. A first migration may take much
   * longer than its health check allows.
   */
  deployment: { steadyMs: 3_000, ends: 6, overdueMs: 600_000 },
  /** After this many recent ends of a replica, its task must last before a finding goes away. */
  finding: { steadyMs: 10_000, ends: 2, recentMs: 5 * 60_000 },
  /**
   * A revision is good after six times SwarmKit's time to monitor an update. A task that fails later in its life than
   * `earlyMs` says little about its spec, unless that happens again: a single failure may be a reboot of its node.
   */
  revision: { steadyMs: 30_000, earlyMs: 120_000, earlyAgainMs: 600_000 },
  /** A member of a replicated group that has crashed in a new version must run this long before the next one gets it. */
  member: { afterCrashMs: 120_000 },
} as const;

/** The replicas of so many tasks are worth keeping. */
const LONG_LIST = 256;

/** {@link pacedReplicasOf} groups the tasks of this many slots at once. */
const SLOTS_AT_ONCE = 1_000;

/** Of more replicas, an even sample of this size tells why they do not run. */
const SAMPLE_MAX = 200;

const NO_TASKS: readonly Task[] = [];

const groupedLists = new WeakMap<readonly Task[], readonly Replica[]>();

/** How one replica of a service is doing. */
export interface Replica extends ReplicaGroup<Task> {
  /** The tasks that ended without being stopped or removed. */
  readonly ends: readonly Task[];
}

/**
 * The list must not change afterwards. The store returns the same long list until one of its tasks changes, so the
 * rules that ask in a row share one result.
 */
export function replicasOf({ spec }: Service, tasks: readonly Task[]): readonly Replica[] {
  const isReplicatedJob = spec?.mode.case === 'replicatedJob';
  if (isReplicatedJob || tasks.length < LONG_LIST) return grouped(tasks, isReplicatedJob);
  const replicas = groupedLists.get(tasks) ?? grouped(tasks, false);
  groupedLists.set(tasks, replicas);
  return replicas;
}

/**
 * Prepares the tasks of a large service for a rule that cannot yield. Their replicas are then known, and they stand in
 * the order of their slots, in which memory is read much faster than in the order of their ids.
 */
export async function pregrouped(service: Service, tasks: readonly Task[], pace: Pace): Promise<readonly Task[]> {
  const replicas = await pacedReplicasOf(service, tasks, pace);
  const ordered: Task[] = [];
  await pace.inParts(replicas, (part) => ordered.push(...part.flatMap((replica) => replica.tasks)));
  groupedLists.set(ordered, replicas);
  return ordered;
}

/** Like {@link replicasOf}, but yields within a large service. */
export async function pacedReplicasOf(
  service: Service,
  tasks: readonly Task[],
  pace: Pace,
): Promise<readonly Replica[]> {
  const ranges: Record<number, Task[]> = {};
  await pace.inParts(tasks, (part) => {
    for (const task of part) (ranges[Math.floor(Number(task.slot) / SLOTS_AT_ONCE)] ??= []).push(task);
  });
  const replicas: Replica[] = [];
  for (const range of Object.values(ranges)) {
    for (const replica of replicasOf(service, range)) replicas.push(replica);
    if (pace.isDue(range.length)) await pace.rest();
  }
  return replicas;
}

/** All of a few replicas, or an even sample of many. */
export function sampleOf<T>(replicas: readonly T[]): readonly T[] {
  const step = Math.ceil(replicas.length / SAMPLE_MAX);
  return replicas.filter((_, at) => at % step === 0);
}

function grouped(tasks: readonly Task[], isReplicatedJob: boolean): readonly Replica[] {
  return groupReplicas(tasks, {
    keyOf: ({ slot, nodeId }) => keyOfReplica(Number(slot), nodeId, isReplicatedJob),
    slotOf: ({ slot }) => Number(slot),
    createdMs,
    isLive,
    isRunning: (task) => taskState(task) === TaskState.RUNNING,
  }).map(({ key, tasks: own, live, running }) => ({
    key,
    tasks: own,
    live,
    running,
    ends: live === own ? NO_TASKS : own.filter(hasEndedItself),
  }));
}

export function replicaKey({ spec }: Service, { slot, nodeId }: Task): string {
  return keyOfReplica(Number(slot), nodeId, spec?.mode.case === 'replicatedJob');
}

/** For how long the task has run; 0 if it does not. If the clock was set back, nothing may wait for it to catch up. */
export function uptimeMs(task: Task, nowMs: number): number {
  return taskState(task) === TaskState.RUNNING ? Math.abs(nowMs - statusMs(task)) : 0;
}

/** Should run or complete, and has not ended. */
export function isLive(task: Task): boolean {
  return isRunnable(task) && !hasEnded(task);
}

/** Ended without being stopped or removed. */
export function hasEndedItself(task: Task): boolean {
  return (isComplete(task) || hasFailed(task)) && task.desiredState <= TaskState.SHUTDOWN;
}
