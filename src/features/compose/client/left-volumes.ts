import { create, DataCopySchema, DataLoss_Fate, type DataCopy, type DataLoss } from '../../../api/index.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { listCopies } from '../../data/client/copies.js';
import { hasHistory, lossOf } from '../../data/model/index.js';
import type { WithFolders } from '../model/folders.js';
import { checkDirectories, newDirectories, newlyNamed, noteOtherHeirs } from '../model/outdated-directories.js';
import type { DeployTarget } from '../model/placement.js';
import { isSamePlace, type ProjectDisk } from '../model/project-disk.js';
import type { LeftVolume, NodePath, Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';

/** Asks the nodes whether a directory that the deployment newly mounts is outdated, and refuses or reports that. */
export async function checkNewDirectories(
  { connection, docker }: Pick<ProjectDeps, 'connection' | 'docker'>,
  { project, placed, named }: Pick<WithFolders, 'project' | 'placed' | 'named'>,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<void> {
  const mounted = newDirectories(project, placed, deployTarget);
  const continued = newlyNamed(project, named, deployTarget);
  // A leader that awaits its upgrade stores no list, so any of its volumes may have moved.
  const moved = deployTarget.records.filter((record) => hasHistory(record) || record.copies.length === 0);
  // Most projects mount some path of a node, such as the engine's socket. The nodes are asked only if there is a reason.
  const mayBeOutdated = mounted.some(({ path }) => path !== undefined || moved.length > 0);
  if (!mayBeOutdated && continued.length === 0) return;
  const realPath = realPathsOn(docker, deployTarget);
  const directories = [...new Set(mounted.flatMap(({ directory }) => [directory, realPath(directory)]))];
  const asked = continued.length === 0 ? moved : deployTarget.records;
  const listed = await listCopies(connection, { directories, volumes: asked.map(({ volume }) => volume) });
  const facts = { deployTarget, copies: listed?.copies ?? [], realPath };
  checkDirectories(mounted, facts, remarks);
  noteOtherHeirs(continued, facts, remarks);
}

/** Resolves the symbolic links in a path, if the services mount the paths of this machine. */
export function realPathsOn(docker: ProjectDeps['docker'], { isRemote }: DeployTarget): (path: string) => string {
  return (path) => (isRemote !== true && docker.realPath?.(path)) || path;
}

/** Describes what is lost with the volumes that the deployment leaves behind. One that holds nothing is left out. */
export async function lossesOf(
  { connection, docker }: Pick<ProjectDeps, 'connection' | 'docker'>,
  left: readonly LeftVolume[],
  deployTarget: DeployTarget,
): Promise<readonly DataLoss[]> {
  if (left.length === 0) return [];
  const listed = await listCopies(connection, { volumes: [...new Set(left.map(({ volume }) => volume))] });
  const losses = left.flatMap((one) =>
    leftCopies(one, listed?.copies, deployTarget)
      .filter((copy) => !isSucceeded(copy, one.successor, deployTarget, docker))
      .flatMap((copy) => lossOf(copy, DataLoss_Fate.LEFT_BEHIND, one.outcome, { text: one.remedy, command: '' }) ?? []),
  );
  return [...new Map(losses.map((loss) => [`${loss.name} ${loss.hostname}`, loss])).values()];
}

/** @param listed undefined if the leader is stock, and lists no copies. */
function leftCopies(
  { volume, nodeId, isLeftEverywhere = false, successor }: LeftVolume,
  listed: readonly DataCopy[] | undefined,
  { hostnames, records }: DeployTarget,
): readonly DataCopy[] {
  const found = (listed ?? []).filter(
    (copy) =>
      (copy.name === volume && copy.nodeId === nodeId) ||
      (isLeftEverywhere && copy.volume === volume && !copy.isOutdated),
  );
  const record = records.find((one) => one.volume === volume);
  // Nodes do not list an anonymous volume until the swarm has used it.
  const mayBeUnlisted =
    listed === undefined ? successor === undefined : isAnonymousName(volume) && record?.nodeId !== nodeId;
  if (found.length > 0 || !mayBeUnlisted) return found;
  const hostname = hostnames.get(nodeId) ?? record?.hostname ?? nodeId;
  return [create(DataCopySchema, { name: volume, hostname, content: 'files' })];
}

/** Whether the services get the copy's directory. If that is gone from this machine, it was renamed with the project. */
function isSucceeded(
  { nodeId, directory }: DataCopy,
  successor: NodePath | undefined,
  deployTarget: DeployTarget,
  disk: ProjectDisk,
): boolean {
  if (directory === '' || nodeId !== successor?.nodeId) return false;
  if (deployTarget.isRemote === true || nodeId !== deployTarget.nodeId) return directory === successor.directory;
  return !disk.exists(directory) || isSamePlace(disk, directory, successor.directory);
}
