import { isOnNode, Mount_Type, TaskState } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import {
  DATA_LABEL,
  localVolumesOf as volumesOfTask,
  volumePattern,
  volumeStorage,
} from '../../../features/data/model/index.js';
import type { Session } from '../session.js';
import { localVolumesOf } from './mounts.js';
import { isSpread, type Site } from './placement.js';
import { membersOf, replicasOf, type Project } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * The local volumes with driver options that tie no service to a node. Such a volume may be meant as one per node, like
 * a cache in a tmpfs, or lead to the same files everywhere, like a directory on which each node mounts a NAS.
 */
export async function looseVolumesOf(
  session: Session,
  project: Project,
  site: Site,
  remarks: Remarks,
): Promise<ReadonlySet<string>> {
  const uses = membersOf(project).flatMap((member) =>
    localVolumesOf(member).flatMap((volume) => (volume.driver_opts === undefined ? [] : { ...volume, member })),
  );
  if (uses.length === 0) return new Set();
  const [{ tasks }, isKnown] = await Promise.all([
    session.control.listTasks({}, session.call),
    leaderTiesThem(session),
  ]);
  const placed = tasks.filter((task) => isOnNode(task) && task.desiredState <= TaskState.COMPLETE);
  const loose = new Set<string>();
  for (const [name, own] of Map.groupBy(uses, (use) => use.name)) {
    const hasOneName = volumePattern(name, 'id', { name: project.name, labels: {} }) !== undefined;
    const nodeIds = new Set(placed.flatMap((task) => (volumesOfTask(task).includes(name) ? task.nodeId : [])));
    const isScattered = nodeIds.size > 1 && !site.records.some(({ volume }) => volume === name);
    // Nothing in a tmpfs outlasts its only task.
    const isScratch =
      own.every(({ driver, driver_opts }) => volumeStorage(driver, driver_opts) === 'memory') &&
      own.reduce((sum, { member }) => sum + replicasOf(member.service), 0) <= 1;
    const isByDesign = !hasOneName || isScratch || own.some(({ member }) => isSpread(member));
    if (isByDesign || isScattered || !isKnown) loose.add(name);
    if (isByDesign || !loose.has(name)) continue;
    const hostnames = [...nodeIds].map((id) => site.hostnames.get(id) ?? id).sort();
    const why = isScattered
      ? `it is in use on ${hostnames.join(' and ')}; to choose one, run swarmctl data assign ${name} --node NODE`
      : 'the leader is stock or older, and takes it for shared storage';
    remarks.note(`volumes.${own[0]?.key}`, `each node has its own ${name}, and tasks do not stay with it: ${why}`);
  }
  return loose;
}

/** Earlier releases refuse the label if all volumes of a service have options. A plan asks, and changes nothing. */
async function leaderTiesThem({ explain, call }: Session): Promise<boolean> {
  const volumeOptions = { driverConfig: { options: { size: '1g' } } };
  const mounts = [{ type: Mount_Type.VOLUME, source: 'swarmkit-question', target: '/data', volumeOptions }];
  const spec = {
    annotations: { name: 'swarmkit-question', labels: { [DATA_LABEL]: 'stay' } },
    task: { runtime: { case: 'container' as const, value: { image: 'none', mounts } } },
    mode: { case: 'replicated' as const, value: { replicas: 0n } },
  };
  try {
    await explain.planService({ spec }, call);
    return true;
  } catch (error) {
    // The role deploy may not use such volumes, which the plan of the stack will say.
    if (isSwarmError(error, Code.PERMISSION_DENIED)) return true;
    if (isSwarmError(error, Code.INVALID_ARGUMENT) || isSwarmError(error, Code.UNIMPLEMENTED)) return false;
    throw error;
  }
}
