import type { NodeDescription, Task } from '../../api/index.js';
import { canceled, type Clock, type Disk, type Logger } from '../../base/index.js';
import type { Controller, Dependencies, Executor as AgentExecutor, TaskSample, UsageSample } from '../exec/index.js';
import { CustomController } from './controller.js';
import { HandleFiles } from './handles.js';
import type { Executor } from './types.js';

export interface ExecutorAdapterDeps {
  readonly describe: () => NodeDescription;
  /** The handles of tasks are stored below it. */
  readonly stateDir: string;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Gives the agent all that it needs of an executor, from the small one that a program has written. */
export class ExecutorAdapter implements AgentExecutor {
  readonly usage?: (signal: AbortSignal) => Promise<UsageSample>;
  readonly endsTasks: boolean;
  readonly #handles: HandleFiles;
  /** Those of the tasks that are not removed yet, by task id. */
  readonly #controllers = new Map<string, CustomController>();
  readonly #life = new AbortController();

  constructor(
    private readonly executor: Executor,
    private readonly deps: ExecutorAdapterDeps,
  ) {
    this.endsTasks = executor.keepsTasks !== true;
    this.#handles = new HandleFiles(`${deps.stateDir}/handles`, deps.disk);
    if (executor.usage !== undefined) this.usage = (signal) => this.#measure(signal);
  }

  /** The agent asks for it before it restores any task. */
  async describe(): Promise<NodeDescription> {
    await this.#handles.load();
    return this.deps.describe();
  }

  async configure(): Promise<void> {}

  async setNetworkBootstrapKeys(): Promise<void> {}

  controller(task: Task, dependencies: Dependencies): Controller {
    const onRemoved = (): void => {
      if (this.#controllers.get(task.id) === controller) this.#controllers.delete(task.id);
    };
    const deps = { ...this.deps, executor: this.executor, handles: this.#handles, life: this.#life.signal, onRemoved };
    const controller = new CustomController(task, dependencies, deps);
    this.#controllers.set(task.id, controller);
    return controller;
  }

  /** Stops and removes all tasks, for a node that has left its swarm. */
  async removeAll(signal: AbortSignal): Promise<void> {
    await Promise.all([...this.#controllers.values()].map((controller) => controller.remove(signal)));
  }

  /** Ends the tasks that a crash of the process would end. */
  crash(): void {
    for (const controller of this.#controllers.values()) controller.crash();
  }

  /** Gives up the calls that are still open, so that their timers do not keep the process alive. */
  async close(): Promise<void> {
    this.#life.abort(canceled('the node'));
  }

  async #measure(signal: AbortSignal): Promise<UsageSample> {
    const tasks = new Map<string, TaskSample>();
    const measure = async ([taskId, controller]: readonly [string, CustomController]): Promise<void> => {
      const sample = await controller.usage(signal);
      if (sample !== undefined) tasks.set(taskId, sample);
    };
    await Promise.all([...this.#controllers].map(measure));
    return { tasks };
  }
}
