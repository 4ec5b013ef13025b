import { DataLoss_Kind, isRunnable, TaskState, taskState, type Task } from '../../../../api/index.js';
import { lossOfKind } from '../../../../specs/losses.js';
import { sameProgram } from '../../../../specs/task-dirty.js';
import { HOST_LABEL, hostsOf, routeKey } from '../../../proxy/model/labels.js';
import { routeId, siteStates } from '../../../proxy/model/site-states.js';
import { isRollback, problemWith, writtenServices, type Change, type Problem } from './change.js';

/**
 * Finds the working sites whose requests would go to another port of the same tasks. A new task must listen before it
 * gets requests, but running ones get them at once.
 */
export function movedPorts(change: Change): readonly Problem[] {
  if (isRollback(change.kind)) return [];
  return writtenServices(change).flatMap(({ name, old, next }) => {
    const stays = (task: Task): boolean =>
      task.serviceId === next.id &&
      isRunnable(task) &&
      taskState(task) === TaskState.RUNNING &&
      sameProgram(task.spec, next.spec?.task);
    return hostsOf(old?.spec).flatMap((host) => {
      const site = routeKey(host);
      const moved = hostsOf(next.spec).find((one) => routeKey(one) === site && one.port !== host.port);
      if (moved === undefined || (host.redirectTo ?? moved.redirectTo) !== undefined) return [];
      const { worked, failing } = siteStates(change.tx);
      const works = worked.includes(routeId(host)) && !failing.includes(routeId(host));
      if (!works || !sameProgram(old?.spec?.task, next.spec?.task) || !change.facts.tasks.some(stays)) return [];
      const text = `the requests for ${site} would move from port ${host.port} to ${moved.port}, although ${name} keeps its tasks`;
      const remedy = `unless they listen on both, leave port ${host.port} in ${HOST_LABEL}`;
      return problemWith(name, lossOfKind(DataLoss_Kind.OUTAGE, `${name}.port`, text, remedy));
    });
  });
}
