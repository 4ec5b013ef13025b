import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

import { ConfigWriter } from './config-writer.js';
import type { EngineClient } from '../harness/engine-client.js';
import { pause, type Manager, type ManagerKind } from './manager.js';
import { unmountBelow, type Surroundings } from './surroundings.js';

/** Time limit for managers to agree on a leader. */
const AGREE_MS_MAX = 120_000;
const POLL_MS = 50;
/** Time limit for the end of a killed engine's containerd. It usually takes a second. */
const CLEAR_UP_MS_MAX = 10_000;
/** Each manager has its own loopback address, because Docker engines also use fixed ports. */
const PORT = 22_377;

interface ListedNode {
  readonly Description: { readonly Hostname: string };
  readonly ManagerStatus?: { readonly Leader?: boolean; readonly Reachability: string; readonly Addr: string };
}

/** Several managers of one kind in one swarm, on this machine. */
export class ManagerGroup implements AsyncDisposable {
  readonly #surroundings: Surroundings;
  readonly #kind: ManagerKind;
  readonly #name: string;
  readonly managers: Manager[] = [];

  private constructor(surroundings: Surroundings, kind: ManagerKind, name: string) {
    this.#surroundings = surroundings;
    this.#kind = kind;
    this.#name = name;
  }

  static async start(surroundings: Surroundings, kind: ManagerKind, size: number, name: string): Promise<ManagerGroup> {
    const group = new ManagerGroup(surroundings, kind, name);
    try {
      for (let at = 0; at < size; at++) {
        const manager = await group.#startOne(at);
        group.managers.push(manager);
        if (group.managers[0] === manager) await manager.init();
        else await manager.join(group.first);
      }
      await group.untilAgreed();
      return group;
    } catch (error) {
      await group[Symbol.asyncDispose]();
      throw error;
    }
  }

  get first(): Manager {
    const [first] = this.managers;
    if (first === undefined) throw new Error('a group has a manager');
    return first;
  }

  /** The data directory of a manager. */
  directoryOf(at: number): string {
    return join(this.#surroundings.directory, `${this.#name}-${at}`);
  }

  /** The directory with a manager's log and snapshots. */
  raftDirectoryOf(at: number): string {
    return join(this.directoryOf(at), this.#kind === 'stock' ? 'data' : '', 'swarm', 'raft');
  }

  /** Index of the leader, found by its address in the list of nodes. */
  async leader(): Promise<number> {
    const nodes = await this.first.api.get<readonly ListedNode[]>('/nodes');
    const leader = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader === true);
    const at = this.managers.findIndex(({ addr }) => addr === leader?.ManagerStatus?.Addr);
    if (at === -1) throw new Error(`no leader among ${JSON.stringify(nodes)}`);
    return at;
  }

  /** Restarts a killed manager with the same directory. */
  async restart(at: number): Promise<Manager> {
    if (this.#kind === 'stock') await clearUp(this.directoryOf(at));
    const manager = await this.#startOne(at);
    this.managers[at] = manager;
    return manager;
  }

  /** Resolves when every manager sees all managers as reachable, and a leader. */
  async untilAgreed(): Promise<void> {
    const deadlineMs = performance.now() + AGREE_MS_MAX;
    for (;;) {
      const seen = await Promise.all(this.managers.map(({ api }) => agrees(api, this.managers.length)));
      if (seen.every(Boolean)) return;
      if (performance.now() > deadlineMs) throw new Error(`${this.#kind}: the managers do not agree`);
      await pause(POLL_MS);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.managers.map((manager) => manager[Symbol.asyncDispose]()));
  }

  #startOne(at: number): Promise<Manager> {
    return this.#surroundings.start(this.#kind, `${this.#name}-${at}`, {
      addr: `127.0.${this.#kind === 'ours' ? 1 : 0}.${at + 1}:${PORT}`,
    });
  }
}

async function agrees(api: EngineClient, size: number): Promise<boolean> {
  const nodes = await api.get<readonly ListedNode[]>('/nodes').catch(() => []);
  const managers = nodes.flatMap(({ ManagerStatus }) => ManagerStatus ?? []);
  const reachable = managers.filter(({ Reachability }) => Reachability === 'reachable');
  return reachable.length === size && managers.filter(({ Leader }) => Leader === true).length === 1;
}

/** Creates configs of this size with several concurrent clients. Returns the time in milliseconds. */
export async function writeConfigs(
  { api }: { readonly api: EngineClient },
  { count, clients, bytes, prefix }: { count: number; clients: number; bytes: number; prefix: string },
): Promise<number> {
  const data = Buffer.alloc(bytes, 'x').toString('base64');
  const startedMs = performance.now();
  let next = 0;
  await eachOf(clients, async () => {
    using writer = await ConfigWriter.connect(api.socketPath);
    while (next < count) await writer.write(`${prefix}-${next++}`, data);
  });
  return performance.now() - startedMs;
}

/** Waits for the end of a killed engine's containerd, and removes its mounts. */
async function clearUp(directory: string): Promise<void> {
  const path = `${directory}/exec/containerd/containerd.pid`;
  const pid = existsSync(path) ? readFileSync(path, 'utf8').trim() : '';
  const runs = (): boolean => pid !== '' && existsSync(`/proc/${pid}`);
  const deadlineMs = performance.now() + CLEAR_UP_MS_MAX;
  while (runs() && performance.now() < deadlineMs) await pause(POLL_MS);
  unmountBelow(directory);
}

/** Runs a function several times concurrently. */
export async function eachOf(count: number, run: () => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: count }, run));
}

/** Whether the directory contains a complete snapshot of either kind of manager. */
export function hasSnapshot(directory: string): boolean {
  return readdirSync(directory, { recursive: true, withFileTypes: true }).some(
    ({ name, parentPath }) => name.endsWith('.snap') && /\/snap[^/]*$/.test(parentPath),
  );
}
