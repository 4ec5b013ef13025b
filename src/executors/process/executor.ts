import { readdir, rm } from 'node:fs/promises';

import type { Dependencies, Executor, UsageSample } from '../../agent/exec/index.js';
import {
  create,
  stopGraceMs,
  TaskSchema,
  type InventoryQuery,
  type NodeDescription,
  type NodeInventory,
  type Task,
} from '../../api/index.js';
import { measureDisk } from '../../platform/system/machine-usage.js';
import { forAll } from '../for-all.js';
import { ProcessController } from './controller.js';
import { describeHost } from './host.js';
import { processInventory } from './inventory.js';
import type { ProcessExecutorDeps, ProcessExecutorOptions } from './options.js';
import { taskPaths } from './paths.js';
import { loadPlan } from './plan.js';
import { stopSignal } from './stop-signal.js';
import { ProcessHost } from './process-host.js';
import { Supervisor } from './supervisor.js';
import { measureProcesses } from './usage.js';

/**
 * Runs tasks as supervised processes of this machine, without a Docker Engine. It pulls no images: a task is its
 * command and arguments. Processes outlive the agent, and a later executor with the same state directory finds them
 * again.
 */
export class ProcessExecutor implements Executor {
  readonly #host: ProcessHost;
  readonly #options: ProcessExecutorOptions;

  constructor(options: ProcessExecutorOptions, deps: ProcessExecutorDeps) {
    this.#options = options;
    this.#host = new ProcessHost(options, deps);
  }

  async describe(): Promise<NodeDescription> {
    return describeHost(this.#options);
  }

  async configure(): Promise<void> {}

  controller(task: Task, dependencies: Dependencies): ProcessController {
    return new ProcessController(task, dependencies, this.#host);
  }

  /** Processes have no overlay networks, so the keys are not needed. */
  async setNetworkBootstrapKeys(): Promise<void> {}

  readonly space: Executor['space'] = () => measureDisk(this.#host.directories.tasks);

  async inventory(query: InventoryQuery, signal: AbortSignal): Promise<NodeInventory> {
    await this.#host.ready();
    return processInventory(this.#host.directories, query, signal);
  }

  async usage(): Promise<UsageSample> {
    await this.#host.ready();
    return measureProcesses(this.#host.directories);
  }

  async listTasks(): Promise<readonly Task[]> {
    await this.#host.ready();
    const ids = await readdir(this.#host.directories.tasks);
    return ids.map((id) => create(TaskSchema, { id, spec: { runtime: { case: 'container', value: {} } } }));
  }

  /** Kills every task of this executor and removes its traces, including tasks that the agent no longer knows. */
  async removeAll(signal: AbortSignal): Promise<void> {
    await this.#host.ready();
    const taskIds = await readdir(this.#host.directories.tasks);
    await forAll(taskIds, (taskId) => this.#remove(taskId, signal), signal);
  }

  /** Stops all tasks at once, as their services would. Their records stay for the next agent. */
  async stopAll(signal: AbortSignal): Promise<void> {
    await this.#host.ready();
    const stop = async (taskId: string): Promise<void> => {
      const paths = taskPaths(this.#host.directories, taskId);
      const supervisor = new Supervisor(paths, this.#host.live, () => undefined);
      if (!(await supervisor.isRunning())) return;
      const usual = { signal: stopSignal(''), graceMs: stopGraceMs(create(TaskSchema)) };
      const { signal: first, graceMs } = (await loadPlan(paths))?.stop ?? usual;
      await supervisor.stop(first, graceMs, signal);
      await this.#host.cgroups.remove(taskId);
    };
    await Promise.all((await readdir(this.#host.directories.tasks)).map(stop));
  }

  async #remove(taskId: string, signal: AbortSignal): Promise<void> {
    const paths = taskPaths(this.#host.directories, taskId);
    const supervisor = new Supervisor(paths, this.#host.live, () => undefined);
    if (await supervisor.isRunning()) {
      await supervisor.kill();
      await supervisor.wait(signal);
    }
    await this.#host.cgroups.remove(taskId);
    await supervisor.forget();
    for (const path of [paths.stdout, paths.stderr]) await rm(path, { force: true });
    for (const path of [paths.runtime, paths.dir]) await rm(path, { recursive: true, force: true });
  }

  async close(): Promise<void> {
    this.#host.live.close();
  }
}
