import { ExecutorAdapter, type Executor } from '../agent/custom/index.js';
import { NEVER } from '../base/index.js';
import type { CreateExecutor } from '../daemon/executor.js';
import { describeHost } from '../executors/process/host.js';
import { NodeDisk } from '../platform/index.js';

/** Makes the node's executor from the caller's. It describes this machine as the process executor does. */
export function customExecutor(executor: Executor): CreateExecutor {
  return async (choice, deps) => {
    const disk = new NodeDisk();
    const stateDir = `${choice.stateDir}/process`;
    // The tasks of the default executor outlive their node, and would run on beside their replacements.
    if (await disk.exists(stateDir)) {
      const { ProcessExecutor } = await import('../executors/process/index.js');
      const earlier = new ProcessExecutor({ ...choice, stateDir }, deps);
      try {
        await earlier.stopAll(NEVER);
      } finally {
        await earlier.close();
      }
    }
    const describe = () => describeHost(choice);
    const adapter = new ExecutorAdapter(executor, { ...deps, describe, disk, stateDir: choice.stateDir });
    return { executor: adapter, removeTasks: (_nodeId, signal) => adapter.removeAll(signal) };
  };
}
