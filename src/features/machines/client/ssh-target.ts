import { parseIp } from '../../../base/index.js';
import { ArgumentError } from '../../connection.js';

/** Matches a target. No part may begin with a dash, or contain a character that is special to a shell or to ssh. */
const TARGET =
  /^(?:ssh:\/\/)?(?:(?<user>\w[\w.-]*)@)?(?:(?<name>\w[\w.-]*)|\[(?<address>[\da-f:.]+)\])(?::(?<port>\d{1,5}))?$/i;

const PORT_MAX = 65_535;

/** A machine as ssh names it. What is absent comes from ssh's configuration. */
export interface SshTarget {
  /** As the user wrote it. */
  readonly text: string;
  readonly user: string | undefined;
  readonly host: string;
  readonly port: number | undefined;
}

/** Reads `[ssh://][user@]host[:port]`. Undefined for anything else. */
export function sshTargetOf(text: string): SshTarget | undefined {
  const { user, name, address, port: digits } = TARGET.exec(text)?.groups ?? {};
  const host = name ?? (address !== undefined && parseIp(address)?.version === 6 ? address : undefined);
  const port = digits === undefined ? undefined : Number(digits);
  if (host === undefined || port === 0 || (port ?? 0) > PORT_MAX) return undefined;
  return { text, user, host, port };
}

/** @throws ArgumentError that says what is allowed. */
export function parseSshTarget(text: string): SshTarget {
  const target = sshTargetOf(text);
  if (target !== undefined) return target;
  const allowed = 'write [user@]host[:port], such as root@node1 or admin@[2001:db8::1]:2222';
  throw new ArgumentError(`HOST: ${JSON.stringify(text)} is not allowed; ${allowed}`);
}

/** The host of a docker context. */
export function sshUrl({ user, host, port }: SshTarget): string {
  const login = user === undefined ? '' : `${user}@`;
  const name = host.includes(':') ? `[${host}]` : host;
  return `ssh://${login}${name}${port === undefined ? '' : `:${port}`}`;
}

export function sshArguments({ user, host, port }: SshTarget): readonly string[] {
  return [...(user === undefined ? [] : ['-l', user]), ...(port === undefined ? [] : ['-p', String(port)]), '--', host];
}

/** Whether a docker context can have this name. Source: Docker's CLI. */
export function isContextName(name: string): boolean {
  return /^[a-zA-Z0-9][\w.+-]*$/.test(name);
}

/** The remedy for a login that prints text of its own. */
export const QUIET_LOGIN = "let the user's startup files there, such as .bashrc, print only in an interactive shell";
