import { create, DataCopySchema, DataLoss_Fate, type DataLoss } from '../../../api/index.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { listCopies } from '../../data/client/copies.js';
import { lossOf } from '../../data/model/index.js';
import type { WithFolders } from '../model/folders.js';
import { checkDirectories, newDirectories } from '../model/outdated-directories.js';
import type { DeployTarget } from '../model/placement.js';
import type { LeftVolume, Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';

/** Asks the nodes whether a directory that the deployment newly mounts is outdated, and refuses or reports that. */
export async function checkNewDirectories(
  { connection, docker }: Pick<ProjectDeps, 'connection' | 'docker'>,
  { project, placed }: Pick<WithFolders, 'project' | 'placed'>,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<void> {
  const mounted = newDirectories(project, placed, deployTarget);
  const moved = deployTarget.records.filter(
    (record) => record.earlierNodeIds.length > 0 || record.replaced || record.boundDirectory?.isOutdated,
  );
  // Most projects mount some path of a node, such as the engine's socket. The nodes are asked only if there is a reason.
  if (mounted.length === 0 || (moved.length === 0 && mounted.every(({ path }) => path === undefined))) return;
  const realPath = (path: string): string => (deployTarget.isRemote !== true && docker.realPath?.(path)) || path;
  const directories = [...new Set(mounted.flatMap(({ directory }) => [directory, realPath(directory)]))];
  const listed = await listCopies(connection, { directories, volumes: moved.map(({ volume }) => volume) });
  checkDirectories(mounted, { deployTarget, copies: listed?.copies ?? [], realPath }, remarks);
}

/** Describes what is lost with the volumes that the deployment leaves behind. One that holds nothing is left out. */
export async function lossesOf(
  { connection }: Pick<ProjectDeps, 'connection'>,
  left: readonly LeftVolume[],
  { hostnames, records }: DeployTarget,
): Promise<readonly DataLoss[]> {
  if (left.length === 0) return [];
  const listed = await listCopies(connection, { volumes: [...new Set(left.map(({ volume }) => volume))] });
  const losses = left.flatMap(({ volume, nodeId, outcome, remedy, isKeptIfBound = false }) => {
    const hostname = hostnames.get(nodeId) ?? records.find((record) => record.volume === volume)?.hostname ?? nodeId;
    // Nodes do not list an anonymous volume until the swarm has used it.
    const mayBeUnlisted = listed === undefined || isAnonymousName(volume);
    const copy =
      listed?.copies.find((one) => one.name === volume && one.nodeId === nodeId) ??
      (mayBeUnlisted ? create(DataCopySchema, { name: volume, hostname, content: 'files' }) : undefined);
    if (isKeptIfBound && (listed === undefined || copy?.directory !== '')) return [];
    return (copy && lossOf(copy, DataLoss_Fate.LEFT_BEHIND, outcome, { text: remedy, command: '' })) ?? [];
  });
  return [...new Map(losses.map((loss) => [`${loss.name} ${loss.hostname}`, loss])).values()];
}
