import { argv, Code, commandLine, isSwarmError } from '../../../base/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { longCall } from '../../connection.js';
import type { BoundFolder } from '../model/folders.js';
import { projectNodeIdOf, type DeployTarget } from '../model/placement.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';

/**
 * Refuses to bind a volume to a directory below which a file system is mounted. Compose's bind mount shows that file
 * system, but the volume would show the directory beneath it. The volume cannot be a recursive bind, because the engine
 * unmounts it after each task, which would spread to the node's own mounts.
 */
export async function checkInnerMounts(
  { connection, isAdmin }: Pick<ProjectDeps, 'connection' | 'isAdmin'>,
  bound: readonly Pick<BoundFolder, 'directory'>[],
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<void> {
  if (bound.length === 0 || !isAdmin) return;
  const nodeId = projectNodeIdOf(deployTarget);
  const canLook = deployTarget.nodes.some((node) => node.id === nodeId && hasAbility(node, CONTAINERS_ABILITY));
  const request = { nodeId, directories: bound.map(({ directory }) => directory) };
  const report = await connection.adoptions.findInnerMounts(request, longCall(connection)).catch((error: unknown) => {
    // A stock leader, or a node that is stock or has no containers, cannot look, which is no reason to refuse.
    if (isSwarmError(error, Code.UNIMPLEMENTED) || (isSwarmError(error, Code.FAILED_PRECONDITION) && !canLook))
      return undefined;
    throw error;
  });
  const hostname = deployTarget.hostnames.get(nodeId) ?? nodeId;
  const apply = deployTarget.takeoverContainers === undefined ? '' : ', then apply that with docker compose up -d';
  for (const path of report?.innerMounts ?? []) {
    const cause = `a file system is mounted there on ${hostname}, which the volume of the folder above it would not show`;
    const remedy = `mount it outside the project instead, run ${commandLine(argv`umount ${path}`)}, and add the new path to the service's volumes${apply}`;
    remarks.refuse(path, `${cause}: ${remedy}`);
  }
}
