import { ExecutorAdapter, type Executor } from '../agent/custom/index.js';
import type { CreateExecutor } from '../daemon/executor.js';
import { describeHost } from '../executors/process/host.js';

/** Makes the node's executor from the caller's. It describes this machine as the process executor does. */
export function customExecutor(executor: Executor): CreateExecutor {
  return async (choice, deps) => {
    const adapter = new ExecutorAdapter(executor, { ...deps, describe: () => describeHost(choice) });
    return { executor: adapter, removeTasks: (_nodeId, signal) => adapter.removeAll(signal) };
  };
}
