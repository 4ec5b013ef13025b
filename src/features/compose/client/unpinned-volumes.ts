import { isOnNode, TaskState } from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { localVolumesOf as volumesOfTask, volumePattern, volumeStorage } from '../../data/model/index.js';
import { isLeaderStock } from '../../leader-abilities.js';
import { localVolumesOf } from '../model/mounts.js';
import { isSpread, type DeployTarget } from '../model/placement.js';
import { namedServicesOf, replicasOf, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';

/**
 * Finds the local volumes with `driver_opts` that should not keep their services on one node, and returns their names.
 * Such a volume may be meant as one for each node, like a cache in a tmpfs. Or it may hold the same files everywhere,
 * like a directory on which each node mounts a NAS. A volume that is unpinned only because it is already in use on
 * several nodes, or because the leader is stock, gets a note.
 */
export async function unpinnedVolumesOf(
  connection: Connection,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<ReadonlySet<string>> {
  const uses = namedServicesOf(project).flatMap((namedService) =>
    localVolumesOf(namedService).flatMap((volume) =>
      volume.driver_opts === undefined ? [] : { ...volume, namedService },
    ),
  );
  if (uses.length === 0) return new Set();
  const [{ tasks }, { nodes }] = await Promise.all([
    connection.control.listTasks({}, connection.call),
    connection.control.listNodes({}, connection.call),
  ]);
  const placed = tasks.filter((task) => isOnNode(task) && task.desiredState <= TaskState.COMPLETE);
  const unpinned = new Set<string>();
  for (const [name, own] of Map.groupBy(uses, (use) => use.name)) {
    const hasOneName = volumePattern(name, 'id', { name: project.name, labels: {} }) !== undefined;
    const nodeIds = new Set(placed.flatMap((task) => (volumesOfTask(task).includes(name) ? task.nodeId : [])));
    const isScattered = nodeIds.size > 1 && !deployTarget.records.some(({ volume }) => volume === name);
    // A tmpfs that only one task uses loses its files with that task, so there is nothing to keep the service on its
    // node.
    const isScratch =
      own.every(({ driver, driver_opts }) => volumeStorage(driver, driver_opts) === 'memory') &&
      own.reduce((sum, { namedService }) => sum + replicasOf(namedService.service), 0) <= 1;
    const isByDesign = !hasOneName || isScratch || own.some(({ namedService }) => isSpread(namedService));
    if (isByDesign || isScattered || isLeaderStock(nodes)) unpinned.add(name);
    if (isByDesign || !unpinned.has(name)) continue;
    const hostnames = [...nodeIds].map((id) => deployTarget.hostnames.get(id) ?? id).sort();
    const why = isScattered
      ? `it is in use on ${hostnames.join(' and ')}; to choose one, run ${commandLine(argv`swarmctl data assign ${name} --node NODE`)}`
      : 'the leader is stock, and treats it as shared storage';
    remarks.note(
      'loose-volume',
      `volumes.${own[0]?.key}`,
      `each node has its own ${name}, and tasks do not stay with it: ${why}`,
    );
  }
  return unpinned;
}
