// The anonymous volumes for an image's `VOLUME`, as an engine and the docker executor treat them.
import type { ContainerFiles } from '../agent/exec/index.js';
import { taskIdIn, type Mount, type Task } from '../api/index.js';
import { keptMountsOf } from '../specs/kept-mounts.js';
import type { SimVolumes } from './local-volumes.js';

interface Container {
  readonly state: string;
  readonly imageVolumes: Readonly<Record<string, string>>;
  readonly commandLine: string;
}

/** By path: a name of 64 hexadecimal digits for each of the image's paths at which the task mounts nothing. */
export function newImageVolumes(
  taskId: string,
  paths: readonly string[],
  mounts: readonly Mount[],
): Container['imageVolumes'] {
  const free = paths.filter((path) => !mounts.some(({ target }) => target === path));
  const nameAt = (at: number): string => Buffer.from(`${at}${taskId}`).toString('hex').padEnd(64, '0');
  return Object.fromEntries(free.map((path, at) => [path, nameAt(at)]));
}

/** Removes the volumes of a removed container, unless the swarm has recorded them or another container mounts them. */
export function removeImageVolumes(names: readonly string[], task: Task | undefined, volumes: SimVolumes): void {
  for (const name of names) {
    const isStamped = (volumes.volumes.get(name)?.stamp?.id ?? '') !== '';
    const isKept = keptMountsOf(task?.spec).some(({ source }) => source === name);
    const isMounted = [...volumes.users.values()].some((user) => user.volumes.includes(name));
    if (!isStamped && !isKept && !isMounted) volumes.volumes.delete(name);
  }
}

/** Simulated tasks write nothing outside their volumes. */
export function containerFilesOf(containerOf: (taskId: string) => Container | undefined): ContainerFiles {
  return {
    imageVolumes: async (taskName) => {
      const container = containerOf(taskIdIn(taskName));
      if (container === undefined) return undefined;
      const { imageVolumes, state, commandLine } = container;
      return { imageVolumes, hasRun: state !== 'created', commandLine };
    },
    setAside: async () => undefined,
  };
}
