import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';

import { secretDriverRequest } from '../../api/index.js';
import type { Driver, SecretAnswer, SecretDrivers, SecretSpec, Task } from '../../api/index.js';
import { Code, SwarmError, errorText, isSwarmError, within } from '../../base/index.js';
import { SystemClock } from '../clock.js';
import { readAnswer, sendRequest } from '../http/http-request.js';

/** Directories for sockets of plugins, and for files that name sockets elsewhere. Source: Docker Engine plugin API. */
const SOCKET_DIR = '/run/docker/plugins';
const SPEC_DIRS: readonly string[] = ['/etc/docker/plugins', '/usr/lib/docker/plugins'];
/** Version of the plugin API. Source: Docker Engine. */
const MEDIA_TYPE = 'application/vnd.docker.plugins.v1.2+json';
/** Timeout for a plugin's answer, in milliseconds. */
const CALL_TIMEOUT_MS = 10_000;
/** Maximum size of an answer, in bytes: twice the largest secret in base64. */
const ANSWER_BYTES_MAX = 2 * 1024 * 1024;
/** The capability of secret plugins. Source: SwarmKit. */
const SECRET_PROVIDER = 'secretprovider';

/** Directories to search for plugins. */
export interface PluginDirectories {
  readonly sockets?: string;
  readonly specs?: readonly string[];
}

/** Plugins that another component starts, with their sockets. */
export interface ManagedPluginSockets {
  /** Undefined if there is no such plugin. */
  socketOf(name: string, kind: string, signal: AbortSignal): Promise<string | undefined>;
}

type PluginAddress = { readonly socketPath: string } | { readonly host: string; readonly port: number };

/** Gets secrets from plugins over their sockets, in the same way as the Docker Engine. */
export class PluginSecretDrivers implements SecretDrivers {
  readonly #socketDir: string;
  readonly #specDirs: readonly string[];
  readonly #managed: ManagedPluginSockets | undefined;

  /** @param deps.managed searched first. Absent: only plugins that run on their own. */
  constructor(
    { sockets = SOCKET_DIR, specs = SPEC_DIRS }: PluginDirectories = {},
    deps: { readonly managed?: ManagedPluginSockets } = {},
  ) {
    this.#socketDir = sockets;
    this.#specDirs = specs;
    this.#managed = deps.managed;
  }

  async exists({ name }: Driver, signal: AbortSignal): Promise<boolean> {
    try {
      await this.#activate(name, signal);
      return true;
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      return false;
    }
  }

  async get(secret: SecretSpec, task: Task, signal: AbortSignal): Promise<SecretAnswer> {
    const name = secret.driver?.name ?? '';
    const address = await this.#activate(name, signal);
    const answer = await call(address, '/SecretProvider.GetSecret', secretDriverRequest(secret, task), signal);
    const { Value: value, Err: problem, DoNotReuse: doNotReuse } = answer;
    if (typeof problem === 'string' && problem !== '') {
      throw new SwarmError(Code.UNKNOWN, `secret driver ${name}: ${problem}`);
    }
    return {
      value: typeof value === 'string' ? new Uint8Array(Buffer.from(value, 'base64')) : new Uint8Array(),
      doNotReuse: doNotReuse === true,
    };
  }

  /** The address of a secret plugin. Checks its capability each time, because the plugin may have restarted. */
  async #activate(name: string, signal: AbortSignal): Promise<PluginAddress> {
    const socketPath = await this.#managed?.socketOf(name, SECRET_PROVIDER, signal);
    if (socketPath !== undefined) return { socketPath };
    const address = await this.#find(name);
    const { Implements: kinds } = await call(address, '/Plugin.Activate', undefined, signal);
    if (Array.isArray(kinds) && kinds.includes(SECRET_PROVIDER)) return address;
    throw new SwarmError(Code.FAILED_PRECONDITION, `plugin ${name} does not implement ${SECRET_PROVIDER}`);
  }

  async #find(name: string): Promise<PluginAddress> {
    if (!/^[A-Za-z0-9][A-Za-z0-9_.-]*$/.test(name)) {
      throw new SwarmError(Code.INVALID_ARGUMENT, `plugin ${JSON.stringify(name)}: not a valid name`);
    }
    for (const path of pathsOf(this.#socketDir, name, 'sock')) {
      if ((await stat(path).catch(() => undefined))?.isSocket() === true) return { socketPath: path };
    }
    for (const dir of this.#specDirs) {
      for (const ending of ['spec', 'json']) {
        for (const path of pathsOf(dir, name, ending)) {
          const text = await readFile(path, 'utf8').catch(() => undefined);
          if (text !== undefined) return addressOf(name, ending === 'spec' ? text.trim() : addressIn(name, text));
        }
      }
    }
    throw new SwarmError(Code.NOT_FOUND, `plugin ${JSON.stringify(name)} not found`);
  }
}

function pathsOf(dir: string, name: string, ending: string): readonly string[] {
  return [join(dir, `${name}.${ending}`), join(dir, name, `${name}.${ending}`)];
}

function addressIn(name: string, text: string): string {
  try {
    const { Addr: address } = JSON.parse(text) as { readonly Addr?: unknown };
    if (typeof address === 'string') return address;
  } catch {
    // Invalid JSON has no address either.
  }
  throw new SwarmError(Code.FAILED_PRECONDITION, `plugin ${name}: its file names no address (Addr)`);
}

function addressOf(name: string, address: string): PluginAddress {
  if (address.startsWith('unix://')) return { socketPath: address.slice('unix://'.length) };
  const [, host, port] = /^(?:tcp|http):\/\/(\[[\da-fA-F:]+\]|[^/:]+):(\d+)\/?$/.exec(address) ?? [];
  if (host !== undefined && port !== undefined) return { host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) };
  throw new SwarmError(
    Code.FAILED_PRECONDITION,
    `plugin ${name}: address ${JSON.stringify(address)} is not supported, only unix:///path and tcp://host:port`,
  );
}

async function call(
  address: PluginAddress,
  path: string,
  body: object | undefined,
  signal: AbortSignal,
): Promise<Readonly<Record<string, unknown>>> {
  const headers = { Host: 'localhost', Accept: MEDIA_TYPE, 'Content-Type': MEDIA_TYPE };
  const url = new URL(path, 'http://localhost');
  const place = 'host' in address ? { hostname: address.host, port: address.port } : address;
  return within(new SystemClock(), CALL_TIMEOUT_MS, signal, async (limited) => {
    const options = { ...place, method: 'POST', headers, signal: limited };
    const response = await sendRequest(url, options, body && JSON.stringify(body));
    const text = (await readAnswer(response, ANSWER_BYTES_MAX)).toString();
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}: ${text.slice(0, 1000)}`);
    return objectIn(text);
  }).catch((cause: unknown) => {
    signal.throwIfAborted();
    throw new SwarmError(Code.UNAVAILABLE, `${path}: ${errorText(cause)}`, { cause });
  });
}

function objectIn(text: string): Readonly<Record<string, unknown>> {
  try {
    const parsed: unknown = JSON.parse(text);
    if (typeof parsed === 'object' && parsed !== null) return parsed as Readonly<Record<string, unknown>>;
  } catch {
    // Invalid JSON counts as an empty answer.
  }
  return {};
}
