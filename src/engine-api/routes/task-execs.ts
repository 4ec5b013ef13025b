import {
  containerIdOf,
  create,
  hasEnded,
  TaskExecSchema,
  taskName,
  TerminalSizeSchema,
  type TerminalSize,
} from '../../api/index.js';
import { ApiError, jsonResponse, readJsonBody, type HttpResponse, type JsonObject } from '../http/index.js';
import type { RemoteExec } from './remote-execs.js';
import { ask, BROKEN_EXIT_CODE, rawStream, reach, terminalSize, type TaskCall } from './task-streams.js';

export async function createExec(call: TaskCall): Promise<HttpResponse> {
  const { execs, request, task } = call;
  const body = await readJsonBody(request);
  if (body.boolean('Privileged')) {
    const remedy = `leave out --privileged, or run docker exec ${taskName(task)} on the task's own node`;
    throw new ApiError('forbidden', `Privileged: not allowed through the swarm: ${remedy}`);
  }
  const exec = create(TaskExecSchema, {
    command: [...body.strings('Cmd')],
    env: [...body.strings('Env')],
    user: body.string('User'),
    dir: body.string('WorkingDir'),
    tty: body.boolean('Tty'),
    takesInput: body.boolean('AttachStdin'),
    detachKeys: body.string('DetachKeys'),
    ...consoleSize(body),
  });
  if (exec.command.length === 0) throw new ApiError('invalid-parameter', 'No exec command specified');
  if (hasEnded(task)) throw new ApiError('conflict', `container ${taskName(task)} is not running`);
  // Clients expect refusals here, not at the start.
  await ask(call, { case: 'inspect', value: '' });
  const id = execs.add({
    task,
    request: exec,
    requestBytes: (await request.body()).length,
    streams: { stdout: body.boolean('AttachStdout'), stderr: body.boolean('AttachStderr') },
    state: { kind: 'created' },
  });
  return jsonResponse(201, { Id: id });
}

export async function startExec(call: TaskCall, exec: RemoteExec): Promise<HttpResponse> {
  const { execs, request } = call;
  const id = request.params['id'] ?? '';
  const body = await readJsonBody(request);
  const detach = body.boolean('Detach');
  const tty = body.boolean('Tty');
  const takesInput = exec.request.takesInput && request.rawInput !== undefined;
  const action = { case: 'exec', value: { ...exec.request, ...consoleSize(body), detach, takesInput } } as const;
  if (exec.state.kind !== 'created') throw new ApiError('conflict', `exec command ${id} has already been started`);
  exec.state = { kind: 'starting' };
  let idOnNode: string | undefined;
  const onEnd = (exitCode?: number): void => {
    exec.state =
      exitCode === undefined && idOnNode !== undefined
        ? { kind: 'detached', idOnNode }
        : { kind: 'ended', exitCode: exitCode ?? BROKEN_EXIT_CODE };
    execs.renew(id);
  };
  if (detach) {
    try {
      idOnNode = (await ask(call, action)).execId;
      return { status: 200 };
    } finally {
      onEnd();
    }
  }
  const opening = reach(call, action).then((tunnel) => {
    idOnNode = tunnel.ready.execId;
    exec.state = { kind: 'open', tunnel };
    return tunnel;
  });
  return rawStream(request, opening, { ...exec.streams, tty }, onEnd);
}

export async function resizeExec({ request }: TaskCall, { state }: RemoteExec): Promise<HttpResponse> {
  const size = terminalSize(request);
  if (state.kind === 'created' || state.kind === 'starting') throw new ApiError('conflict', 'the exec has not started');
  if (state.kind === 'open') await state.tunnel.resize(size);
  return { status: 200 };
}

export async function inspectExec(call: TaskCall, exec: RemoteExec): Promise<HttpResponse> {
  const { command, tty, user, takesInput } = exec.request;
  return jsonResponse(200, {
    ID: call.request.params['id'],
    ...(await progressOf(call, exec)),
    ProcessConfig: { tty, entrypoint: command[0], arguments: command.slice(1), privileged: false, user },
    OpenStdin: takesInput,
    OpenStderr: exec.streams.stderr,
    OpenStdout: exec.streams.stdout,
    CanRemove: false,
    ContainerID: containerIdOf(exec.task),
    DetachKeys: '',
  });
}

async function progressOf(call: TaskCall, { state }: RemoteExec): Promise<object> {
  if (state.kind === 'ended') return { Running: false, ExitCode: state.exitCode, Pid: 0 };
  if (state.kind !== 'open' && state.kind !== 'detached') {
    return { Running: state.kind === 'starting', ExitCode: null, Pid: 0 };
  }
  const value = state.kind === 'open' ? state.tunnel.ready.execId : state.idOnNode;
  const { answer, exitCode } = await ask(call, { case: 'inspectExec', value });
  const { Pid } = JSON.parse(answer) as { readonly Pid: number };
  return { Running: exitCode === undefined, ExitCode: exitCode ?? null, Pid };
}

function consoleSize(body: JsonObject): { readonly size?: TerminalSize } {
  const [rows = 0, columns = 0] = body.unsigned32s('ConsoleSize');
  return rows > 0 && columns > 0 ? { size: create(TerminalSizeSchema, { rows, columns }) } : {};
}
