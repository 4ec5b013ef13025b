import { existsSync } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { TemporaryError } from '../../../agent/exec/index.js';
import { hookReport, taskName } from '../../../api/index.js';
import { Code, errorText, isSwarmError, SECOND_MS, sleep, SwarmError, untilAborted } from '../../../base/index.js';
import type { Hook } from '../../../features/hooks/model/index.js';
import { logFrames } from '../../../platform/docker-client/index.js';
import { makeDirectories } from '../../../platform/storage/make-directory.js';
import { containerOptions } from './container-options.js';
import type { ContainerStep, StepDeps } from './container-step.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { failureOf, hasEnded } from './status.js';

/** The engine has no call that waits for a command which is already running. */
const POLL_MS = 500;

/** The longest delay between the end of a command in a container and the engine's report that the container has exited. */
const EXIT_LAG_MS = SECOND_MS;

/** How much of the end of a hook's output is kept. A task's error shows less than this. */
const OUTPUT_BYTES_MAX = 4_096;

/** Replaces the exec id in a hook's file after a success, because the engine forgets commands that have ended. */
const SUCCEEDED = 'succeeded';

interface ExecState {
  readonly Running: boolean;
  readonly ExitCode: number | null;
}

/** The step that runs a task's `post_start` hooks. If one fails, the container is stopped and the task fails. */
export function postStartStep({ task, engine, shutdown }: StepDeps): ContainerStep | undefined {
  const hooks = containerOptions(task()).postStartHooks();
  if (hooks.length === 0) return undefined;
  return {
    async afterStart(started, signal) {
      const postStart = new PostStart(engine, task().id, started.id);
      // A sidecar's hook may wait for the sidecar's owner, and would never end after the loss of that owner.
      const failure = await started.unlessLost((untilLost) => postStart.run(hooks, untilLost));
      if (failure === undefined) return;
      // If the container has crashed meanwhile, the crash is the likelier cause and is reported instead.
      await sleep(engine.clock, EXIT_LAG_MS, signal);
      const container = await engine.inspect(taskName(task()), signal);
      if (hasEnded(container.State.Status)) {
        const early = new SwarmError(Code.ABORTED, `the container ended before its hooks: ${failure}`);
        throw failureOf(task(), container, undefined) ?? early;
      }
      await shutdown(signal);
      throw new SwarmError(Code.ABORTED, failure);
    },
  };
}

/**
 * Runs the hooks of a started container, each once. Each hook's exec id is stored in a file beside the task's secrets,
 * so a restarted agent waits for a command that is already running.
 */
class PostStart {
  constructor(
    private readonly engine: Engine,
    private readonly taskId: string,
    private readonly containerId: string,
  ) {}

  /** Returns why a hook has failed, or undefined. Throws only if it should be called again. */
  async run(hooks: readonly Hook[], signal: AbortSignal): Promise<string | undefined> {
    for (const [at, hook] of hooks.entries()) {
      const file = join(this.engine.runtimeDir, this.taskId, `hook-${at}`);
      const failure = await this.#runOnce(hook, file, signal).catch((error: unknown) => {
        if (signal.aborted || error instanceof TemporaryError) throw error;
        if (isSwarmError(error, Code.UNAVAILABLE)) throw new TemporaryError(error.message, error);
        return `could not run: ${errorText(error)}`;
      });
      if (failure !== undefined) return `post_start hook ${at + 1} ${failure}`;
    }
    return undefined;
  }

  async #runOnce(hook: Hook, file: string, signal: AbortSignal): Promise<string | undefined> {
    if (!existsSync(file)) await writeAtomically(file, await this.#create(hook, signal));
    const execId = await readFile(file, 'utf8');
    if (execId === SUCCEEDED) return undefined;
    let output: string | undefined;
    for (;;) {
      const state = await this.engine.find<ExecState>(`/exec/${execId}/json`, signal);
      if (state === undefined) return 'was interrupted, and the engine does not know its result';
      if (state.Running) await sleep(this.engine.clock, POLL_MS, signal);
      else if (state.ExitCode === 0) break;
      else if (state.ExitCode !== null) return `ended with ${state.ExitCode}${hookReport(output ?? '')}`;
      else if (output === undefined) output = await this.#start(execId, signal);
      else return `could not run${hookReport(output)}`;
    }
    await writeAtomically(file, SUCCEEDED);
    return undefined;
  }

  async #create(
    { command, user, privileged, working_dir, environment = {} }: Hook,
    signal: AbortSignal,
  ): Promise<string> {
    const body = {
      Cmd: command,
      User: user,
      Privileged: privileged,
      WorkingDir: working_dir,
      Env: Object.entries(environment).map(([name, value]) => (value === null ? name : `${name}=${value}`)),
      AttachStdout: true,
      AttachStderr: true,
    };
    const path = `${containerPath(this.containerId)}/exec`;
    return (await this.engine.call<{ readonly Id: string }>({ method: 'POST', path, body }, signal)).Id;
  }

  /** Returns the end of the command's output. */
  async #start(execId: string, signal: AbortSignal): Promise<string> {
    const request = { method: 'POST', path: `/exec/${execId}/start`, body: { Detach: false } } as const;
    using stream = await this.engine.client.upgrade(request, signal);
    let end = Buffer.alloc(0);
    for await (const { data } of logFrames(untilAborted(stream.output(), signal)))
      end = Buffer.concat([end, data]).subarray(-OUTPUT_BYTES_MAX);
    return end.toString();
  }
}

async function writeAtomically(file: string, text: string): Promise<void> {
  await makeDirectories(dirname(file), 0o700);
  await writeFile(`${file}.new`, text);
  await rename(`${file}.new`, file);
}
