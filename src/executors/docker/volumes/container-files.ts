import { posix } from 'node:path';

import type { ContainerFiles, ImageVolumes } from '../../../agent/exec/index.js';
import { NAMESPACE_LABEL, type Task } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { judgeDeletion } from '../../../features/data/model/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { isAnonymousName, keptMountsOf } from '../../../specs/kept-mounts.js';
import { containerPath, type Engine } from '../engine/engine.js';
import type { TaskAsides } from './task-asides.js';
import { EngineStamps } from './volume-stamps.js';

interface Inspected extends Pick<ContainerInspect, 'State' | 'Config'> {
  readonly Path?: string;
  readonly Args?: readonly string[] | null;
  readonly Mounts?: readonly { readonly Name?: string; readonly Destination: string }[] | null;
  readonly HostConfig?: { readonly Mounts?: readonly { readonly Source?: string; readonly Target: string }[] | null };
}

export class EngineContainerFiles implements ContainerFiles {
  constructor(
    private readonly engine: Engine,
    private readonly asides: TaskAsides,
  ) {}

  async imageVolumes(taskName: string, signal: AbortSignal): Promise<ImageVolumes | undefined> {
    const container = await this.engine.find<Inspected>(`${containerPath(taskName)}/json`, signal);
    if (container === undefined) return undefined;
    const commandLine = [container.Path, ...(container.Args ?? [])].join(' ');
    return { imageVolumes: imageVolumesOf(container), hasRun: container.State.Status !== 'created', commandLine };
  }

  setAside(task: Task, signal: AbortSignal): Promise<string | undefined> {
    return this.asides.setAside(task, signal);
  }
}

/**
 * Removes a task's container with its anonymous volumes, except those that the swarm has recorded as data of the
 * service. The engine itself keeps any volume that the container has mounted by name.
 */
export async function removeTaskContainer(
  engine: Engine,
  { name, force = false, task }: { readonly name: string; readonly force?: boolean; readonly task?: Task },
  signal: AbortSignal,
): Promise<void> {
  const container = await engine.find<Inspected>(`${containerPath(name)}/json`, signal);
  const kept = container === undefined ? [] : await keptVolumes(engine, container, task, signal);
  const query = { v: kept.length === 0, force };
  await engine.callIfPresent({ method: 'DELETE', path: containerPath(name), query }, signal);
  if (kept.length === 0) return;
  const spared = [...kept, ...(container?.HostConfig?.Mounts ?? []).map(({ Source }) => Source)];
  for (const { Name = '' } of container?.Mounts ?? []) {
    if (!isAnonymousName(Name) || spared.includes(Name)) continue;
    await engine.callIfPresent({ method: 'DELETE', path: `/volumes/${Name}` }, signal).catch((error: unknown) => {
      // Another container uses it.
      if (!isSwarmError(error, Code.ALREADY_EXISTS)) throw error;
    });
  }
}

/**
 * The anonymous volumes that must outlive the container. A volume that the swarm has recorded has a stamp. If stamps
 * cannot be read, a stack's volumes are kept, unless the task says which ones the leader has recorded.
 */
async function keptVolumes(engine: Engine, container: Inspected, task: Task | undefined, signal: AbortSignal) {
  const stamps = new EngineStamps(engine);
  const mayBeKept = task?.files === undefined && container.Config.Labels?.[NAMESPACE_LABEL] !== undefined;
  const kept: string[] = [];
  for (const volume of Object.values(imageVolumesOf(container))) {
    const { stamp } = await stamps.read(volume, signal);
    const isMounted = keptMountsOf(task?.spec).some(({ source }) => source === volume);
    const mayBeRecorded = isMounted || (stamp === undefined ? mayBeKept : stamp.id !== '');
    // A recorded volume is the service's, and no longer part of this container. The engine spares what others mount.
    const verdict = judgeDeletion({ origin: mayBeRecorded ? 'unknown' : 'made', otherWrites: 'none' });
    if (verdict.action !== 'delete') kept.push(volume);
  }
  return kept;
}

function imageVolumesOf({ Mounts, HostConfig }: Inspected): Record<string, string> {
  const asked = (HostConfig?.Mounts ?? []).map(({ Target }) => posix.resolve('/', Target));
  const volumes = (Mounts ?? []).map(({ Destination, Name = '' }) => [posix.resolve('/', Destination), Name] as const);
  return Object.fromEntries(volumes.filter(([path, name]) => isAnonymousName(name) && !asked.includes(path)));
}
