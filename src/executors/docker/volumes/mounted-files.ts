import { opendir, realpath } from 'node:fs/promises';

import type { MountedFiles, WritingContainer } from '../../../agent/exec/index.js';
import { DIRECTORY_LABEL } from '../../../features/data/model/index.js';
import { containerPath, type Engine } from '../engine/engine.js';

/**
 * How many levels of directories are listed. PostgreSQL 18 has its files in `18/docker`, and etcd in
 * `default.etcd/member`.
 */
const DEPTH_MAX = 2;

/** The most names that are listed, so that a volume with millions of files does not delay its tasks. */
const NAMES_MAX = 20_000;
const DIRECTORIES_MAX = 100;

interface ListedContainer {
  readonly Id: string;
  readonly State: string;
  /** For people, such as `Up 2 seconds (health: starting)`. */
  readonly Status: string;
  readonly Names: readonly string[];
  readonly Command: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts: readonly { readonly Name?: string; readonly Source: string; readonly RW: boolean }[] | null;
}

interface BoundVolume {
  readonly Name: string;
  readonly Options: { readonly device?: string } | null;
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
    // As the engine writes it in its list of containers, so that the two can be compared.
    const args = (found?.Args ?? []).map((arg) => (arg.includes(' ') ? `'${arg}'` : arg));
    return [found?.Path ?? '', ...args].join(' ');
  }

  async containersWriting(source: string, signal: AbortSignal): Promise<readonly ListedContainer[]> {
    const running = await this.engine.call<ListedContainer[]>({ method: 'GET', path: '/containers/json' }, signal);
    const directories = await this.#directories(signal);
    const placeOf = (name: string): string => directories.get(name) ?? name;
    return running.filter(({ Mounts }) =>
      Mounts?.some((one) => one.RW && placeOf(one.Name || one.Source) === placeOf(source)),
    );
  }

  async writersOf(source: string, signal: AbortSignal): Promise<readonly WritingContainer[]> {
    const writing = await this.containersWriting(source, signal);
    return Promise.all(
      writing.map(async ({ Names, Command, Labels }) => {
        const name = Names[0]?.slice(1) ?? '';
        const isTask = Labels['com.docker.swarm.task.name'] === name;
        return { name, isTask, commandLine: Command, processes: await processesOf(this.engine, name, signal) };
      }),
    );
  }

  /** By volume: the folder of a project to which it is bound. Other containers may mount that by its path. */
  async #directories(signal: AbortSignal): Promise<ReadonlyMap<string, string | undefined>> {
    const query = { filters: JSON.stringify({ label: [DIRECTORY_LABEL] }) };
    const { Volumes } = await this.engine.call<{ readonly Volumes: readonly BoundVolume[] | null }>(
      { method: 'GET', path: '/volumes', query },
      signal,
    );
    return new Map(Volumes?.map(({ Name, Options }) => [Name, Options?.device]));
  }
}

/** The engine needs the program `ps` for this, and the container may just have ended. */
export async function processesOf(engine: Engine, name: string, signal: AbortSignal): Promise<readonly string[]> {
  const top = await engine
    .find<{ readonly Processes: readonly (readonly string[])[] | null }>(`${containerPath(name)}/top`, signal)
    .catch(() => undefined);
  return top?.Processes?.map((columns) => columns.at(-1) ?? '') ?? [];
}

/** Follows no link out of the volume. What cannot be read counts as empty. */
export async function namesBelow(root: string, directory: string): Promise<readonly (readonly string[])[]> {
  const [inside, start] = await Promise.all([root, root + directory].map((path) => realpath(path).catch(() => '')));
  if (!inside || !start || !`${start}/`.startsWith(`${inside}/`)) return [];
  const lists: string[][] = [];
  const queue = [{ path: start, depth: 0 }];
  let remaining = NAMES_MAX;
  for (const { path, depth } of queue) {
    const names: string[] = [];
    lists.push(names);
    try {
      for await (const entry of await opendir(path, { bufferSize: 512 })) {
        if (remaining-- === 0) return lists;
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
