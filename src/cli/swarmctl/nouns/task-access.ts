import { Option } from 'commander';

import type { Task } from '../../../api/index.js';
import { attach, exec, isProcess } from '../../../features/tunnels/client/exec.js';
import { CommandExit, repeatedOption, type Noun } from '../program.js';
import { resolveTask } from '../../../features/resolve.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import type { CopyFlags } from './task-copy.js';

export interface ExecFlags {
  readonly tty?: boolean;
  readonly detach?: boolean;
  readonly user?: string;
  readonly env?: readonly string[];
  readonly workdir?: string;
}

export const EXEC_OPTIONS = (): Option[] => [
  new Option('-t, --tty', 'allocate a terminal (default: if input and output are one)'),
  new Option('-T, --no-tty', 'do not allocate a pseudo-TTY'),
  new Option('-i, --interactive').hideHelp(),
  new Option('-d, --detach', 'start the command, and do not wait for it'),
  new Option('-u, --user <user>', "name or id, with an optional :group (default: the task's)"),
  repeatedOption('-e, --env <NAME=value>', 'set an environment variable; NAME alone takes the value from your shell'),
  new Option('-w, --workdir <path>', "working directory (default: the task's)"),
];

export const COPY_OPTIONS = (): Option[] => [
  new Option('-L, --follow-link', 'if the source is a link, copy what it points to'),
  new Option('--as-task-user', "make the task's user the owner of the copies (default: root)"),
  new Option('-q, --quiet', 'show no progress'),
];

export function addAccessCommands(noun: Noun): void {
  noun.command<ExecFlags>(
    {
      usage: 'exec <task> [command...]',
      description: 'Run a command (default: sh) in a task on any node, and exit with its code',
      endsWithCommand: true,
      options: EXEC_OPTIONS(),
    },
    (session, [given = '', ...words], flags) => {
      const typed = wordsOf(words, 'the task, as in swarmctl task exec -u root web.1 sh');
      return execIn(session, () => resolveTask(session, given), typed, flags);
    },
  );
  noun.command<{ readonly stdin: boolean }>(
    {
      usage: 'attach <task>',
      description: "Attach to the input and output of a task's main process; Ctrl-C only detaches",
      options: [new Option('--no-stdin', 'do not attach standard input')],
    },
    async (session, [given = ''], { stdin }) => {
      const task = await resolveTask(session, given);
      const exitCode = await attach(session, task, { stdio: session.terminal, sendsInput: stdin }, ({ takesInput }) =>
        session.report.note(`attached to ${given}${takesInput ? '' : ', without input'}; Ctrl-C detaches`),
      );
      exitWith(exitCode);
    },
  );
  noun.command<CopyFlags>(
    {
      usage: 'cp <source> <target>',
      description: 'Copy a file or folder from or to TASK:PATH; - is a tar archive on standard input or output',
      options: COPY_OPTIONS(),
    },
    // Import on demand: other commands start faster without the code for archives.
    async (session, operands, flags) =>
      (await import('./task-copy.js')).copy(session, operands, flags, {
        noun: 'task',
        example: 'web.1',
        find: async (name) => [await resolveTask(session, name)],
      }),
  );
}

export async function execIn(
  session: Session,
  find: () => Promise<Task>,
  typed: string[],
  flags: ExecFlags,
): Promise<void> {
  const { terminal } = session;
  const { detach = false, user = '', workdir: dir = '' } = flags;
  const command = typed.length === 0 ? ['sh'] : typed;
  const env = checkedSettings(session, flags);
  const task = await find();
  // A terminal would change the bytes of output that goes to a file.
  const tty = flags.tty ?? (terminal.isInputTyped && terminal.size !== undefined && !detach && !isProcess(task));
  exitWith(await exec(session, task, { command, env, user, dir, tty, detach }, terminal));
}

export function exitWith(exitCode: number): void {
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
