import type { Worker } from '../../../agent/worker.js';
import { taskName, taskState, TaskState, taskStateName, type TaskAccess } from '../../../api/index.js';
import { Code, invalid, refusal, SwarmError, type Logger } from '../../../base/index.js';
import type { TunnelHandler } from './tunnels.js';

/** Serves exec, attach, cp and port-forward, for the tasks of this node only. */
export function taskAccess(
  options: { readonly noExec?: boolean },
  deps: { readonly worker: Pick<Worker, 'tasks'>; readonly log: Logger },
): TunnelHandler<TaskAccess> {
  return ({ taskId, action }, input, signal) => {
    if (options.noExec === true) {
      const text =
        "the task's node refuses exec, attach, cp and port-forward: start its swarmd without --no-exec to allow them";
      throw new SwarmError(Code.PERMISSION_DENIED, text);
    }
    const found = [...deps.worker.tasks()].find(({ task }) => task.id === taskId);
    if (found === undefined) throw new SwarmError(Code.NOT_FOUND, `task ${taskId} is not on its node at the moment`);
    const { task, controller } = found;
    if (action.case === undefined) {
      throw invalid("action: missing, or newer than the swarmd of the task's node");
    }
    if (action.case === 'exec' && action.value.command.length === 0) {
      throw invalid('command: must name a program, such as sh');
    }
    const state = taskState(task);
    // A task that waits for its health check runs already.
    const isRunning = state === TaskState.STARTING || state === TaskState.RUNNING;
    const needsRunningTask =
      action.case === 'exec' || action.case === 'connect' || (action.case === 'attach' && !action.value.noStream);
    if (needsRunningTask && !isRunning) {
      const text = `task ${taskName(task)} does not run, it is ${taskStateName(state).toLowerCase()}`;
      throw refusal(`${text}: see swarmctl task why ${taskId}`);
    }
    if (controller?.access === undefined) {
      throw refusal(`task ${taskName(task)} has neither a container nor a process`);
    }
    deps.log.debug({ 'task.id': taskId, action: action.case }, 'a client reaches into a task');
    return controller.access(action, input, signal);
  };
}
