import { hasEnded, stopGraceMs, type LogSubscriptionOptions, type Task } from '../../api/index.js';
import {
  canceled,
  Code,
  errorText,
  LinkedController,
  orAborted,
  SECOND_MS,
  SwarmError,
  type Clock,
  type Logger,
} from '../../base/index.js';
import {
  containerSpec,
  ExitError,
  logSelection,
  type Controller,
  type ControllerLogMessage,
  type Dependencies,
  type TaskSample,
} from '../exec/index.js';
import { executorTask } from './executor-task.js';
import type { HandleFiles } from './handles.js';
import { MemoryLog } from './memory-log.js';
import { Probes } from './probes.js';
import type { Executor, ExecutorTask } from './types.js';

/** The default of `Executor.timeoutMs`. */
export const CALL_TIMEOUT_MS = 60 * SECOND_MS;

/** One task that does not answer must not hold up the measurements of the others for long. */
const USAGE_TIMEOUT_MS = 2 * SECOND_MS;

export interface CustomControllerDeps {
  readonly executor: Executor;
  readonly handles: HandleFiles;
  readonly clock: Clock;
  readonly log: Logger;
  /** Aborts when the node has closed. */
  readonly life: AbortSignal;
  /** Called when nothing is left of the task. */
  readonly onRemoved: () => void;
}

/** Drives one task of a custom executor. Whatever that executor throws, returns or leaves unanswered fails only the task. */
export class CustomController implements Controller {
  readonly #deps: CustomControllerDeps;
  readonly #dependencies: Dependencies;
  readonly #output: MemoryLog;
  readonly #probes: Probes | undefined;
  #task: ExecutorTask;
  #graceMs: number;
  /** How far this controller has taken the task. An earlier run of the node may have taken it further. */
  #stage: 'untouched' | 'prepared' | 'started' | 'stopped' | 'removed' = 'untouched';
  #isWaitedFor = false;

  constructor(task: Task, dependencies: Dependencies, deps: CustomControllerDeps) {
    const { executor, clock } = deps;
    this.#deps = deps;
    this.#dependencies = dependencies;
    this.#output = new MemoryLog(clock);
    this.#task = executorTask(task, { ...deps, dependencies, output: this.#output });
    this.#graceMs = stopGraceMs(task);
    const { healthcheck } = containerSpec(task);
    const isProbed = executor.isHealthy !== undefined && healthcheck?.test[0] !== 'NONE';
    const probe = (signal: AbortSignal) => executor.isHealthy?.(this.#task, signal) ?? false;
    this.#probes = isProbed ? new Probes(healthcheck, probe, clock) : undefined;
    if (hasEnded(task)) this.#output.end();
  }

  async update(task: Task): Promise<void> {
    this.#task = executorTask(task, { ...this.#deps, dependencies: this.#dependencies, output: this.#output });
    this.#graceMs = stopGraceMs(task);
  }

  async prepare(signal: AbortSignal): Promise<void> {
    // A crash has interrupted the start, and the task must not run twice.
    if (this.#isLost() && this.#hasHandle()) await this.#removeRemains(signal);
    this.#stage = 'prepared';
    await this.#call('prepare', signal, (limited) =>
      this.#undoIfLate(this.#deps.executor.prepare?.(this.#task, limited)),
    );
  }

  start(signal: AbortSignal): Promise<'ended' | void> {
    return this.#stopOnFailure(signal, async () => {
      if (this.#isLost()) await this.prepare(signal);
      this.#stage = 'started';
      await this.#call('start', signal, (limited) => this.#undoIfLate(this.#deps.executor.start(this.#task, limited)));
      const probes = this.#probes;
      if (probes === undefined) return undefined;
      const first = await this.#endOr((either) => probes.untilHealthy(either), signal);
      return first === 'healthy' ? undefined : first;
    });
  }

  wait(signal: AbortSignal): Promise<void> {
    return this.#stopOnFailure(signal, async () => {
      if (this.#isLost()) throw new SwarmError(Code.ABORTED, 'the task has ended with the previous run of its node');
      this.#isWaitedFor = true;
      try {
        await this.#endOr((either) => this.#probes?.whileHealthy(either), signal);
      } finally {
        this.#isWaitedFor = false;
      }
      this.#output.end();
    });
  }

  shutdown(signal: AbortSignal): Promise<void> {
    return this.#stop(this.#graceMs, signal);
  }

  terminate(signal: AbortSignal): Promise<void> {
    return this.#stop(0, signal);
  }

  remove(signal: AbortSignal): Promise<void> {
    return this.#remove(this.#graceMs, signal);
  }

  async close(): Promise<void> {
    if (this.#endsWithNode()) await this.#remove(this.#graceMs, this.#deps.life);
  }

  /** Ends the task by force, unless it would outlive the process. The simulator calls it for a crash. */
  crash(): void {
    if (!this.#endsWithNode()) return;
    this.#stage = 'removed';
    void this.#undo();
  }

  logs(options: LogSubscriptionOptions, signal: AbortSignal): AsyncIterable<ControllerLogMessage> {
    return this.#output.read(logSelection(options), signal);
  }

  /** Undefined unless the task runs, and the executor gives figures that make sense. */
  async usage(signal: AbortSignal): Promise<TaskSample | undefined> {
    if (!this.#isWaitedFor) return undefined;
    const measure = (limited: AbortSignal) => this.#deps.executor.usage?.(this.#task, limited);
    const usage = await this.#call('usage', signal, measure, USAGE_TIMEOUT_MS).catch(this.#warn);
    const [cpuMs, memoryBytes] = [Number(usage?.cpuMs), Math.round(Number(usage?.memoryBytes))];
    const isSound = [cpuMs, memoryBytes].every((figure) => figure >= 0 && figure <= Number.MAX_SAFE_INTEGER);
    return isSound ? { cpuMs, memoryBytes } : undefined;
  }

  /** Whether the task cannot go on, whatever an earlier run of the node has done for it. */
  #isLost(): boolean {
    return this.#deps.executor.keepsTasks !== true && this.#stage === 'untouched';
  }

  #endsWithNode(): boolean {
    const mayExist = this.#stage === 'untouched' ? this.#hasHandle() : this.#stage !== 'removed';
    return this.#deps.executor.keepsTasks !== true && mayExist;
  }

  #hasHandle(): boolean {
    return this.#task.handle() !== undefined;
  }

  async #removeRemains(signal: AbortSignal): Promise<void> {
    const { executor, handles } = this.#deps;
    await this.#call('stop', signal, () => executor.stop(this.#task, AbortSignal.abort(canceled('the grace period'))));
    await this.#call('remove', signal, (limited) => executor.remove?.(this.#task, limited));
    await handles.delete(this.#task.id);
  }

  /** Waits for the task's end, or for `other` if that comes first. Rejects if the task has failed. */
  async #endOr<T>(other: (signal: AbortSignal) => Promise<T> | undefined, signal: AbortSignal): Promise<T | 'ended'> {
    using either = new LinkedController(signal);
    const ended = async (): Promise<'ended'> => {
      const wait = (limited: AbortSignal) => this.#deps.executor.wait(this.#task, limited);
      checkExitCode((await this.#call('wait', either.signal, wait, Infinity)) ?? 0);
      return 'ended';
    };
    try {
      return await Promise.race([ended(), other(either.signal)].filter((one) => one !== undefined));
    } finally {
      either.abort(canceled('the wait'));
    }
  }

  /** The agent does not stop a task that has failed, although the executor may still run it. */
  async #stopOnFailure<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (!signal.aborted) await this.#stop(this.#graceMs, signal).catch(this.#warn);
      throw error;
    }
  }

  async #stop(graceMs: number, signal: AbortSignal): Promise<void> {
    const { executor, clock } = this.#deps;
    if (this.#stage !== 'removed') this.#stage = 'stopped';
    using grace = new LinkedController(this.#deps.life);
    const endGrace = (): void => grace.abort(canceled('the grace period'));
    if (graceMs === 0) endGrace();
    const timer = clock.setTimer(graceMs, endGrace);
    try {
      await this.#call('stop', signal, () => executor.stop(this.#task, grace.signal), graceMs + this.#timeoutMs);
    } finally {
      timer.cancel();
      this.#output.end();
    }
  }

  async #remove(graceMs: number, signal: AbortSignal): Promise<void> {
    await this.#stop(graceMs, signal);
    await this.#call('remove', signal, (limited) => this.#deps.executor.remove?.(this.#task, limited));
    await this.#deps.handles.delete(this.#task.id);
    this.#stage = 'removed';
    this.#deps.onRemoved();
  }

  /** A call that ignores its signal may succeed after the task was stopped. Nobody would stop it then. */
  async #undoIfLate(call: Promise<void> | void): Promise<void> {
    await call;
    if (this.#stage === 'stopped' || this.#stage === 'removed') await this.#undo();
  }

  /** It sets no timer, because the node may have closed. */
  async #undo(): Promise<void> {
    const { executor } = this.#deps;
    try {
      await executor.stop(this.#task, AbortSignal.abort(canceled('the grace period')));
      if (this.#stage === 'removed') await executor.remove?.(this.#task, new AbortController().signal);
    } catch (error) {
      this.#warn(error);
    }
  }

  get #timeoutMs(): number {
    return this.#deps.executor.timeoutMs ?? CALL_TIMEOUT_MS;
  }

  /** Every error becomes one that fails the task. The agent would repeat the call for ever after some others. */
  async #call<T>(
    name: keyof Executor,
    signal: AbortSignal,
    call: (signal: AbortSignal) => Promise<T> | T,
    timeoutMs = this.#timeoutMs,
  ): Promise<T> {
    using limited = new LinkedController(signal, this.#deps.life);
    const giveUp = (): void => {
      const text = `the executor's ${name} gave no answer within ${timeoutMs / SECOND_MS} s`;
      limited.abort(new SwarmError(Code.DEADLINE_EXCEEDED, text));
    };
    const timer = timeoutMs === Infinity ? undefined : this.#deps.clock.setTimer(timeoutMs, giveUp);
    try {
      return await orAborted(Promise.resolve(call(limited.signal)), limited.signal);
    } catch (error) {
      signal.throwIfAborted();
      throw new SwarmError(Code.ABORTED, errorText(error) || `the executor's ${name} has failed`, { cause: error });
    } finally {
      timer?.cancel();
    }
  }

  readonly #warn = (error: unknown): undefined => {
    this.#deps.log.warn({ 'task.id': this.#task.id, error: errorText(error) }, 'a call of the executor has failed');
  };
}

/** Throws unless the code means success. A status has room for a code of 32 bits. */
function checkExitCode(code: unknown): void {
  if (code === 0) return;
  if (typeof code === 'number' && code === (code | 0)) throw new ExitError(code, '');
  const given = typeof code === 'number' ? code : `a value of type ${typeof code}`;
  throw new SwarmError(
    Code.ABORTED,
    `the executor's wait must resolve with an exit code or nothing, not with ${given}`,
  );
}
