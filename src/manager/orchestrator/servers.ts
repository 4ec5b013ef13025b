import { containerOfSpec, createdMs, TaskState, taskState, type Service, type Task } from '../../api/index.js';
import { mayRunOnce } from '../../specs/completion.js';
import { asksToStartFirst } from '../../specs/update-order.js';

/**
 * Whether an update puts the task in the place of one that was meant to continue. Then an end with 0 is a failure, such
 * as a wrong command that prints its usage.
 */
export function replacesServer(service: Service, slot: readonly Task[], taskId: string): boolean {
  const others = slot.filter(({ id }) => id !== taskId).sort((a, b) => createdMs(a) - createdMs(b));
  const last = others.find((task) => taskState(task) === TaskState.RUNNING) ?? others.at(-1);
  if (last === undefined || (taskState(last) !== TaskState.RUNNING && taskState(last) !== TaskState.SHUTDOWN))
    return false;
  // The old task of a service that runs once may only have hung, so more evidence is needed that it is a server.
  return !mayRunOnce(service) || looksLikeServer(service);
}

function looksLikeServer(service: Service): boolean {
  const [test = 'NONE'] = containerOfSpec(service.spec?.task)?.healthcheck?.test ?? [];
  return test !== 'NONE' || (service.spec?.endpoint?.ports.length ?? 0) > 0 || asksToStartFirst(service);
}
