import type { ServiceRow, TaskRow } from './rows.js';
import { hasEnded, isLive, STATE } from './task-kind.js';

const NONE: readonly TaskRow[] = [];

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
}

/** Groups the tasks of a service by slot, and counts them. */
export function summarize(service: ServiceRow, tasks: Iterable<TaskRow>): ServiceSummary {
  const isJob = service.mode === 'replicated-job' || service.mode === 'global-job';
  const places = new Map<string, TaskRow[]>();
  for (const task of tasks) {
    if (isJob && (task.iteration ?? 0) !== (service.iteration ?? 0)) continue;
    // The slots of a job begin at 0.
    const key = service.mode === 'replicated-job' ? String(task.slot) : slotOf(task);
    const place = places.get(key);
    if (place === undefined) places.set(key, [task]);
    else place.push(task);
  }
  const slots = [...places].map(([key, place]) => slotFrom(key, place)).toSorted(bySlot);
  // A slot that the service no longer has still shows its ended task for a while.
  const live = slots.filter(({ present }) => isLive(present));
  const done = isJob ? slots.filter(({ present }) => present.state === STATE.complete).length : 0;
  const isReplicated = service.mode === 'replicated' || service.mode === 'replicated-job';
  return {
    wanted: isReplicated ? service.replicas : live.length + done,
    running: live.filter(({ present }) => present.state === STATE.running).length,
    done,
    renewed: live.filter(({ present }) => present.version >= service.version && present.state === STATE.running).length,
    slots,
  };
}

/** The slot of a task, or its node for global services. */
export function slotOf({ slot, node }: TaskRow): string {
  return slot === 0 && node !== '' ? node : String(slot);
}

function slotFrom(key: string, tasks: readonly TaskRow[]): Slot {
  const [only] = tasks;
  // Fast path for nearly all slots of a large swarm.
  if (tasks.length === 1 && only?.state === STATE.running) {
    return { key, present: only, earlier: NONE };
  }
  // If an update starts the new task first, the old one still does the work meanwhile.
  const [present, ...earlier] = tasks.toSorted((a, b) => rank(b) - rank(a) || b.madeMs - a.madeMs || b.atMs - a.atMs);
  if (present === undefined) throw new Error('a slot has a task');
  return { key, present, earlier: earlier.toSorted((a, b) => b.madeMs - a.madeMs) };
}

/** Wanted tasks come first, then others that still exist, then ended ones. */
function rank(task: TaskRow): number {
  if (isLive(task)) return task.state === STATE.running ? 3 : 2;
  return hasEnded(task) ? 0 : 1;
}

function bySlot(a: Slot, b: Slot): number {
  return a.present.slot - b.present.slot || (a.key < b.key ? -1 : 1);
}
