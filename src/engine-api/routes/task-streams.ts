import type { Task } from '../../api/index.js';
import { errorText, isSwarmError } from '../../base/index.js';
import { openTask, tunnelEnd, type TaskAction, type Tunnel } from '../../rpc/index.js';
import { ApiError, renderError, type HttpRequest, type HttpResponse } from '../http/index.js';
import type { RouteContext } from './context.js';
import { frame } from './logs.js';
import type { RemoteExecs, Streams } from './remote-execs.js';

/** Types of frames. Source: Docker Engine API, attach. */
const STDOUT = 1;
const STDERR = 2;

/** The exit code of a command that was refused, or whose tunnel broke. */
export const BROKEN_EXIT_CODE = 1;

/** A request about a task. */
export interface TaskCall {
  readonly context: RouteContext;
  readonly request: HttpRequest;
  readonly task: Task;
  readonly execs: RemoteExecs;
}

export async function reach({ context, request, task }: TaskCall, action: TaskAction): Promise<Tunnel> {
  return openTask(context.node.manager().tunnels, task.id, action, request.signal).catch(inPlainWords);
}

/** Carries out an action that has no streams. */
export async function ask(
  call: TaskCall,
  action: TaskAction,
): Promise<Tunnel['ready'] & { readonly exitCode: number | undefined }> {
  const tunnel = await reach(call, action);
  return { ...tunnel.ready, exitCode: await tunnelEnd(tunnel).catch(inPlainWords) };
}

/** Throws an error without gRPC's prefix, as an engine words those about containers. */
export function inPlainWords(error: unknown): never {
  throw isSwarmError(error) ? ApiError.ofStatus(renderError(error).status, error.message) : error;
}

/**
 * Connects a client to a process. A failure becomes a last line of output, even before the start: the docker CLI shows
 * no reason for a refused upgrade.
 */
export async function rawStream(
  request: HttpRequest,
  opening: Promise<Tunnel>,
  { tty, stdout, stderr }: Streams & { readonly tty: boolean },
  onEnd: (exitCode: number | undefined) => void,
): Promise<HttpResponse> {
  async function* output(): AsyncGenerator<Uint8Array, void, undefined> {
    let exitCode: number | undefined;
    try {
      using tunnel = await opening;
      if (tunnel.ready.takesInput && request.rawInput !== undefined) tunnel.feed(request.rawInput());
      for await (const part of tunnel.output) {
        if (part.case === 'exitCode') exitCode = part.value;
        else if (part.case === 'data' && stdout) yield frame(tty, STDOUT, part.value);
        else if (part.case === 'errorData' && stderr) yield frame(tty, STDERR, part.value);
      }
    } catch (error) {
      if (request.signal.aborted) return;
      exitCode = BROKEN_EXIT_CODE;
      const line = `Error response from daemon: ${errorText(error)}`;
      yield frame(tty, STDERR, Buffer.from(tty ? `\r\n${line}\r\n` : `${line}\n`));
    } finally {
      onEnd(exitCode);
    }
  }
  // Clients resize the terminal as soon as they have the headers.
  await Promise.allSettled([opening]);
  const type = tty || request.version.lessThan('1.42') ? 'raw' : 'multiplexed';
  const headers = { 'Content-Type': `application/vnd.docker.${type}-stream` };
  return { status: request.rawInput === undefined ? 200 : 101, headers, body: output() };
}

export function terminalSize({ query }: HttpRequest): { readonly rows: number; readonly columns: number } {
  const read = (name: string): number => {
    const text = query.get(name) ?? '';
    if (/^\d{1,5}$/.test(text)) return Number(text);
    throw new ApiError('invalid-parameter', `${name}: must be a number of characters, not ${JSON.stringify(text)}`);
  };
  return { rows: read('h'), columns: read('w') };
}
