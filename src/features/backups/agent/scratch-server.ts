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

/** Ends the id of a scratch server, after that of its job's task. */
const SUFFIX = '-scratch';

const POLL_MS = 300;

/** How long a server may take to answer. It covers a first start on a slow disk, and Redis reading a large dump. */
const READY_MS = 20 * 60_000;

/** The limit for one readiness command. An engine cannot cancel those, so a short limit would pile them up. */
const PROBE_TIMEOUT_MS = 5 * 60_000;

/** For a program that is not queried: the time to become healthy, and how long it must run after that. */
const UP_MS = { limit: 5 * 60_000, steady: 10_000 };

const LOG_LINES = 8n;

export interface ScratchDeps {
  readonly clock: Clock;
  /** Expands the task's templates, too. */
  readonly controllerOf: (task: Task) => Controller;
  readonly fetchImage: (task: Task, signal: AbortSignal) => Promise<void> | undefined;
}

/** The id of the task to which a container belongs, which may be a scratch server's. */
export function owningTaskId(id: string): string {
  return id.endsWith(SUFFIX) ? id.slice(0, -SUFFIX.length) : id;
}

/** The database that takes a dump, or a service that is tried on restored files. Only its node knows of it. */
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

  /** Starts the server, lets `work` use it once it is ready, and stops it. Throws if it ends by itself. */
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
      // Only tests start other programs, and many of those ignore the signal to stop.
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

  /** Removes the container, also one that an earlier agent has left. */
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
