import { isOnNode, TaskState, type Task } from '../../api/index.js';
import { replicas } from './mode.js';
import type { RestartHistory } from './restart-history.js';
import { inOrderOfKeeping, type ScaledService } from './slot-order.js';
import { groupTasks, updatableTasks, type Slot } from './slot.js';

/** Changes that bring a replicated service to its number of replicas. */
export interface ReplicatedPlan {
  /** Slots that stay. The updater checks whether they match the service. */
  readonly keep: readonly Slot[];
  /** Numbers of slots to fill with a new task. */
  readonly create: readonly bigint[];
  /** The earlier tasks of the slots to fill that were told to stop, as when a user has deleted their replacement. */
  readonly stopping: readonly Task[];
  /** More slots are missing than one pass creates. */
  readonly incomplete: boolean;
  /** Slots to remove, with their history. Remaining history could later be mistaken for a replica that has ended. */
  readonly remove: readonly Slot[];
  /** History of slots that are no longer used. */
  readonly discard: readonly Task[];
}

/** Compares a service's tasks with the number of replicas. Creates at most `createdMax` tasks. */
export function planReplicated(scaled: ScaledService, history: RestartHistory, createdMax: number): ReplicatedPlan {
  const { service, tasks } = scaled;
  // Maps are much slower with bigints.
  const live = new Map<number, Slot>();
  const dead = new Map<number, Slot>();
  const slots = groupTasks(tasks, (task) => Number(task.slot));
  for (const [number, slot] of slots) {
    const updatable = updatableTasks(slot, service, history);
    if (updatable === undefined) dead.set(number, slot);
    else live.set(number, updatable);
  }
  const wanted = replicas(service);
  const ordered = wanted < live.size ? inOrderOfKeeping(live.values(), scaled) : [...live.values()];
  const missing = wanted - live.size;
  const halted = [...dead].filter(([, slot]) => slot.some(isResumable)).map(([number]) => number);
  const create = freeNumbers(live, halted, Math.min(missing, createdMax));
  const earlier = create.flatMap((number) => dead.get(number) ?? []);
  // A slot that is used again keeps its history.
  for (const number of create) dead.delete(number);
  return {
    keep: ordered.slice(0, wanted),
    create: create.map(BigInt),
    stopping: earlier.filter((task) => task.desiredState === TaskState.SHUTDOWN && isOnNode(task)),
    incomplete: missing > create.length,
    remove: ordered.slice(wanted).map((slot) => slots.get(Number(slot[0].slot)) ?? slot),
    discard: [...dead.values()].flat(),
  };
}

function isResumable({ wasHalted, desiredState }: Task): boolean {
  return wasHalted === true && desiredState < TaskState.REMOVE;
}

// Slots are numbered from 1; gaps are filled first. Stopped replicas keep their numbers, which may name their volumes.
function freeNumbers(used: ReadonlyMap<number, Slot>, halted: readonly number[], count: number): readonly number[] {
  const free = new Set(halted.toSorted((a, b) => a - b).slice(0, Math.max(0, count)));
  for (let number = 1; free.size < count; number++) if (!used.has(number)) free.add(number);
  return [...free];
}
