import type { Task } from '../../../api/index.js';
import { canceled, LinkedController } from '../../../base/index.js';
import { openTask, tunnelEnd, type Tunnel } from '../../../rpc/index.js';
import { CommandExit } from '../../../cli/swarmctl/program.js';
import { resolveTask } from '../../../cli/swarmctl/resolve.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { UsageError } from '../../../cli/swarmctl/usage-error.js';

const CTRL_C = 3;

export interface ExecFlags {
  readonly tty?: boolean;
  readonly detach?: boolean;
  readonly user?: string;
  readonly env?: readonly string[];
  readonly workdir?: string;
}

export async function exec(
  session: Session,
  [given = '', ...words]: readonly string[],
  flags: ExecFlags,
): Promise<void> {
  const { terminal, signal } = session;
  const { detach = false, user = '', workdir: dir = '' } = flags;
  const typed = wordsOf(words, 'the task, as in swarmctl task exec -u root web.1 sh');
  const command = typed.length === 0 ? ['sh'] : typed;
  const env = checkedSettings(session, flags);
  const task = await resolveTask(session, given);
  const { size } = terminal;
  // A terminal would change the bytes of output that goes to a file.
  const tty = flags.tty ?? (terminal.isInputTyped && size !== undefined && !detach && !isProcess(task));
  const value = { command, env, user, dir, tty, detach, takesInput: !detach, ...(size && { size }) };
  using tunnel = await openTask(session.tunnels, task.id, { case: 'exec', value }, signal);
  if (detach) return void (await tunnelEnd(tunnel));
  exitWith(await converse(session, tunnel));
}

/** Joins the user's input and output to a command. Returns its exit code, if one came. */
export async function converse(session: Session, tunnel: Tunnel): Promise<number | undefined> {
  const { tty } = tunnel.ready;
  using input = session.terminal.openInput(tty);
  // At the end of a terminal's input, engines drop the rest of its output.
  tunnel.feed(tty ? withoutEnd(input) : input);
  return await show(session, tunnel);
}

export async function attach(
  session: Session,
  [given = '']: readonly string[],
  flags: { readonly stdin: boolean },
): Promise<void> {
  const { terminal } = session;
  const task = await resolveTask(session, given);
  using life = new LinkedController(session.signal);
  const value = { takesInput: flags.stdin };
  using tunnel = await openTask(session.tunnels, task.id, { case: 'attach', value }, life.signal);
  const { tty, takesInput } = tunnel.ready;
  using input = takesInput ? terminal.openInput(tty) : undefined;
  await session.note(`attached to ${given}${takesInput ? '' : ', without input'}; Ctrl-C detaches`);
  if (tty && terminal.size !== undefined) await tunnel.resize(terminal.size);
  if (input !== undefined) tunnel.feed(withoutEnd(tty ? untilCtrlC(input, life) : input));
  try {
    exitWith(await show(session, tunnel));
  } catch (error) {
    if (!life.signal.aborted) throw error;
  }
}

async function show({ terminal }: Session, tunnel: Tunnel): Promise<number | undefined> {
  using _ = tunnel.ready.tty ? terminal.onResize((size) => void tunnel.resize(size)) : undefined;
  let exitCode: number | undefined;
  for await (const part of tunnel.output) {
    if (part.case === 'data') await terminal.write(part.value);
    else if (part.case === 'errorData') await terminal.writeError(part.value);
    else if (part.case === 'exitCode') exitCode = part.value;
  }
  return exitCode;
}

function exitWith(exitCode = 0): void {
  if (exitCode !== 0) throw new CommandExit(exitCode);
}

/** The command that ends a command line. `before` tells where options go. */
export function wordsOf(words: readonly string[], before: string): string[] {
  const [first] = words;
  if (first !== '--' && first?.startsWith('-') === true) {
    throw new UsageError(`${first}: options go before ${before}`);
  }
  return words.slice(first === '--' ? 1 : 0);
}

/** Checks the working directory and the variables of a command, and returns the variables. */
export function checkedSettings({ environment }: Session, { env = [], workdir: dir = '' }: ExecFlags): string[] {
  if (dir !== '' && !dir.startsWith('/')) throw new UsageError(`--workdir ${dir}: must be absolute, such as /app`);
  return env.flatMap((entry) => variableOf(entry, environment));
}

function variableOf(entry: string, own: Session['environment']): readonly string[] {
  if (entry === '' || entry.startsWith('=')) throw new UsageError('--env: needs a name, as in NAME=value');
  if (entry.includes('=')) return [entry];
  return own[entry] === undefined ? [] : [`${entry}=${own[entry]}`];
}

/** The process executor reports the task's id in place of a container's. */
function isProcess({ id, status }: Task): boolean {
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
