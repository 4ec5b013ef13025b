import { createHash } from 'node:crypto';

import { COPY_DRIVER } from '../../api/index.js';
import type { LogFields, Logger } from '../../base/index.js';
import type { NetworkService } from '../../overlay/index.js';
import { namespaceId, ownNamespaceId } from '../network/namespaces.js';

/** The swarmd that a network process was started for. */
export interface Owner {
  readonly stateDir: string;
  readonly build: string;
}

/** The calls of a network process. Later builds use the three that are declared here, so these must never change. */
export interface ProcessCalls extends NetworkService {
  /** False if the process has another owner and must be replaced. Throws while another swarmd is attached. */
  attach(owner: Owner): boolean;
  /** Saves the state and frees all ports for a successor. Names are answered until the caller disconnects. */
  retire(): Promise<void>;
  ping(): void;
}

export type LogLine = [level: Exclude<keyof Logger, 'child'>, fields: LogFields, message: string];

/** The calls of swarmd. */
export interface OwnerCalls {
  log(...line: LogLine): void;
}

const SERVICE_CALLS = [
  'spec',
  'want',
  'untilConnected',
  'catchUp',
  'untilAnnounced',
  'problems',
  'endpoints',
  'probe',
  'clear',
] as const;

/** A service that passes all its calls to one function. */
export function serviceOf(call: (name: keyof NetworkService, args: never) => Promise<unknown>): NetworkService {
  const methods = SERVICE_CALLS.map((name) => [name, (...args: unknown[]) => call(name, args as never)]);
  return Object.fromEntries(methods) as Pick<NetworkService, (typeof SERVICE_CALLS)[number]>;
}

/** The files of this machine's network process. */
export function processFiles(): Readonly<Record<'directory' | 'socket' | 'state' | 'errors', string>> {
  const directory = `/run/swarmkit-ts/network-${ownNamespaceId()}`;
  return {
    directory,
    socket: `${directory}/control.sock`,
    state: `${directory}/state.json`,
    errors: `${directory}/errors`,
  };
}

/** The engine's name for our network driver. Nodes in other network namespaces share the directory of plugins. */
export function driverName(stateDir: string): string {
  if (namespaceId('/proc/1/ns/net') === ownNamespaceId()) return COPY_DRIVER;
  return `${COPY_DRIVER}-${createHash('sha256').update(stateDir).digest('hex').slice(0, 12)}`;
}
