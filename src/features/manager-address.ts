import { listOf } from '../base/index.js';

/** Default control socket of swarmd. */
export const DEFAULT_SOCKET = '/var/run/swarmd.sock';

/** Matches the beginning of a swarmctl command in a message. */
const HINT =
  /(?<![\w/-]|admin can run:? )swarmctl(?= (alert|audit|certificate|cluster|config|dashboard|data|image|network|node|proxy|registry|secret|service|stack|task|user|volume|watch)\b)/g;

export interface ManagerAddress {
  readonly socket: string;
  /** The docker context through which the manager is reached, instead of the socket. */
  readonly context?: string | undefined;
}

/** How a hint begins, so that the user can paste it: `swarmctl`, or `swarmctl --context NAME`. */
export function swarmctlFor({ context }: ManagerAddress): string {
  return context === undefined ? 'swarmctl' : `swarmctl --context ${context}`;
}

/** Adds the context to the commands in a text. Commands for an admin are left alone: the admin has another context. */
export function withContextFlag(text: string, manager: ManagerAddress): string {
  return text.replaceAll(HINT, swarmctlFor(manager));
}

/**
 * How to name another manager than the one that was tried.
 * @param contexts the docker contexts of this computer.
 */
export function otherManagerRemedy(contexts: readonly string[]): string {
  // The context `default` is always there, and stands for this machine.
  const others = contexts.filter((name) => name !== 'default');
  const known = others.length === 0 ? '' : ` (this computer has ${listOf(others)})`;
  return (
    'name its socket with --socket PATH or the environment variable SWARM_SOCKET ' +
    `(with swarmd --state-dir DIR, it is DIR/swarmd.sock); on another machine, add --context NAME${known}`
  );
}
