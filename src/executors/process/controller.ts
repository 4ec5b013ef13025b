import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';

import {
  ExitError,
  HEALTH_UNKNOWN,
  afterProbe,
  containerSpec,
  healthCheckOf,
  logSelection,
  nextProbeInMs,
  outOfMemoryExit,
  unhealthyExit,
} from '../../agent/exec/index.js';
import type {
  AccessAction,
  Controller,
  ControllerLogMessage,
  Dependencies,
  Health,
  HealthCheck,
} from '../../agent/exec/index.js';
import {
  create,
  ContainerStatusSchema,
  isStandingBy,
  Mount_Type,
  PortStatusSchema,
  stopGraceMs,
} from '../../api/index.js';
import type { ContainerStatus, LogSubscriptionOptions, PortStatus, Task } from '../../api/index.js';
import { Code, LinkedController, SwarmError, canceled, sleep } from '../../base/index.js';
import { makeDirectories } from '../../platform/storage/make-directory.js';
import { pathExists } from '../../platform/storage/path-exists.js';
import type { SentPart, TunnelPart } from '../../rpc/index.js';
import { TaskCommands } from './commands.js';
import { readLog } from './log-reader.js';
import { taskPaths, type TaskPaths } from './paths.js';
import { commandPlan, loadPlan, makePlan, type TaskPlan } from './plan.js';
import { probe, type ProbeResult } from './prober.js';
import type { ProcessHost } from './process-host.js';
import { stopSignal } from './stop-signal.js';
import { Supervisor, type Exit } from './supervisor.js';
import { bootId } from './system-process.js';
import { TaskLog } from './task-log.js';
import { TaskOutput } from './task-output.js';

/** Drives one task as a process of this machine. The process outlives the agent, and a later agent finds it again. */
export class ProcessController implements Controller {
  #task: Task;
  #plan: TaskPlan | undefined;
  #health: Health = HEALTH_UNKNOWN;
  #lastProbe: ProbeResult | undefined;
  #startedAtMs = 0;
  /** Resolves once all output of the ended task is in its log. */
  #collected: Promise<void> | undefined;
  #complete = false;
  #commands: TaskCommands | undefined;
  readonly #dependencies: Dependencies;
  readonly #host: ProcessHost;
  readonly #paths: TaskPaths;
  readonly #log: TaskLog;
  readonly #output: TaskOutput;
  readonly #supervisor: Supervisor;

  constructor(task: Task, dependencies: Dependencies, host: ProcessHost) {
    containerSpec(task);
    this.#task = task;
    this.#dependencies = dependencies;
    this.#host = host;
    this.#paths = taskPaths(host.directories, task.id);
    this.#log = new TaskLog(this.#paths.dir);
    this.#output = new TaskOutput(this.#paths, this.#log);
    this.#supervisor = new Supervisor(this.#paths, host.live, () => host.pump.request(this.#output));
  }

  /** A running process cannot be changed. Only its stop signal and grace period take effect. */
  async update(task: Task): Promise<void> {
    this.#task = task;
  }

  prepare(signal: AbortSignal): Promise<void> {
    return this.#begin(this.#prepare(signal), signal);
  }

  start(signal: AbortSignal): Promise<'ended' | void> {
    return this.#begin(this.#start(signal), signal);
  }

  async wait(signal: AbortSignal): Promise<void> {
    await this.#host.ready();
    if (!(await this.#supervisor.isStarted())) throw noProcess(this.#task.id);
    using _ports = this.#host.published.serve(this.#task);
    const check = healthCheckOf(containerSpec(this.#task).healthcheck);
    if (this.#health.status === 'starting') this.#health = { status: 'healthy', failingStreak: 0 };
    const exit =
      check === undefined ? await this.#supervisor.wait(signal) : await this.#watchHealth(check, false, signal);
    if (exit === 'healthy') throw new SwarmError(Code.INTERNAL, 'a health check ended without a result');
    await this.#collect();
    if (exit.kind === 'lost' || exit.code !== 0 || this.#health.status === 'unhealthy') throw this.#failure(exit);
  }

  async hasEndedByItself(): Promise<boolean> {
    return existsSync(this.#paths.unsignalled);
  }

  async shutdown(signal: AbortSignal): Promise<void> {
    await this.#host.ready();
    if (!(await this.#supervisor.isRunning())) return this.#removeSecrets();
    const container = containerSpec(this.#task);
    await this.#supervisor.stop(stopSignal(container.stopSignal), stopGraceMs(this.#task), signal);
    await this.#collect();
  }

  async terminate(signal: AbortSignal): Promise<void> {
    await this.#host.ready();
    if (!(await this.#supervisor.isRunning())) return;
    await this.#supervisor.kill();
    await this.#supervisor.wait(signal);
    await this.#collect();
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.#host.ready();
    await this.terminate(signal);
    const plan = await this.#loadPlan();
    if (plan !== undefined) this.#host.ports.release(plan.ports);
    await this.#host.cgroups.remove(this.#task.id);
    await this.#supervisor.forget();
    await this.#collected;
    await this.#output.discard();
    await this.#removeSecrets();
    await rm(this.#paths.dir, { recursive: true, force: true });
    this.#plan = undefined;
    this.#complete = true;
    this.#log.notify();
  }

  async close(): Promise<void> {
    this.#supervisor.close();
  }

  async containerStatus(): Promise<ContainerStatus | undefined> {
    if (!(await this.#supervisor.isStarted())) return undefined;
    const exit = await this.#supervisor.exit();
    const pid = exit === undefined ? (this.#supervisor.mainPid ?? 0) : 0;
    const exitCode = exit?.kind === 'exited' ? exit.code : 0;
    return create(ContainerStatusSchema, { containerId: this.#task.id, pid, exitCode });
  }

  async portStatus(): Promise<PortStatus | undefined> {
    const ports = (await this.#loadPlan())?.ports ?? [];
    return ports.length === 0 ? undefined : create(PortStatusSchema, { ports: [...ports] });
  }

  async *logs(
    options: LogSubscriptionOptions,
    signal: AbortSignal,
  ): AsyncGenerator<ControllerLogMessage, void, undefined> {
    const selection = logSelection(options);
    await this.#host.ready();
    if ((await this.#supervisor.exit()) !== undefined) await this.#collect();
    else await this.#host.pump.drain(this.#output, false);
    using reading = new LinkedController(signal);
    const ended = this.#supervisor.wait(reading.signal).then(
      () => this.#collect(),
      () => undefined,
    );
    try {
      yield* readLog(this.#log, selection, () => this.#complete, this.#host.clock, signal);
    } finally {
      reading.abort(canceled('reading a log'));
      await ended;
    }
  }

  access(action: AccessAction, input: AsyncIterable<TunnelPart>, signal: AbortSignal): AsyncIterable<SentPart> {
    this.#commands ??= new TaskCommands(this.#supervisor, async (exec) => {
      const plan = await this.#loadPlan();
      if (plan === undefined || !(await this.#supervisor.isRunning())) throw noProcess(this.#task.id);
      return commandPlan(this.#task, plan, exec, this.#host);
    });
    return this.#commands.serve(this.#task, action, input, signal);
  }

  async #prepare(signal: AbortSignal): Promise<void> {
    await this.#host.ready();
    const plan = await this.#loadPlan();
    if (plan !== undefined && (plan.bootId === bootId() || (await this.#supervisor.isStarted()))) return;
    if (isStandingBy(this.#task)) await this.#checkBindSources();
    signal.throwIfAborted();
    await makeDirectories(this.#paths.dir, 0o700);
    this.#plan = await makePlan(this.#task, this.#dependencies, this.#host, this.#paths, signal);
  }

  async #start(signal: AbortSignal): Promise<'ended' | void> {
    await this.#host.ready();
    if ((await this.#loadPlan()) === undefined) {
      throw new SwarmError(Code.FAILED_PRECONDITION, 'the task has to be prepared before it is started');
    }
    if (!(await this.#supervisor.isStarted())) {
      await this.#prepare(signal);
      await this.#checkBindSources();
      await this.#host.ports.check(this.#plan?.ports ?? []);
      signal.throwIfAborted();
      await this.#supervisor.start(this.#plan?.environment ?? {});
    }
    this.#startedAtMs = this.#host.clock.monotonicMs();
    this.#log.notify();
    const check = healthCheckOf(containerSpec(this.#task).healthcheck);
    if (check === undefined) return;
    const result = await this.#watchHealth(check, true, signal);
    if (result === 'healthy') return;
    const isWell = result.kind === 'exited' && result.code === 0 && this.#health.status !== 'unhealthy';
    if (!isWell) throw this.#failure(result);
    return 'ended';
  }

  async #loadPlan(): Promise<TaskPlan | undefined> {
    this.#plan ??= await loadPlan(this.#paths);
    return this.#plan;
  }

  async #checkBindSources(): Promise<void> {
    for (const { type, source } of containerSpec(this.#task).mounts) {
      if (type !== Mount_Type.BIND || (await pathExists(source))) continue;
      throw new SwarmError(Code.INVALID_ARGUMENT, `invalid bind mount source, source path not found: ${source}`);
    }
  }

  /** Probes until the process ends or becomes unhealthy (which stops it) or, with `once`, healthy. */
  async #watchHealth(check: HealthCheck, once: boolean, signal: AbortSignal): Promise<Exit | 'healthy'> {
    const { clock } = this.#host;
    const plan = await this.#loadPlan();
    for (;;) {
      const sinceStartMs = clock.monotonicMs() - this.#startedAtMs;
      const exit = await this.#within(nextProbeInMs(this.#health, check, sinceStartMs), signal);
      if (exit !== undefined) return exit;
      const beganMs = clock.monotonicMs() - this.#startedAtMs;
      this.#lastProbe = await probe(this.#paths.probe, plan?.environment ?? {}, check.timeoutMs, clock, signal);
      const ended = await this.#supervisor.exit();
      if (ended !== undefined) return ended;
      this.#health = afterProbe(this.#health, check, this.#lastProbe.exitCode === 0, beganMs);
      if (this.#health.status === 'unhealthy') {
        await this.shutdown(signal);
        return this.#supervisor.wait(signal);
      }
      if (once && this.#health.status === 'healthy') return 'healthy';
    }
  }

  #failure(exit: Exit): SwarmError {
    if (exit.kind === 'lost') {
      return new SwarmError(
        Code.UNKNOWN,
        'the process of the task is gone and left no exit code: it was killed together with its supervisor, or the machine was restarted',
      );
    }
    if (this.#health.status === 'unhealthy') {
      const test = containerSpec(this.#task).healthcheck?.test ?? [];
      return unhealthyExit(exit.code, this.#lastProbe && { ...this.#lastProbe, test });
    }
    const isStarved = this.#host.cgroups.hasKilledForMemory(this.#task.id);
    return isStarved ? outOfMemoryExit(exit.code, this.#task) : new ExitError(exit.code, '');
  }

  /** The exit of the process; undefined if it does not end within the delay. */
  async #within(delayMs: number, signal: AbortSignal): Promise<Exit | undefined> {
    using both = new LinkedController(signal);
    const exit = this.#supervisor.wait(both.signal).catch(() => undefined);
    const delay = sleep(this.#host.clock, delayMs, both.signal).then(
      () => undefined,
      () => undefined,
    );
    const result = await Promise.race([exit, delay]);
    both.abort(canceled('a wait'));
    signal.throwIfAborted();
    return result;
  }

  /** A step that fails ends the task, unless the caller has aborted it. */
  async #begin<T>(step: Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await step;
    } catch (error) {
      if (!signal.aborted) await this.#removeSecrets();
      throw error;
    }
  }

  /** An ended task needs no secrets, however long it is kept. */
  #removeSecrets(): Promise<void> {
    return rm(this.#paths.runtime, { recursive: true, force: true });
  }

  /** Moves the rest of the output to the log after the end. */
  #collect(): Promise<void> {
    this.#collected ??= this.#host.pump.drain(this.#output, true).then(async () => {
      await this.#output.discard();
      await this.#removeSecrets();
      this.#complete = true;
      this.#log.notify();
    });
    return this.#collected;
  }
}

function noProcess(taskId: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, `No such process: task ${taskId} was not started on this node`);
}
