import { taskName, type Task } from '../../api/index.js';
import { errorText } from '../../base/index.js';
import { servicesWithContainerName } from '../../features/tunnels/model/container-names.js';
import { outputData, tunnelEnd, type Tunnel } from '../../rpc/index.js';
import {
  ApiError,
  isPassOn,
  jsonResponse,
  looseBoolean,
  passOn,
  type HttpAnswer,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type Route,
} from '../http/index.js';
import type { RouteContext } from './context.js';
import { CopiedNetworks, type NetworkedContainer } from './copied-networks.js';
import { containerLogs } from './logs.js';
import { RemoteExecs, type RemoteExec } from './remote-execs.js';
import { namesSwarmObject, remoteTask } from './task-containers.js';
import { createExec, inspectExec, resizeExec, startExec } from './task-execs.js';
import { withoutTaskFiles, type MountingContainer } from './task-files.js';
import { ask, BROKEN_EXIT_CODE, inPlainWords, rawStream, reach, terminalSize, type TaskCall } from './task-streams.js';

/** Answers for a task, or leaves the request to this machine. */
type TaskHandler = (call: TaskCall) => Promise<HttpResponse | undefined>;

/**
 * What `docker exec`, `attach`, `logs` and `cp` ask, for tasks on any node.
 * @param local answers for the containers of this machine, and for unknown ones.
 */
export function taskAccessRoutes(
  context: RouteContext,
  local: { readonly inspect: HttpHandler; readonly other: HttpHandler },
): readonly Route[] {
  const execs = new RemoteExecs(context.random);
  const attached = new Set<TaskCall>();
  const ofTask =
    (handle: TaskHandler, otherwise = local.other): HttpHandler =>
    async (request) => {
      const task = await remoteTask(context, request);
      if (task !== undefined && isLocalAlias(context, request, task)) return underOwnName(request, task, otherwise);
      return (task && (await handle({ context, request, task, execs }))) ?? otherwise(request);
    };
  const ofExec =
    (handle: (call: TaskCall, exec: RemoteExec) => Promise<HttpResponse>): HttpHandler =>
    (request) => {
      const exec = execs.get(request.params['id'] ?? '');
      return exec === undefined ? local.other(request) : handle({ context, request, task: exec.task, execs }, exec);
    };
  return [
    { method: 'GET', path: '/containers/:id/json', handler: ofTask(inspect, local.inspect) },
    { method: 'POST', path: '/containers/:id/exec', handler: ofTask(createExec) },
    { method: 'POST', path: '/containers/:id/attach', handler: ofTask((call) => attach(call, attached)) },
    { method: 'POST', path: '/containers/:id/kill', handler: ofTask((call) => passSignal(call, attached)) },
    { method: 'POST', path: '/containers/:id/resize', handler: ofTask(resize) },
    { method: 'POST', path: '/containers/:id/wait', handler: ofTask(wait) },
    { method: 'GET', path: '/containers/:id/logs', handler: ofTask(logs) },
    { method: 'HEAD', path: '/containers/:id/archive', handler: ofTask(statPath) },
    { method: 'GET', path: '/containers/:id/archive', handler: ofTask(readArchive) },
    { method: 'PUT', path: '/containers/:id/archive', handler: ofTask(writeArchive) },
    { method: 'POST', path: '/exec/:id/start', handler: ofExec(startExec) },
    { method: 'POST', path: '/exec/:id/resize', handler: ofExec(resizeExec) },
    { method: 'GET', path: '/exec/:id/json', handler: ofExec(inspectExec) },
  ];
}

/** Such a request needs no manager, so cron lines work on a worker, and without a quorum. */
function isLocalAlias({ node, machine }: RouteContext, { params }: HttpRequest, task: Task): boolean {
  if (machine === undefined || task.nodeId !== node.status().view?.nodeId) return false;
  return node.store()?.view((tx) => servicesWithContainerName(tx, params['id'] ?? '').length > 0) ?? true;
}

async function underOwnName(request: HttpRequest, task: Task, handle: HttpHandler): Promise<HttpAnswer> {
  const id = taskName(task);
  const path = request.path.replace(/^\/containers\/[^/]+/, `/containers/${encodeURIComponent(id)}`);
  const answer = await handle({ ...request, path, params: { id } });
  return isPassOn(answer) ? passOn(request, { path }) : answer;
}

const logs: TaskHandler = async ({ context, request, task }) => containerLogs(context, request, task);

const inspect: TaskHandler = async (call) => {
  const { context, request, task } = call;
  const name = request.params['id'] ?? '';
  if (context.node.store()?.view((tx) => namesSwarmObject(tx, name, task)) === true) {
    throw new ApiError('not-found', `No such container: ${name} (the task's container is ${taskName(task)})`);
  }
  try {
    const { answer } = await ask(call, { case: 'inspect', value: request.version.text });
    const container = withoutTaskFiles(JSON.parse(answer) as NetworkedContainer & MountingContainer);
    return jsonResponse(200, CopiedNetworks.ofTask(task, container).container(container));
  } catch (error) {
    if (error instanceof ApiError && error.kind === 'not-found') return undefined;
    throw error;
  }
};

function attach(call: TaskCall, attached: Set<TaskCall>): Promise<HttpResponse> {
  const { request, task } = call;
  const has = (name: string): boolean => looseBoolean(request.query, name);
  const value = {
    takesInput: has('stdin'),
    detachKeys: request.query.get('detachKeys') ?? '',
    logs: has('logs'),
    noStream: !has('stream'),
  };
  const tty = task.spec?.runtime.case === 'container' && task.spec.runtime.value.tty;
  const streams = { tty, stdout: has('stdout'), stderr: has('stderr') };
  attached.add(call);
  return rawStream(request, reach(call, { case: 'attach', value }), streams, () => attached.delete(call));
}

/** `docker attach` passes its signals on, and would ignore Ctrl-C otherwise. Without it, `docker kill` stays local. */
async function passSignal(call: TaskCall, attached: ReadonlySet<TaskCall>): Promise<HttpResponse | undefined> {
  if (![...attached].some(({ task }) => task.id === call.task.id)) return undefined;
  await ask(call, { case: 'kill', value: call.request.query.get('signal') ?? '' });
  return { status: 204 };
}

const resize: TaskHandler = async (call) => {
  await ask(call, { case: 'resize', value: terminalSize(call.request) });
  return { status: 200 };
};

const wait: TaskHandler = async (call) => {
  const tunnel = await reach(call, { case: 'wait', value: call.request.query.get('condition') ?? '' });
  return { status: 200, headers: { 'Content-Type': 'application/json' }, body: waitResult(tunnel) };
};

async function* waitResult(tunnel: Tunnel): AsyncGenerator<string, void, undefined> {
  const result = await tunnelEnd(tunnel).then(
    (exitCode) => ({ StatusCode: exitCode ?? BROKEN_EXIT_CODE }),
    (error: unknown) => ({ StatusCode: BROKEN_EXIT_CODE, Error: { Message: errorText(error) } }),
  );
  yield `${JSON.stringify(result)}\n`;
}

const statPath: TaskHandler = async (call) => ({
  status: 200,
  headers: statHeader(await ask(call, { case: 'statPath', value: pathOf(call) })),
});

const readArchive: TaskHandler = async (call) => {
  const tunnel = await reach(call, { case: 'readArchive', value: pathOf(call) });
  const headers = { ...statHeader(tunnel.ready), 'Content-Type': 'application/x-tar' };
  return { status: 200, headers, body: outputData(tunnel) };
};

const writeArchive: TaskHandler = async (call) => {
  const { request } = call;
  const value = {
    directory: pathOf(call),
    keepsKinds: looseBoolean(request.query, 'noOverwriteDirNonDir'),
    asTaskUser: looseBoolean(request.query, 'copyUIDGID'),
  };
  const tunnel = await reach(call, { case: 'writeArchive', value });
  tunnel.feed(request.chunks());
  await tunnelEnd(tunnel).catch(inPlainWords);
  return { status: 200 };
};

function pathOf({ request }: TaskCall): string {
  const path = request.query.get('path') ?? '';
  if (path === '') throw new ApiError('invalid-parameter', 'bad parameter: path cannot be empty');
  return path;
}

function statHeader({ answer }: Tunnel['ready']): Record<string, string> {
  return { 'X-Docker-Container-Path-Stat': Buffer.from(answer).toString('base64') };
}
