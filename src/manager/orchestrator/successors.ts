import { isStandingBy, TaskState, taskState, type Task } from '../../api/index.js';
import { asksToStartFirst, isSpread } from '../../specs/update-order.js';
import { by, type Batch, type ReadTransaction, type WriteTransaction } from '../../store/index.js';
import type { PortWaitRule } from './deps.js';
import type { Slot } from './slot.js';
import { isUp } from './task.js';

/** Stores a new task with what the scheduler and its node must know about the tasks that run already. */
export function addTask(tx: WriteTransaction, task: Task, portWaitRule: PortWaitRule | undefined): void {
  const predecessorId = predecessorOf(tx, task)?.id;
  const made = predecessorId === undefined ? task : { ...task, predecessorId };
  tx.create('task', portWaitRule?.(tx, made) ?? made);
}

/** Updates the tasks that still wait for a port, because the correction of a service's label replaces no task. */
export function correctPortWaits(batch: Batch, slots: readonly Slot[], portWaitRule: PortWaitRule | undefined): void {
  const waits = (task: Task): boolean => task.portWait !== undefined && taskState(task) < TaskState.RUNNING;
  for (const { id } of slots.flatMap((slot) => slot.filter(waits))) {
    batch.update((tx) => {
      const task = tx.get('task', id);
      const corrected = task && portWaitRule?.(tx, task);
      if (corrected !== undefined && corrected !== task) tx.update('task', corrected);
    });
  }
}

function predecessorOf(tx: ReadTransaction, task: Task): Task | undefined {
  const service = tx.get('service', task.serviceId);
  if (service === undefined || !isSpread(service) || !asksToStartFirst(service) || isStandingBy(task)) return undefined;
  return tx.find('task', by.slot(service.id, task.slot)).find(isUp);
}
