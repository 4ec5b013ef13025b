import type { MountedFiles } from '../../../agent/exec/index.js';
import { containerOfSpec, type Task } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import {
  databaseAt,
  databaseWith,
  declinesToKeep,
  droppedDatabaseRemedy,
  droppedDatabaseText,
  droppedMounts,
  isOfOtherImage,
} from '../../../features/data/model/index.js';
import { imageName } from '../containers/container-config.js';
import type { Engine } from '../engine/engine.js';

interface InspectedImage {
  readonly Config?: { readonly Volumes?: object | null } | null;
}

/**
 * The task without the volumes of an earlier image whose paths its own image does not declare. Throws if one has a
 * database, because the new server would start empty. In an update, the earlier task then keeps running.
 */
export async function withoutDroppedVolumes(
  task: Task,
  { engine, files }: { readonly engine: Pick<Engine, 'call'>; readonly files: Pick<MountedFiles, 'namesIn'> },
  signal: AbortSignal,
): Promise<Task> {
  const { spec } = task;
  const container = containerOfSpec(spec);
  // A job may have copied such a mount to work on the files of a service, as a backup does.
  if (spec === undefined || task.jobIteration !== undefined || !container?.mounts.some(isOfOtherImage)) return task;
  const image = imageName(container.image);
  const path = `/images/${encodeURIComponent(image)}/json`;
  const { Config } = await engine.call<InspectedImage>({ method: 'GET', path }, signal);
  const dropped = droppedMounts(spec, Object.keys(Config?.Volumes ?? {}));
  for (const mount of declinesToKeep(task.serviceAnnotations?.labels) ? [] : dropped) {
    const names = await files.namesIn(mount.source, '/', signal);
    const database = names.length === 0 ? databaseAt(mount.target) : databaseWith(names);
    if (database === undefined) continue;
    throw refusal(`${droppedDatabaseText('its image', mount, database.name)}: ${droppedDatabaseRemedy(mount)}`);
  }
  const mounts = container.mounts.filter((mount) => !dropped.includes(mount));
  return { ...task, spec: { ...spec, runtime: { case: 'container', value: { ...container, mounts } } } };
}
