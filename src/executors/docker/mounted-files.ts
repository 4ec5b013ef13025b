import { opendir, realpath } from 'node:fs/promises';

import type { MountedFiles, WritingContainer } from '../../agent/exec/index.js';
import { containerPath, type Engine } from './engine.js';

/** PostgreSQL 18 has its files in `18/docker`, and etcd in `default.etcd/member`. */
const DEPTH_MAX = 2;

/** A volume with millions of uploads must not delay the start of its tasks. */
const NAMES_MAX = 20_000;
const DIRECTORIES_MAX = 100;

interface ListedContainer {
  readonly Names: readonly string[];
  readonly Command: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts: readonly { readonly Name?: string; readonly Source: string; readonly RW: boolean }[] | null;
}

export class EngineFiles implements MountedFiles {
  /** @param rootOf the directory of a volume, if this process can read it. */
  constructor(
    private readonly engine: Engine,
    private readonly rootOf: (volume: string, signal: AbortSignal) => Promise<string | undefined>,
  ) {}

  async namesIn(volume: string, directory: string, signal: AbortSignal): Promise<readonly (readonly string[])[]> {
    const root = await this.rootOf(volume, signal);
    return root === undefined ? [] : namesBelow(root, directory);
  }

  async commandLineOf(taskName: string, signal: AbortSignal): Promise<string> {
    const found = await this.engine.find<{ readonly Path?: string; readonly Args?: readonly string[] | null }>(
      `${containerPath(taskName)}/json`,
      signal,
    );
    return [found?.Path ?? '', ...(found?.Args ?? [])].join(' ');
  }

  async writersOf(source: string, signal: AbortSignal): Promise<readonly WritingContainer[]> {
    const running = await this.engine.call<ListedContainer[]>({ method: 'GET', path: '/containers/json' }, signal);
    return running.flatMap(({ Names, Command, Labels, Mounts }) => {
      if (!Mounts?.some(({ Name, Source, RW }) => RW && (Name || Source) === source)) return [];
      const name = Names[0]?.slice(1) ?? '';
      return { name, isTask: Labels['com.docker.swarm.task.name'] === name, commandLine: Command };
    });
  }
}

/** Follows no link out of the volume. What cannot be read counts as empty. */
export async function namesBelow(root: string, directory: string): Promise<readonly (readonly string[])[]> {
  const [inside, start] = await Promise.all([root, root + directory].map((path) => realpath(path).catch(() => '')));
  if (!inside || !start || !`${start}/`.startsWith(`${inside}/`)) return [];
  const lists: string[][] = [];
  const queue = [{ path: start, depth: 0 }];
  let room = NAMES_MAX;
  for (const { path, depth } of queue) {
    const names: string[] = [];
    lists.push(names);
    try {
      for await (const entry of await opendir(path, { bufferSize: 512 })) {
        if (room-- === 0) return lists;
        names.push(entry.name);
        const goesOn = entry.isDirectory() && depth < DEPTH_MAX && queue.length < DIRECTORIES_MAX;
        if (goesOn) queue.push({ path: `${path}/${entry.name}`, depth: depth + 1 });
      }
    } catch {
      // Containers may remove a directory meanwhile.
    }
  }
  return lists;
}
