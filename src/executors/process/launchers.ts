import type { ContainerSpec_Ulimit } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import type { Account } from '../../platform/system/accounts.js';

/** Options of prlimit(1), by Docker's names for the limits. */
const ULIMITS: ReadonlyMap<string, string> = new Map([
  ['as', 'as'],
  ['core', 'core'],
  ['cpu', 'cpu'],
  ['data', 'data'],
  ['fsize', 'fsize'],
  ['locks', 'locks'],
  ['memlock', 'memlock'],
  ['msgqueue', 'msgqueue'],
  ['nice', 'nice'],
  ['nofile', 'nofile'],
  ['nproc', 'nproc'],
  ['rss', 'rss'],
  ['rtprio', 'rtprio'],
  ['rttime', 'rttime'],
  ['sigpending', 'sigpending'],
  ['stack', 'stack'],
]);

/** Sets the host name in a separate namespace, then runs the arguments. */
const SET_HOSTNAME = 'printf %s "$0" >/proc/sys/kernel/hostname && exec "$@"';

/** The rights and limits of a process, set before its program starts. */
export interface Rights {
  /** Undefined: the agent's own account. */
  readonly account: Account | undefined;
  readonly noNewPrivileges: boolean;
  /** As a list for setpriv(1). Undefined: all capabilities of the agent. */
  readonly capabilities: string | undefined;
  /** Undefined: the machine's host name. */
  readonly hostname: string | undefined;
  readonly ulimits: readonly ContainerSpec_Ulimit[];
}

/**
 * The launcher programs (of util-linux) with their arguments. They set these rights, then run the command that follows.
 * `find` returns their paths.
 */
export function launchersOf(
  { account, noNewPrivileges, capabilities, hostname, ulimits }: Rights,
  find: (program: string) => string,
): readonly string[] {
  const launchers: string[] = [];
  if (hostname !== undefined) launchers.push(find('unshare'), '--uts', '/bin/sh', '-c', SET_HOSTNAME, hostname);
  if (ulimits.length > 0) launchers.push(find('prlimit'), ...ulimits.map(ulimitArgument));
  if (account === undefined && !noNewPrivileges && capabilities === undefined) return launchers;
  launchers.push(find('setpriv'));
  if (account !== undefined) {
    const groups = account.groups.length === 0 ? '--clear-groups' : `--groups=${account.groups.join(',')}`;
    launchers.push(`--reuid=${account.uid}`, `--regid=${account.gid}`, groups);
  }
  if (noNewPrivileges) launchers.push('--no-new-privs');
  // Drop inheritable capabilities too, or a program with file capabilities could regain them.
  if (capabilities !== undefined) {
    launchers.push(`--bounding-set=${capabilities}`, `--inh-caps=${droppedOf(capabilities)}`);
  }
  return launchers;
}

function droppedOf(capabilities: string): string {
  return capabilities
    .split(',')
    .filter((entry) => entry.startsWith('-'))
    .join(',');
}

function ulimitArgument({ name, soft, hard }: ContainerSpec_Ulimit): string {
  const option = ULIMITS.get(name);
  if (option === undefined)
    throw new SwarmError(Code.INVALID_ARGUMENT, `ulimits: unknown limit ${JSON.stringify(name)}`);
  if (soft > hard && hard >= 0n)
    throw new SwarmError(Code.INVALID_ARGUMENT, `ulimits: ${name}: the soft limit is above the hard limit`);
  return `--${option}=${limit(soft)}:${limit(hard)}`;
}

function limit(value: bigint): string {
  return value < 0n ? 'unlimited' : value.toString();
}
