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
