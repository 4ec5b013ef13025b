import { createdMs, type Task } from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';

/** Sorts tasks by service, slot, node (for global services) and age, newest first. */
export function compareTasks(a: Task, b: Task): number {
  return (
    compareTexts(a.serviceAnnotations?.name ?? '', b.serviceAnnotations?.name ?? '') ||
    compareTexts(a.serviceId, b.serviceId) ||
    Number(a.slot - b.slot) ||
    (a.slot === 0n ? compareTexts(a.nodeId, b.nodeId) : 0) ||
    createdMs(b) - createdMs(a) ||
    compareTexts(a.id, b.id)
  );
}
