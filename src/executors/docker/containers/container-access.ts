import type { AccessAction } from '../../../agent/exec/index.js';
import type { ArchiveTarget, TaskAttach, TaskExec, TerminalSize } from '../../../api/index.js';
import { Code, isSwarmError, SwarmError, untilAborted } from '../../../base/index.js';
import {
  jsonMessages,
  logFrames,
  type ContainerInspect,
  type DockerClient,
  type RawStream,
} from '../../../platform/docker-client/index.js';
import { inputData, type SentPart, type TunnelPart } from '../../../rpc/index.js';
import { connectToPort } from './container-port.js';
import { containerPath } from '../engine/engine.js';
import { killExec } from './kill-exec.js';

type Parts = AsyncGenerator<SentPart, void, undefined>;

interface ExecInspect {
  readonly ContainerID: string;
  readonly ExitCode: number | null;
  readonly Running: boolean;
  readonly Pid: number;
}

const READY: SentPart = { case: 'ready', value: {} };

/** One tunnel into a container. It builds the engine's requests itself, so callers cannot ask for more. */
export class ContainerAccess {
  readonly #path: string;

  constructor(
    private readonly client: DockerClient,
    private readonly container: ContainerInspect,
    private readonly input: AsyncIterable<TunnelPart>,
    private readonly signal: AbortSignal,
  ) {
    this.#path = containerPath(container.Id);
  }

  async *serve(action: Exclude<AccessAction, { readonly case: 'renewFolders' }>): Parts {
    const { client, signal } = this;
    switch (action.case) {
      case 'exec':
        return yield* this.#exec(action.value);
      case 'attach':
        return yield* this.#attach(action.value);
      case 'connect':
        return yield* this.#connect(action.value);
      case 'inspect': {
        const request = { method: 'GET', path: `${this.#path}/json`, version: action.value } as const;
        const container = /^1\.\d+$/.test(request.version) ? await client.json(request, signal) : this.container;
        return yield { case: 'ready', value: { answer: JSON.stringify(container) } };
      }
      case 'inspectExec': {
        const exec = await this.#inspectExec(action.value);
        yield { case: 'ready', value: { answer: JSON.stringify({ Pid: exec.Pid }) } };
        return yield* exitOf(exec);
      }
      case 'killExec': {
        const { Running, Pid } = await this.#inspectExec(action.value);
        if (Running) await killExec(Pid, this.container.Id);
        return yield READY;
      }
      case 'statPath':
        return yield* this.#readArchive('HEAD', action.value);
      case 'readArchive':
        return yield* this.#readArchive('GET', action.value);
      case 'writeArchive':
        return yield* this.#writeArchive(action.value);
      case 'resize':
        await this.#resize(this.#path, action.value);
        return yield READY;
      case 'wait':
        return yield* this.#wait(action.value);
      case 'kill':
        await client.json({ method: 'POST', path: `${this.#path}/kill`, query: { signal: action.value } }, signal);
        return yield READY;
    }
  }

  async *#exec(exec: TaskExec): Parts {
    const { client, signal } = this;
    const { tty, size, takesInput, detach } = exec;
    const creation = { method: 'POST', path: `${this.#path}/exec`, body: execConfig(exec) } as const;
    const { Id: execId } = await client.json<{ readonly Id: string }>(creation, signal);
    const path = `/exec/${execId}`;
    const start = { method: 'POST', path: `${path}/start`, body: { Tty: tty, Detach: detach } } as const;
    if (detach) {
      await client.json(start, signal);
      return yield { case: 'ready', value: { execId } };
    }
    using stream = await client.upgrade(start, signal);
    // Engines before API 1.42 ignore `ConsoleSize`.
    if (tty && size !== undefined) await this.#resize(path, size).catch(() => undefined);
    yield { case: 'ready', value: { execId, tty, takesInput } };
    yield* this.#exchange(stream, path, tty);
    yield* exitOf(await this.#inspectExec(execId));
  }

  async #inspectExec(execId: string): Promise<ExecInspect> {
    const path = `/exec/${encodeURIComponent(execId)}/json`;
    const exec = await this.client.json<ExecInspect>({ method: 'GET', path }, this.signal);
    if (exec.ContainerID === this.container.Id) return exec;
    throw new SwarmError(Code.NOT_FOUND, `No such exec instance: ${execId}`);
  }

  async *#attach({ takesInput: isOffered, detachKeys, logs, noStream }: TaskAttach): Parts {
    const { client, signal } = this;
    const { Tty: tty, OpenStdin } = this.container.Config;
    const takesInput = isOffered && OpenStdin === true;
    const query = { stream: !noStream, stdin: takesInput, stdout: true, stderr: true, logs, detachKeys };
    using stream = await client.upgrade({ method: 'POST', path: `${this.#path}/attach`, query }, signal);
    yield { case: 'ready', value: { tty, takesInput } };
    yield* this.#exchange(stream, this.#path, tty);
    const { State } = await client.json<ContainerInspect>({ method: 'GET', path: `${this.#path}/json` }, signal);
    if (State.Status !== 'running' && State.Status !== 'paused') yield { case: 'exitCode', value: State.ExitCode };
  }

  async *#connect(port: number): Parts {
    using stream = await connectToPort(this.container, port, this.signal);
    yield READY;
    yield* this.#exchange(stream, this.#path, true);
  }

  async *#exchange(stream: RawStream, path: string, isRaw: boolean): Parts {
    // It ends with the input, which the agent closes after the output. An abort also ends the output, which reports it.
    this.#passInput(stream, path).catch(() => undefined);
    const output = untilAborted(stream.output(), this.signal);
    if (isRaw) for await (const value of output) yield { case: 'data', value };
    else {
      for await (const frame of logFrames(output)) {
        yield { case: frame.stream === 'stderr' ? 'errorData' : 'data', value: frame.data };
      }
    }
  }

  async #passInput(stream: RawStream, path: string): Promise<void> {
    for await (const part of this.input) {
      if (part.case === 'data') await stream.write(part.value);
      else if (part.case === 'endOfInput') stream.endInput();
      // The process may have ended a moment ago.
      else if (part.case === 'resize') await this.#resize(path, part.value).catch(() => undefined);
    }
  }

  #resize(path: string, { rows, columns }: TerminalSize): Promise<void> {
    return this.client.json({ method: 'POST', path: `${path}/resize`, query: { h: rows, w: columns } }, this.signal);
  }

  async *#wait(condition: string): Parts {
    const query = { condition: condition || undefined };
    const answer = await this.client.open({ method: 'POST', path: `${this.#path}/wait`, query }, this.signal);
    yield READY;
    for await (const { StatusCode } of jsonMessages<{ readonly StatusCode: number }>(answer)) {
      yield { case: 'exitCode', value: StatusCode };
    }
  }

  async *#readArchive(method: 'HEAD' | 'GET', path: string): Parts {
    const request = { method, path: `${this.#path}/archive`, query: { path } };
    const { headers, chunks } = await this.client.response(request, this.signal).catch(async (error: unknown) => {
      if (isSwarmError(error, Code.NOT_FOUND)) {
        throw new SwarmError(Code.NOT_FOUND, `no such file or directory in the task: ${path}`);
      }
      // Only the answer to GET has the reason.
      if (method === 'HEAD') await this.client.open({ ...request, method: 'GET' }, this.signal);
      throw error;
    });
    const answer = Buffer.from(String(headers['x-docker-container-path-stat']), 'base64').toString();
    yield { case: 'ready', value: { answer } };
    for await (const value of chunks) yield { case: 'data', value };
  }

  async *#writeArchive({ directory, keepsKinds, asTaskUser }: ArchiveTarget): Parts {
    // The engine's refusal can get lost while the archive is being sent.
    yield* this.#readArchive('HEAD', directory);
    const query = { path: directory, noOverwriteDirNonDir: keepsKinds, copyUIDGID: asTaskUser };
    const body = inputData(this.input);
    await this.client.json({ method: 'PUT', path: `${this.#path}/archive`, query, body }, this.signal);
  }
}

/** The path in the container, if the action copies files. */
export function copiedPath(action: AccessAction): string | undefined {
  if (action.case === 'writeArchive') return action.value.directory;
  return action.case === 'statPath' || action.case === 'readArchive' ? action.value : undefined;
}

function execConfig({ command, env, user, dir, tty, size, takesInput, detach, detachKeys }: TaskExec): object {
  return {
    Cmd: command,
    Env: env,
    User: user,
    WorkingDir: dir,
    Tty: tty,
    ConsoleSize: tty && size !== undefined ? [size.rows, size.columns] : undefined,
    AttachStdin: takesInput && !detach,
    AttachStdout: !detach,
    AttachStderr: !detach,
    DetachKeys: detachKeys,
  };
}

function exitOf({ Running, ExitCode }: ExecInspect): readonly SentPart[] {
  return Running || ExitCode === null ? [] : [{ case: 'exitCode', value: ExitCode }];
}

/** Attaches to the error output of a container without a terminal, from now until its end. */
export async function errorOutput(
  client: DockerClient,
  { Id }: ContainerInspect,
  signal: AbortSignal,
): Promise<AsyncIterable<{ readonly data: Uint8Array }>> {
  const query = { stream: true, stderr: true };
  const stream = await client.upgrade({ method: 'POST', path: `${containerPath(Id)}/attach`, query }, signal);
  return (async function* () {
    using _ = stream;
    yield* logFrames(untilAborted(stream.output(), signal));
  })();
}
