import { createdMs, statusMs, TaskState, type Task } from '../../../api/index.js';

/** A failure is recent for this long. */
export const RECENT_MS = 5 * 60_000;

/** The tasks of one replica, newest first. */
export type Slot = readonly Task[];

/** The number, or the node for global services. */
export function slotKey({ slot, nodeId }: Task): string {
  return slot === 0n ? nodeId : String(slot);
}

export function slotsOf(tasks: readonly Task[]): ReadonlyMap<string, Slot> {
  const kept = tasks.filter(({ desiredState }) => desiredState < TaskState.REMOVE);
  const slots = Map.groupBy(kept, slotKey);
  for (const slot of slots.values()) slot.sort((a, b) => createdMs(b) - createdMs(a));
  return slots;
}

export function latestFirst(tasks: readonly Task[]): readonly Task[] {
  return tasks.toSorted((a, b) => statusMs(b) - statusMs(a));
}
