import { canceled, Code, invalid, orAborted, SwarmError } from '../../base/index.js';
import type { Executor, ExecutorTask } from './types.js';

/**
 * An executor whose tasks are calls of one function. A task completes when the function returns nothing or 0, and fails
 * when it throws or returns another exit code. The function must end when its signal aborts.
 */
export function inProcessExecutor(run: (task: ExecutorTask, signal: AbortSignal) => Promise<number | void>): Executor {
  if (typeof run !== 'function') throw invalid('inProcessExecutor: give it a function that runs one task');
  const calls = new Map<string, { readonly stop: AbortController; readonly result: Promise<number | void> }>();
  return {
    start(task) {
      if (calls.has(task.id)) return;
      const stop = new AbortController();
      const result = (async () => run(task, stop.signal))();
      // `wait` reports the failure, but may be called later.
      result.catch(() => undefined);
      calls.set(task.id, { stop, result });
    },
    async wait(task, signal) {
      const call = calls.get(task.id);
      if (call === undefined) throw new SwarmError(Code.NOT_FOUND, `task ${task.id} was not started in this process`);
      return orAborted(call.result, signal);
    },
    async stop(task) {
      const call = calls.get(task.id);
      call?.stop.abort(canceled('the task'));
      await call?.result.catch(() => undefined);
    },
    remove(task) {
      calls.delete(task.id);
    },
  };
}
