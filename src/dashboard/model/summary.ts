import { groupReplicas, keyOfReplica, type ReplicaGroup } from '../../specs/replica-groups.js';
import type { ServiceRow, TaskRow } from './rows.js';
import { hasEnded, isLive, STATE } from './task-kind.js';

/** The place of one replica: its current task, and earlier ones. */
export interface Slot {
  /** Number of the slot, or the node's id for a global service. */
  readonly key: string;
  readonly present: TaskRow;
  /** Newest first. */
  readonly earlier: readonly TaskRow[];
}

export interface ServiceSummary {
  readonly wanted: number;
  readonly running: number;
  /** Tasks of a job that ended successfully. */
  readonly done: number;
  /** Number of wanted tasks that already have the newest spec. */
  readonly renewed: number;
  readonly slots: readonly Slot[];
  readonly isStopped?: boolean;
}

/** Counts the replicas of a service. Of a job, only the current run counts. */
export function summarize(service: ServiceRow, tasks: Iterable<TaskRow>): ServiceSummary {
  const isJob = service.mode === 'replicated-job' || service.mode === 'global-job';
  const counted = [...tasks].filter(({ iteration = 0 }) => !isJob || iteration === (service.iteration ?? 0));
  const replicas = groupReplicas(counted, {
    keyOf: ({ slot, node }) => keyOfReplica(slot, node, service.mode === 'replicated-job'),
    slotOf: ({ slot }) => slot,
    createdMs: ({ madeMs }) => madeMs,
    isLive,
    isRunning: ({ state }) => state === STATE.running,
  });
  const slots = replicas.map(slotFrom).sort((a, b) => a.present.slot - b.present.slot || (a.key < b.key ? -1 : 1));
  const running = replicas.flatMap((replica) => replica.running ?? []);
  const done = isJob ? slots.filter(({ present }) => present.state === STATE.complete).length : 0;
  const isReplicated = service.mode === 'replicated' || service.mode === 'replicated-job';
  return {
    // A slot that the service no longer has still shows its ended task for a while.
    wanted: isReplicated ? service.replicas : replicas.filter(({ live }) => live.length > 0).length + done,
    running: running.length,
    done,
    renewed: running.filter(({ version }) => version >= service.version).length,
    slots,
    ...(service.isStopped === true && { wanted: 0, isStopped: true }),
  };
}

/** The slot of a task, or its node for global services. */
export function slotOf({ slot, node }: TaskRow): string {
  return keyOfReplica(slot, node, false) || '0';
}

/** If an update starts the new task first, the old one still does the work meanwhile. */
function slotFrom({ key, tasks, live, running }: ReplicaGroup<TaskRow>): Slot {
  const present = running ?? live[0] ?? tasks.find((task) => !hasEnded(task)) ?? tasks[0];
  if (present === undefined) throw new Error('a slot has a task');
  return { key: key || '0', present, earlier: tasks.filter((task) => task !== present) };
}
