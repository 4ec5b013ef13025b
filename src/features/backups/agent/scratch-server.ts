import type { Controller } from '../../../agent/exec/index.js';
import {
  create,
  LogSubscriptionOptionsSchema,
  TaskSchema,
  TaskState,
  type BackupPipe,
  type Task,
} from '../../../api/index.js';
import {
  Code,
  errorText,
  isSwarmError,
  runTogether,
  sleep,
  SwarmError,
  within,
  type Clock,
} from '../../../base/index.js';
import { runScript, type ScriptResult } from './container-script.js';

/** A scratch server's task id is that of its job's task plus this suffix. */
const SUFFIX = '-scratch';

const POLL_MS = 300;

/**
 * How long a scratch server may take to answer. It covers a first start on a slow disk, and Redis reading a large dump.
 */
const READY_MS = 20 * 60_000;

/** The limit for one readiness command. The engine cannot cancel an exec, so a short limit would pile them up. */
const PROBE_TIMEOUT_MS = 5 * 60_000;

/**
 * For a program that is no known database: the limit for the whole trial start, and how long the program must keep
 * running once it is healthy.
 */
const UP_MS = { limit: 5 * 60_000, steady: 10_000 };

const LOG_LINES = 8n;

export interface ScratchDeps {
  readonly clock: Clock;
  /** Creates the controller for a task, and expands the task's templates. */
  readonly controllerOf: (task: Task) => Controller;
  readonly fetchImage: (task: Task, signal: AbortSignal) => Promise<void> | undefined;
}

/** Maps the task id of a scratch server to that of its job's task. Any other id is returned as it is. */
export function owningTaskId(id: string): string {
  return id.endsWith(SUFFIX) ? id.slice(0, -SUFFIX.length) : id;
}

/**
 * The container in which a dump is loaded, or in which a service is tried on restored files. It is no task of the
 * swarm: only its node knows of it.
 */
export class ScratchServer {
  readonly #task: Task;

  constructor(
    job: Task,
    private readonly pipe: BackupPipe,
    private readonly deps: ScratchDeps,
  ) {
    this.#task = create(TaskSchema, {
      id: job.id + SUFFIX,
      nodeId: job.nodeId,
      serviceId: job.serviceId,
      slot: 1n,
      serviceAnnotations: { name: pipe.serviceName },
      desiredState: TaskState.RUNNING,
      ...(pipe.server.case === 'scratch' && { spec: pipe.server.value }),
    });
  }

  /** Starts the server, calls `work` once it is ready, and removes it. Throws if the server exits before that. */
  async use(work: (server: Controller, signal: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void> {
    await this.deps.fetchImage(this.#task, signal);
    const server = this.deps.controllerOf(this.#task);
    try {
      await server.prepare(signal);
      await server.start(signal).catch((error: unknown) => throwNotUp(server, error, signal));
      await runTogether(signal, [
        (group) =>
          server.wait(group).then(
            () => throwNotUp(server, 'it has ended', group),
            (error: unknown) => throwNotUp(server, error, group),
          ),
        (group) => this.#untilReady(server, group).then(() => work(server, group)),
      ]);
      // A program without scripts is no known database, and is killed, because many ignore the stop signal. That is
      // safe: such programs are started only in tests, whose files are discarded.
      if (this.pipe.readyScript + this.pipe.script === '') await server.terminate(signal);
      await server.remove(signal);
    } finally {
      await server.close();
    }
  }

  /** Throws unless the server becomes healthy, and then keeps running for a while. */
  async staysUp(signal: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    try {
      await within(clock, UP_MS.limit, signal, (limited) =>
        this.use((_, up) => sleep(clock, UP_MS.steady, up), limited),
      );
    } catch (error) {
      if (!isSwarmError(error, Code.DEADLINE_EXCEEDED)) throw error;
      const server = this.deps.controllerOf(this.#task);
      try {
        await throwNotUp(server, error, signal);
      } finally {
        await server.close();
      }
    }
  }

  /** Removes the scratch server's container, even if the agent has restarted since it created that. */
  async remove(signal: AbortSignal): Promise<void> {
    const server = this.deps.controllerOf(this.#task);
    await server.terminate(signal);
    await server.remove(signal);
    await server.close();
  }

  async #untilReady(container: Controller, signal: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    const script = this.pipe.readyScript;
    const endMs = clock.monotonicMs() + READY_MS;
    if (script === '') return;
    for (;;) {
      const { code, errors } = await within(clock, PROBE_TIMEOUT_MS, signal, (inner) =>
        runScript({ container, script }, inner),
      ).catch(timeoutAsResult);
      if (code === 0) return;
      if (clock.monotonicMs() > endMs) {
        const reason = errors || `it was not ready within ${READY_MS / 60_000} minutes`;
        const text = `its server does not answer: ${reason}\n${await endOfLog(container, signal)}`;
        throw new SwarmError(Code.DEADLINE_EXCEEDED, text.trimEnd());
      }
      await sleep(clock, POLL_MS, signal);
    }
  }
}

function timeoutAsResult(error: unknown): ScriptResult {
  if (!isSwarmError(error, Code.DEADLINE_EXCEEDED)) throw error;
  return { code: undefined, errors: errorText(error) };
}

/** Throws the error for a server that has not stayed up, with the end of its log. */
async function throwNotUp(server: Controller, cause: unknown, signal: AbortSignal): Promise<never> {
  signal.throwIfAborted();
  const text = `its server did not stay up (${errorText(cause)})\n${await endOfLog(server, signal)}`;
  throw new SwarmError(Code.ABORTED, text, { cause });
}

async function endOfLog(server: Controller, signal: AbortSignal): Promise<string> {
  const options = create(LogSubscriptionOptionsSchema, { tail: -LOG_LINES - 1n });
  const lines: Uint8Array[] = [];
  for await (const { data } of server.logs?.(options, signal) ?? []) lines.push(data);
  return Buffer.concat(lines).toString();
}
