import type { BigIntStats } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';

import {
  ContainerDetails_ReplacedPathSchema,
  create,
  type ComposeContainer,
  type ContainerDetails_ReplacedPath,
} from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { mountPointsOf, pathsBelow } from '../../../platform/system/mount-points.js';

interface RunningContainer extends Pick<ComposeContainer, 'id' | 'directory'> {
  /** Its main process, as the engine reports it. */
  readonly pid: number;
  /** The targets of all its mounts. */
  readonly targets: readonly string[];
}

type Bind = Readonly<Record<'source' | 'target', string>>;

/**
 * Finds where a running container has other files than a new mount of the same path would show. A mount holds on to the
 * directory that it got at the start, even if somebody renames it, switches a link, or unmounts a disk below it. What
 * this process cannot see is left out.
 * @param binds its bind mounts that are to be checked.
 */
export async function replacedPathsOf(
  container: RunningContainer,
  binds: readonly Bind[],
): Promise<ContainerDetails_ReplacedPath[]> {
  const { pid } = container;
  const engineRoot = await engineRootOf(container.id, pid);
  if (engineRoot === undefined) return [];
  const mountPoints = await mountPointsOf(pid);
  const replaced: ContainerDetails_ReplacedPath[] = [];
  for (const bind of binds) {
    for (const path of comparedPaths(bind, container, mountPoints)) {
      const source = bind.source + path;
      const target = bind.target + path;
      const openPath = `/proc/${pid}/root${target}`;
      const open = await statOf(openPath);
      const current = await statOf(engineRoot + source);
      if (typeof open === 'string' || current === 'unknown' || !hasData(open)) continue;
      if (current !== 'missing' && isSameFile(open, current)) continue;
      const isDirectory = open.isDirectory();
      replaced.push(create(ContainerDetails_ReplacedPathSchema, { source, target, openPath, isDirectory }));
    }
  }
  return replaced;
}

/** The paths to compare, from the mount's root: the root itself, and the file systems that came with the mount. */
export function comparedPaths(
  { source, target }: Bind,
  { directory, targets }: Pick<RunningContainer, 'directory' | 'targets'>,
  mountPoints: readonly string[],
): readonly string[] {
  // A target that is no mount point leads through a symbolic link, which this process cannot follow as the container does.
  if (!mountPoints.includes(target)) return [];
  const inner = pathsBelow(target, targets);
  const areInnerFound = inner.every((path) => mountPoints.includes(target + path));
  // Outside the project, such as in /run, file systems come and go all the time.
  if (!areInnerFound || directory === '' || !isWithin(source, directory)) return [''];
  return ['', ...pathsBelow(target, mountPoints).filter((path) => !inner.some((own) => isWithin(path, own)))];
}

/**
 * The root directory of the process that has started the container, with the mounts that a new container would get.
 * Undefined if this process sees other processes or files than the engine, as it does in a container.
 */
async function engineRootOf(containerId: string, pid: number): Promise<string | undefined> {
  const read = (file: string): Promise<string> => readFile(`/proc/${pid}/${file}`, 'utf8').catch(() => '');
  if (!(await read('cgroup')).includes(containerId)) return undefined;
  const root = `/proc/${/^PPid:\s*(\d+)/m.exec(await read('status'))?.[1]}/root`;
  const [engines, own] = await Promise.all([statOf(root), statOf('/')]);
  return typeof engines !== 'string' && typeof own !== 'string' && isSameFile(engines, own) ? root : undefined;
}

function statOf(path: string): Promise<BigIntStats | 'missing' | 'unknown'> {
  return stat(path, { bigint: true }).catch(({ code }: NodeJS.ErrnoException) =>
    code === 'ENOENT' ? 'missing' : 'unknown',
  );
}

/** A deleted directory is empty, while a deleted file keeps its content. Sockets and devices have none. */
function hasData(stats: BigIntStats): boolean {
  return stats.isFile() || (stats.isDirectory() && stats.nlink > 0n);
}

function isSameFile(one: BigIntStats, other: BigIntStats): boolean {
  return one.dev === other.dev && one.ino === other.ino;
}
