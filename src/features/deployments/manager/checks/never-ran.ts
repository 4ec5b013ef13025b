import { nameOf, stackOf, TaskState, taskState, type Service, type Task } from '../../../../api/index.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { revisionsOf, serviceIn } from '../../../stacks/model/index.js';

/**
 * Whether a service has never started successfully, so that a change of it is a correction, and has nothing to lose.
 * False for a service without tasks, which may well have run.
 */
export function hasNeverRun(tx: ReadTransaction, service: Service): boolean {
  const tasks = tx.find('task', by.service(service.id));
  if (tasks.length === 0 || tasks.some(hasServed)) return false;
  return !revisionsOf(tx, stackOf(service.spec) ?? '').some(
    (revision) => revision.hasRun && serviceIn(revision, nameOf(service)) !== undefined,
  );
}

export function hasServed(task: Task): boolean {
  return [TaskState.RUNNING, TaskState.SHUTDOWN].includes(taskState(task));
}
