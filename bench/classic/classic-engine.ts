import { randomBytes } from 'node:crypto';
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { Child } from '../harness/child.js';
import { wallClock } from '../harness/clock.js';
import { EngineClient } from '../harness/engine-client.js';
import { pause } from '../managers/manager.js';
import type { NetworkNamespace } from '../harness/network-namespace.js';
import { stockCommand } from '../harness/stock.js';

/** The image of all containers, which is empty. */
export const IMAGE = 'empty:latest';

const SIMULATED_ENGINE = fileURLToPath(new URL('simulated-engine.js', import.meta.url));

const START_MS_MAX = 120_000;
/** Maximum number of containers that are copied in parallel. */
const COPIES_AT_ONCE = 100;
/** A tar archive without files: it has only the end marker. */
const EMPTY_ARCHIVE = new Uint8Array(1024);

/** A program that answers the Docker API on a unix socket. */
export class ApiProgram implements AsyncDisposable {
  private constructor(
    readonly child: Child,
    readonly api: EngineClient,
  ) {}

  static async start(
    name: string,
    command: readonly [string, ...string[]],
    socketPath: string,
    options: { readonly namespace: NetworkNamespace; readonly directory: string },
  ): Promise<ApiProgram> {
    const { namespace, directory } = options;
    const environment = { HOME: directory, NODE_OPTIONS: process.env['SWARM_NODE_OPTIONS'] ?? '' };
    const child = await Child.start(name, command, { namespace, logPath: `${directory}/log`, environment });
    const program = new ApiProgram(child, new EngineClient(socketPath));
    await program.until('answers', async () => (await program.api.get('/_ping')) === 'OK');
    return program;
  }

  /** Polls until the condition holds. */
  async until(what: string, condition: () => Promise<boolean>): Promise<void> {
    const deadlineMs = wallClock.monotonicMs() + START_MS_MAX;
    while (!(await condition().catch(() => false))) {
      if (!this.child.running) throw new Error(`${this.child.name} ended before it ${what}; see its log`);
      if (wallClock.monotonicMs() > deadlineMs)
        throw new Error(`${this.child.name}: it takes too long until it ${what}`);
      await pause(20);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.api[Symbol.dispose]();
    await this.child[Symbol.asyncDispose]();
  }
}

/**
 * Starts a stock engine with its own hostname, on a Unix socket and on `127.0.0.1:port`.
 * @param storage its storage driver. Default: the one that Docker chooses.
 */
export async function startEngine(
  name: string,
  port: number,
  directory: string,
  namespace: NetworkNamespace,
  storage?: 'vfs',
): Promise<ApiProgram> {
  await mkdir(directory, { recursive: true });
  const socketPath = `${directory}/docker.sock`;
  const daemon = [
    ...stockCommand(),
    '--log-level=warn',
    `--data-root=${directory}/data`,
    `--exec-root=${directory}/exec`,
    `--pidfile=${directory}/pid`,
    `--host=unix://${socketPath}`,
    `--host=tcp://127.0.0.1:${port}`,
    '--tls=false',
    '--bridge=none',
    '--iptables=false',
    '--ip6tables=false',
    ...(storage === undefined ? [] : [`--storage-driver=${storage}`]),
  ];
  const named = 'echo "$0" >/proc/sys/kernel/hostname && exec "$@"';
  const command = ['unshare', '--uts', 'sh', '-c', named, name, ...daemon] as const;
  return ApiProgram.start(name, command, socketPath, { namespace, directory });
}

/** How fast an engine creates containers, in milliseconds. */
export interface Speed {
  readonly creationMs: number;
  /** From the start of one creation to the earliest start of the next. */
  readonly intervalMs: number;
}

/** Starts an engine that only waits while it creates containers, as if it ran on another machine. */
export async function startSimulated(
  name: string,
  port: number,
  directory: string,
  namespace: NetworkNamespace,
  { creationMs, intervalMs }: Speed,
): Promise<ApiProgram> {
  await mkdir(directory, { recursive: true });
  const socketPath = `${directory}/docker.sock`;
  const values = [name, port, socketPath, creationMs, intervalMs].map(String);
  return ApiProgram.start(name, [process.execPath, SIMULATED_ENGINE, ...values], socketPath, { namespace, directory });
}

export async function importImage({ api }: ApiProgram): Promise<void> {
  const [repository, tag] = IMAGE.split(':');
  await api.post(`/images/create?fromSrc=-&repo=${repository}&tag=${tag}`, EMPTY_ARCHIVE);
}

/** Copies the only container of a stopped engine with the storage driver `vfs` on disk until there are `count` containers. */
export async function copyContainer(id: string, count: number, directory: string): Promise<void> {
  const containers = join(directory, 'data/containers');
  const mounts = join(directory, 'data/image/vfs/layerdb/mounts');
  const config = await readFile(join(containers, id, 'config.v2.json'), 'utf8');
  const copy = async (at: number): Promise<void> => {
    const own = randomBytes(32).toString('hex');
    await cp(join(containers, id), join(containers, own), { recursive: true });
    await cp(join(mounts, id), join(mounts, own), { recursive: true });
    const text = config.replaceAll(id, own).replace(/"Name":"\/[^"]*"/, `"Name":"/copy-${at}"`);
    await writeFile(join(containers, own, 'config.v2.json'), text);
  };
  for (let at = 1; at < count; at += COPIES_AT_ONCE) {
    const length = Math.min(COPIES_AT_ONCE, count - at);
    await Promise.all(Array.from({ length }, (_, more) => copy(at + more)));
  }
}
