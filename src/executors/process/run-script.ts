import { constants } from 'node:os';

import { shellQuoted } from '../../base/index.js';
import { isShellName } from './environment.js';

const { SIGKILL, SIGCHLD, SIGSTOP } = constants.signals;
/** Signals that the supervising shell ignores: all but KILL, CHLD, STOP and the two of Linux's C library. */
const TRAPPED = Array.from({ length: process.platform === 'linux' ? 64 : 31 }, (_, index) => index + 1).filter(
  (signal) => ![SIGKILL, SIGCHLD, SIGSTOP, 32, 33].includes(signal),
);

/** The inputs for the script of a supervising shell. */
export interface RunPlan {
  /** The program as an absolute path, then its arguments. */
  readonly command: readonly string[];
  readonly dir: string;
  /** Programs with their arguments that set rights and limits, then run the command that follows. */
  readonly launchers: readonly string[];
  /** The complete environment. The shell inherits it from its parent and passes it on. */
  readonly environment: Readonly<Record<string, string>>;
  /** Files that a process writes to in order to enter its control groups. */
  readonly cgroupFiles: readonly string[];
  readonly oomScoreAdj: number;
}

export interface RunFiles {
  readonly stdout: string;
  readonly stderr: string;
  readonly exit: string;
  readonly main: string;
  readonly unsignalled: string;
}

/**
 * The supervisor of one task, as a POSIX shell script. It leads its own session, so that it outlives the agent. It
 * starts when it reads a line; at the end of the input it exits, because the agent is gone. It prints the task's
 * process id, notes whether a signal came, writes the exit code to a file, and finally
 * kills its whole process group, itself included.
 */
export function runScript(plan: RunPlan, files: RunFiles): string {
  return `trap 'set -- signalled' ${TRAPPED.join(' ')}
read -r go || exit 0
(
exec 3>&1 </dev/null >>${shellQuoted(files.stdout)} 2>>${shellQuoted(files.stderr)}
${enter(plan)}
read -r pid rest 2>/dev/null </proc/self/stat || pid=$(exec /bin/sh -c 'echo $PPID')
echo "$pid" >${shellQuoted(files.main)}
echo "$pid" >&3
exec 3>&-
unset go pid rest OLDPWD
exec ${commandLine(plan)}
)
code=$?
[ "$#" = 0 ] && true >${shellQuoted(files.unsignalled)}
echo "$code" >${shellQuoted(files.exit)}
kill -9 0
`;
}

/** Runs another command, such as the health check, in the same environment as the task. */
export function commandScript(plan: RunPlan): string {
  return `${enter(plan)}
exec ${commandLine(plan)}
`;
}

function enter({ cgroupFiles, oomScoreAdj, dir }: RunPlan): string {
  return [
    ...cgroupFiles.map((file) => `echo 0 >${shellQuoted(file)}`),
    `echo ${oomScoreAdj} 2>/dev/null >/proc/self/oom_score_adj`,
    'umask 022',
    `cd ${shellQuoted(dir)} || exit 126`,
  ].join('\n');
}

/** Shells drop variables with invalid names, so env(1) sets those. */
function commandLine({ launchers, environment, command }: RunPlan): string {
  const odd = Object.entries(environment).filter(([name]) => !isShellName(name));
  const env = odd.length === 0 ? [] : ['/usr/bin/env', ...odd.map(([name, value]) => `${name}=${value}`)];
  return [...launchers, ...env, ...command].map(shellQuoted).join(' ');
}
