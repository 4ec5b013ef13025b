import { create, durationFromMs, TaskSchema } from '../../api/index.js';
import { HOUR_MS, NEVER } from '../../base/index.js';
import { ExitError, type Controller, type Executor as AgentExecutor } from '../exec/index.js';
import type { Executor, ExecutorTask } from './types.js';

const NO_DEPENDENCIES = { secret: () => undefined, config: () => undefined, volume: () => undefined };

/** One of our executors in the shape that programs write, for the check of the contract. It adds no behaviour. */
export function asCustom(ours: AgentExecutor): Executor {
  const controllers = new Map<string, Controller>();
  const controllerOf = ({ id, image, command, serviceName }: ExecutorTask): Controller => {
    // The signal of `stop` ends the grace period.
    const value = { image, command: [...command], stopGracePeriod: durationFromMs(HOUR_MS) };
    const spec = { runtime: { case: 'container', value } } as const;
    const task = create(TaskSchema, { id, nodeId: 'node1', slot: 1n, serviceAnnotations: { name: serviceName }, spec });
    const controller = controllers.get(id) ?? ours.controller(task, NO_DEPENDENCIES);
    controllers.set(id, controller);
    return controller;
  };
  return {
    keepsTasks: true,
    prepare: (task, signal) => controllerOf(task).prepare(signal),
    start: async (task, signal) => void (await controllerOf(task).start(signal)),
    wait: (task, signal) =>
      controllerOf(task)
        .wait(signal)
        .catch((error: unknown) => (error instanceof ExitError ? error.exitCode : Promise.reject(error))),
    stop: (task, graceOver) =>
      controllerOf(task)
        .shutdown(graceOver)
        .catch((error: unknown) => (graceOver.aborted ? controllerOf(task).terminate(NEVER) : Promise.reject(error))),
    remove: (task, signal) => controllerOf(task).remove(signal),
  };
}
