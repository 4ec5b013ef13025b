import type { Task } from '../../../api/index.js';
import { canceled, LinkedController } from '../../../base/index.js';
import { openTask, tunnelEnd, type Tunnel } from '../../../rpc/index.js';
import type { Connection, Report } from '../../connection.js';
import type { Stdio } from './stdio.js';

const CTRL_C = 3;

export interface ExecRequest {
  readonly command: string[];
  readonly env: string[];
  /** If empty, the task's user applies. Likewise for `dir`. */
  readonly user: string;
  readonly dir: string;
  readonly tty: boolean;
  readonly detach: boolean;
}

/** Runs a command in a task, and returns its exit code; 0 if it is detached. */
export async function exec(connection: Connection, task: Task, request: ExecRequest, stdio: Stdio): Promise<number> {
  const value = { ...request, takesInput: !request.detach, ...(stdio.size && { size: stdio.size }) };
  using tunnel = await openTask(connection.tunnels, task.id, { case: 'exec', value }, connection.signal);
  return (request.detach ? void (await tunnelEnd(tunnel)) : await pipeStdio(stdio, tunnel)) ?? 0;
}

/** Joins the user's input and output to a command. Returns its exit code, if one came. */
export async function pipeStdio(stdio: Stdio, tunnel: Tunnel): Promise<number | undefined> {
  const { tty } = tunnel.ready;
  using input = stdio.openInput(tty);
  // At the end of a terminal's input, engines drop the rest of its output.
  tunnel.feed(tty ? withoutEnd(input) : input);
  return await copyOutput(stdio, tunnel);
}

/** Connects to a task's own process, and returns its exit code; 0 after the user has detached. */
export async function attach(
  connection: Connection,
  task: Task,
  { stdio, sendsInput }: { readonly stdio: Stdio; readonly sendsInput: boolean },
  report: Report<{ readonly kind: 'attached'; readonly takesInput: boolean }>,
): Promise<number> {
  using life = new LinkedController(connection.signal);
  const value = { takesInput: sendsInput };
  using tunnel = await openTask(connection.tunnels, task.id, { case: 'attach', value }, life.signal);
  const { tty, takesInput } = tunnel.ready;
  using input = takesInput ? stdio.openInput(tty) : undefined;
  await report({ kind: 'attached', takesInput });
  if (tty && stdio.size !== undefined) await tunnel.resize(stdio.size);
  if (input !== undefined) tunnel.feed(withoutEnd(tty ? untilCtrlC(input, life) : input));
  try {
    return (await copyOutput(stdio, tunnel)) ?? 0;
  } catch (error) {
    if (life.signal.aborted) return 0;
    throw error;
  }
}

async function copyOutput(stdio: Stdio, tunnel: Tunnel): Promise<number | undefined> {
  using _ = tunnel.ready.tty ? stdio.onResize((size) => void tunnel.resize(size)) : undefined;
  let exitCode: number | undefined;
  for await (const part of tunnel.output) {
    if (part.case === 'data') await stdio.write(part.value);
    else if (part.case === 'errorData') await stdio.writeError(part.value);
    else if (part.case === 'exitCode') exitCode = part.value;
  }
  return exitCode;
}

/** Whether a task runs as a process. That executor reports the task's id in place of a container's. */
export function isProcess({ id, status }: Task): boolean {
  return status?.runtimeStatus.case === 'container' && status.runtimeStatus.value.containerId === id;
}

async function* withoutEnd(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
  yield* input;
  await new Promise<never>(() => undefined);
}

async function* untilCtrlC(
  input: AsyncIterable<Uint8Array>,
  life: LinkedController,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const keys of input) {
    if (keys.includes(CTRL_C)) return life.abort(canceled('the attachment'));
    yield keys;
  }
}
