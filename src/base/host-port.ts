import { Code } from './code.js';
import { SwarmError } from './swarm-error.js';

/** The parts of a network address. An IPv6 host has no brackets. */
export interface HostPort {
  /** Empty: every address of the machine. */
  readonly host: string;
  readonly port: number;
}

const PORT_MAX = 65_535;

const UNSPECIFIED_HOST = /^(0\.0\.0\.0|[0:]*::[0:]*|(0+:){7}0+)?$/;

/** Splits `host:port`, `:port` or `[v6]:port`. Throws InvalidArgument for anything else. */
export function splitHostPort(addr: string): HostPort {
  const match = /^(?:\[([^[\]]*)\]|([^:[\]]*)):(\d{1,5})$/.exec(addr);
  const port = Number(match?.[3]);
  if (match === null || port > PORT_MAX) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `address ${JSON.stringify(addr)} is not of the form host:port`);
  }
  return { host: match[1] ?? match[2] ?? '', port };
}

/** Whether the host names no particular address: empty, `0.0.0.0` or `::`. */
export function isUnspecifiedHost(host: string): boolean {
  return UNSPECIFIED_HOST.test(host);
}

/** Whether only this machine reaches the host. */
export function isLoopbackHost(host: string): boolean {
  return /^(127\.|::1$|localhost$)/.test(host);
}

/** Joins host and port. An IPv6 host gets brackets. */
export function joinHostPort(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
