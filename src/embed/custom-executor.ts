import { ExecutorAdapter, type Executor } from '../agent/custom/index.js';
import type { CreateExecutor } from '../daemon/executor.js';
import { describeHost } from '../executors/process/host.js';
import { NodeDisk } from '../platform/index.js';

/** Makes the node's executor from the caller's. It describes this machine as the process executor does. */
export function customExecutor(executor: Executor): CreateExecutor {
  return async (choice, deps) => {
    const describe = () => describeHost(choice);
    const adapter = new ExecutorAdapter(executor, {
      ...deps,
      describe,
      disk: new NodeDisk(),
      stateDir: choice.stateDir,
    });
    return { executor: adapter, removeTasks: (_nodeId, signal) => adapter.removeAll(signal) };
  };
}
