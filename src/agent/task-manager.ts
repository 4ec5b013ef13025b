import {
  create,
  ContainerStatusSchema,
  TaskState,
  TaskStatusSchema,
  taskState,
  taskStateName,
  timestampFromMs,
} from '../api/index.js';
import type { PortStatus, Task, TaskStatus } from '../api/index.js';
import { canceled, Code, errorText, LinkedController, SwarmError } from '../base/index.js';
import type { Clock, Logger } from '../base/index.js';
import { InterruptedExit, type Controller, type ReportHealthWait } from './exec/index.js';
import type { RetryQueue, RunQueue } from './run-queue.js';
import { sameDefinition, sameStatus } from './task-equality.js';
import { isToStayStopped, nextStep, outcomeOf, settle, WAIT } from './task-state-machine.js';
import type { Operation, StepResult, Settlement, Step } from './task-state-machine.js';

type ActiveStep = Exclude<Step, { kind: 'pause' }>;

const DONE: StepResult = { kind: 'done' };
const NO_RUNTIME_STATUS: RuntimeStatus = {};
const INTERRUPTED = 'it was interrupted: its container or its engine was stopped while it ran';

/** Shared by the task managers of one worker. */
export interface TaskManagerDeps {
  readonly clock: Clock;
  readonly log: Logger;
  readonly runQueue: RunQueue;
  readonly retries: RetryQueue;
  /** Receives every change of a task's status, in order. */
  readonly onStatus: (task: Task) => void;
  /**
   * Resolves once everything that the task was prepared with is available again. Otherwise a container could start with
   * empty directories instead of its volumes after a reboot.
   */
  readonly beforeStart?: ((signal: AbortSignal) => Promise<unknown>) | undefined;
  readonly beforePrepare?: ((signal: AbortSignal) => Promise<unknown>) | undefined;
  /** For a task of an earlier run: resolves once its current desired state is known. */
  readonly beforeCompletion?: (signal: AbortSignal) => Promise<unknown>;
}

interface Watch {
  readonly abort: AbortController;
  readonly ended: Promise<void>;
}

interface RunningOperation {
  readonly abort: LinkedController;
  readonly operation: Operation | undefined;
  /** Set while somebody waits for its end. */
  end: PromiseWithResolvers<void> | undefined;
}

/**
 * Drives one task through its states. It runs one controller operation at a time, chosen by {@link nextStep}. It has no
 * loop of its own: the worker's run queue runs its steps.
 */
export class TaskManager {
  #task: Task;
  #definition: Task | undefined;
  #operation: RunningOperation | undefined;
  /** Keeps the ended task from being started again. */
  #watch: Watch | undefined;
  #cancelRetry: (() => void) | undefined;
  #queued = false;
  #started = false;
  #closed = false;
  readonly controller: Controller;
  readonly #deps: TaskManagerDeps;

  /** @param task as assigned, with this node's own status. */
  constructor(task: Task, controller: Controller, deps: TaskManagerDeps) {
    this.#task = task;
    this.controller = controller;
    this.#deps = deps;
  }

  /** The task with its current status. */
  get task(): Task {
    return this.#task;
  }

  /** Starts the work. Until then the task keeps its state. */
  start(): void {
    this.#started = true;
    this.#schedule();
  }

  /**
   * Applies a new version of the task, but keeps this node's own status. Ignores a version whose desired state goes
   * backwards. `expand` prepares the task for the controller.
   */
  update(task: Task, expand: (task: Task) => Task): boolean {
    if (this.#closed || task.id !== this.#task.id) return false;
    if (task.desiredState < this.#task.desiredState) {
      this.#deps.log.warn(
        { 'task.id': task.id, desired: taskStateName(task.desiredState) },
        'task update ignored: its desired state goes backwards',
      );
      return false;
    }
    const redefined = !sameDefinition(task, this.#task);
    if (!redefined && task.desiredState === this.#task.desiredState) return false;
    if (redefined && taskState(this.#task) <= TaskState.RUNNING) this.#definition = expand(task);
    this.#task = { ...task, status: statusOf(this.#task) };
    if (this.#operation !== undefined) this.#reconsider(this.#operation);
    else this.#schedule();
    return true;
  }

  /** Aborts the current operation and stops all work. The task itself may keep running. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
    const end = this.#operation && (this.#operation.end ??= Promise.withResolvers());
    this.#operation?.abort.abort(canceled('the task manager'));
    this.#watch?.abort.abort(canceled('the task manager'));
    await Promise.all([end?.promise, this.#watch?.ended]);
  }

  /** Aborts the current operation, unless the updated task would start the same one again. */
  #reconsider(running: RunningOperation): void {
    const step = nextStep(taskState(this.#task), this.#task.desiredState);
    const same = step.kind === 'operate' && step.operation === running.operation;
    if (!same || this.#definition !== undefined) running.abort.abort(canceled('an operation overtaken by an update'));
  }

  #schedule(): void {
    if (this.#queued || !this.#started || this.#closed || this.#operation !== undefined) return;
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
    this.#queued = true;
    this.#deps.runQueue.push(this.#step);
  }

  readonly #step = (): void => {
    this.#queued = false;
    if (this.#closed || this.#operation !== undefined) return;
    const step = nextStep(taskState(this.#task), this.#task.desiredState);
    if (step.kind === 'pause' && this.#definition === undefined) {
      if (isToStayStopped(taskState(this.#task), this.#task.desiredState)) this.#keepStopped();
      return;
    }
    if (step.kind === 'advance' && this.#definition === undefined && !this.#needsRuntimeStatus(step.to, DONE)) {
      this.#apply(settle(taskState(this.#task), step, DONE), NO_RUNTIME_STATUS);
      this.#schedule();
      return;
    }
    const abort = new LinkedController();
    const operation = step.kind === 'operate' ? step.operation : undefined;
    const definition = this.#definition;
    this.#definition = undefined;
    // Register the operation before it starts, because a controller may call back at once.
    this.#operation = { abort, operation, end: undefined };
    void this.#run(step, definition, abort.signal);
  };

  #keepStopped(): void {
    if (this.#watch !== undefined || this.controller.keepStopped === undefined) return;
    const abort = new AbortController();
    const ended = this.controller.keepStopped(abort.signal).catch((error: unknown) => {
      if (this.#closed) return;
      this.#deps.log.debug({ 'task.id': this.#task.id, error: errorText(error) }, 'keeping a task stopped failed');
      this.#watch = undefined;
      this.#cancelRetry = this.#deps.retries.add(() => this.#schedule());
    });
    this.#watch = { abort, ended };
  }

  async #run(step: Step, definition: Task | undefined, signal: AbortSignal): Promise<void> {
    let retry = false;
    try {
      if (definition !== undefined) await this.#updateController(definition, signal);
      if (step.kind !== 'pause') retry = await this.#perform(step, signal);
    } catch (error) {
      this.#deps.log.error(
        { 'task.id': this.#task.id, error: errorText(error) },
        'a task operation failed unexpectedly, will retry',
      );
      retry = true;
    }
    this.#operation?.end?.resolve();
    this.#operation = undefined;
    if (this.#closed) return;
    if (retry && !signal.aborted) this.#cancelRetry = this.#deps.retries.add(() => this.#schedule());
    else this.#schedule();
  }

  /** Runs a step and applies its result. Returns whether to retry after the delay. */
  async #perform(step: ActiveStep, signal: AbortSignal): Promise<boolean> {
    let outcome = DONE;
    let endedByItself: boolean | undefined;
    if (step.kind === 'operate') {
      const { operation } = step;
      const { beforePrepare, beforeStart } = this.#deps;
      try {
        if (operation === 'prepare' && beforePrepare !== undefined) await beforePrepare(signal);
        if (operation === 'start' && beforeStart !== undefined) await beforeStart(signal);
        // A task that was never healthy must not count as running for a moment: an update would stop the old one.
        if ((await this.controller[operation](signal, this.#reportHealthWait)) === 'ended')
          return await this.#perform(WAIT, signal);
        if (operation === 'wait' && (await this.#checkCompletion(signal))) endedByItself = true;
      } catch (error) {
        outcome = this.#outcomeOf(operation, error, signal);
        if (error instanceof InterruptedExit) endedByItself = false;
      }
    }
    const settlement = settle(taskState(this.#task), step, outcome);
    const runtime = this.#needsRuntimeStatus(settlement.state, outcome)
      ? await this.#runtimeStatus(outcome, signal)
      : NO_RUNTIME_STATUS;
    if (!this.#closed) this.#apply(settlement, runtime, endedByItself);
    return settlement.retry;
  }

  /**
   * For a task that has exited with 0: returns whether its status should say that it has ended by itself.
   * @throws for a job that was stopped from outside. It exits with 0 too, but has not done its work.
   */
  async #checkCompletion(signal: AbortSignal): Promise<boolean> {
    const endedByItself = await this.controller.hasEndedByItself?.(signal);
    // If it was told to stop meanwhile, it has not completed. Managers do not restart all tasks that have.
    await this.#deps.beforeCompletion?.(signal);
    if (this.#task.jobIteration === undefined) return endedByItself === true;
    if (endedByItself === false) throw new SwarmError(Code.ABORTED, INTERRUPTED);
    return false;
  }

  readonly #reportHealthWait: ReportHealthWait = (healthWait, err) => {
    if (!this.#closed) this.#report({ ...statusOf(this.#task), healthWait, err, serverWait: undefined });
  };

  #outcomeOf(operation: Operation, error: unknown, { aborted }: AbortSignal): StepResult {
    const outcome = outcomeOf(error, aborted);
    if (outcome.kind === 'fatal') {
      this.#deps.log.debug({ 'task.id': this.#task.id, operation, error: outcome.error }, 'task failed');
    }
    return outcome;
  }

  async #updateController(definition: Task, signal: AbortSignal): Promise<void> {
    try {
      await this.controller.update(definition, signal);
    } catch (error) {
      if (signal.aborted) this.#definition ??= definition;
      else
        this.#deps.log.warn({ 'task.id': this.#task.id, error: errorText(error) }, 'cannot apply an update to a task');
    }
  }

  #needsRuntimeStatus(state: TaskState, { kind }: StepResult): boolean {
    if (kind === 'canceled' || state < TaskState.STARTING) return false;
    const { controller } = this;
    return kind !== 'done' || controller.containerStatus !== undefined || controller.portStatus !== undefined;
  }

  /** The controller's report about the container. A failure to get it does not fail the task. */
  async #runtimeStatus(outcome: StepResult, signal: AbortSignal): Promise<RuntimeStatus> {
    const { controller } = this;
    const current = statusOf(this.#task);
    const known = current.runtimeStatus.case === 'container' ? current.runtimeStatus.value : undefined;
    const told = await quietly(controller.containerStatus?.(signal));
    const exitCode = outcome.kind === 'fatal' && outcome.exitCode ? outcome.exitCode : undefined;
    const container = told ?? known ?? create(ContainerStatusSchema);
    const portStatus = await quietly(controller.portStatus?.(signal));
    return {
      container: exitCode === undefined ? container : { ...container, exitCode },
      ...(portStatus === undefined ? {} : { portStatus }),
    };
  }

  #apply(settlement: Settlement, runtime: RuntimeStatus, endedByItself?: boolean): void {
    const current = statusOf(this.#task);
    const { container, portStatus } = runtime;
    const status: TaskStatus = {
      ...current,
      state: settlement.state,
      message: settlement.message ?? current.message,
      err: settlement.err ?? current.err,
      runtimeStatus: container === undefined ? current.runtimeStatus : { case: 'container', value: container },
      portStatus: portStatus ?? current.portStatus,
      ...(endedByItself !== undefined && { endedByItself }),
    };
    if (settlement.err !== undefined && (settlement.serverWait ?? current.serverWait))
      status.serverWait = settlement.serverWait;
    if (status.state !== TaskState.STARTING) delete status.healthWait;
    this.#report(status);
  }

  #report(status: TaskStatus): void {
    if (sameStatus(status, statusOf(this.#task))) return;
    status.timestamp = timestampFromMs(this.#deps.clock.nowMs());
    this.#task = { ...this.#task, status };
    this.#deps.onStatus(this.#task);
  }
}

interface RuntimeStatus {
  readonly container?: ReturnType<typeof create<typeof ContainerStatusSchema>>;
  readonly portStatus?: PortStatus;
}

const NO_STATUS: TaskStatus = create(TaskStatusSchema);

/** A task's status, or a blank one. */
export function statusOf(task: Task): TaskStatus {
  return task.status ?? NO_STATUS;
}

async function quietly<T>(promise: Promise<T | undefined> | undefined): Promise<T | undefined> {
  try {
    return await promise;
  } catch {
    return undefined;
  }
}
