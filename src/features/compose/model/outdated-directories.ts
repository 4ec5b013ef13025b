// When the volume of a folder moves to another node, the host's directory stays as it was. A stack that mounts that
// directory later, as after it was renamed, would serve outdated files.
import { DataLoss_Kind, Mount_Type, type DataCopy } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { holdsLatestFiles, VolumeUsers } from '../../data/model/index.js';
import { containersOfStack } from './folder-roots.js';
import { settingText } from './folder-settings.js';
import { hostPathsOf } from './mounts.js';
import { pinnedNodeOf, type DeployTarget } from './placement.js';
import { namedServicesOf, type Project } from './project.js';
import type { Remarks } from './remarks.js';

/** A directory of a node that a deployment mounts. */
export interface MountedDirectory {
  readonly directory: string;
  /** Undefined if the tasks may run on any node. */
  readonly nodeId: string | undefined;
  /** Set if it is a folder of the project: its path as the Compose file writes it. */
  readonly path?: string;
  /** Whether it is a single file of the project. */
  readonly isFile?: boolean;
  /** Whether the Compose file asks for this very directory. */
  readonly isChosen: boolean;
}

export interface NamedFolder {
  readonly volume: string;
  /** As the Compose file writes it. */
  readonly path: string;
}

/** The directories that the stack does not mount yet: those of its new folders, and other paths of the nodes. */
export function newDirectories(
  project: Project,
  ofFolders: readonly MountedDirectory[],
  deployTarget: DeployTarget,
): readonly MountedDirectory[] {
  const others = namedServicesOf(project).flatMap((namedService) =>
    hostPathsOf(namedService)
      .filter((path) => !ofFolders.some(({ directory }) => isWithin(path, directory)))
      .map((directory) => ({ directory, nodeId: pinnedNodeOf(namedService, deployTarget)?.nodeId, isChosen: true })),
  );
  const deployed = containersOfStack(project.name, deployTarget)
    .flatMap(({ mounts }) => mounts)
    .map(({ type, source, volumeOptions }) =>
      type === Mount_Type.BIND ? source : volumeOptions?.driverConfig?.options['device'],
    );
  const isMounted = (directory: string): boolean => deployed.some((one) => one && isWithin(one, directory));
  return [...ofFolders, ...others].filter(({ directory }) => !isMounted(directory));
}

interface Facts {
  readonly deployTarget: DeployTarget;
  /** All copies of the volumes that have been bound to these directories. */
  readonly copies: readonly DataCopy[];
  /** The path without symbolic links, if the directory is on this machine. */
  readonly realPath: (path: string) => string;
}

/**
 * Refuses a folder of the project whose directory is outdated. If the user has asked for the directory, or Compose runs
 * on it, the copy with the current files is reported as left behind instead.
 */
export function checkDirectories(mounted: readonly MountedDirectory[], facts: Facts, remarks: Remarks): void {
  const { deployTarget, copies, realPath } = facts;
  const users = new VolumeUsers(deployTarget.services);
  for (const outdated of copies.filter(({ directory, isOutdated }) => directory !== '' && isOutdated)) {
    const { volume } = outdated;
    const current = copies.find((copy) => copy.volume === volume && holdsLatestFiles(copy));
    if (current === undefined) continue;
    for (const { directory, nodeId = outdated.nodeId, path, isChosen } of mounted) {
      const [own, old] = [realPath(directory), realPath(outdated.directory)];
      const overlaps = isWithin(own, old) || (path !== undefined && isWithin(old, own));
      if (nodeId !== outdated.nodeId || !overlaps) continue;
      const cause = `${outdated.directory} on ${outdated.hostname} is outdated`;
      const remedy =
        path !== undefined && own === old
          ? `to continue with the current files, write ${settingText(path, 'name', volume)}`
          : `to continue with the current files, mount a volume with "name: ${volume}"`;
      const where = `${cause}, and its current files are in volume ${volume} on ${current.hostname}`;
      if (users.of(volume).length > 0) {
        const name = path ?? directory;
        remarks.lose(DataLoss_Kind.DATA, {
          name,
          text: `${where}, so this stack would get the outdated ones for ${name}`,
          remedy: `to share the current ones, mount ${volume} as an external volume`,
        });
      } else if (path !== undefined && own === old && !isChosen) {
        remarks.refuse(path, `${where}: ${remedy}; to use the outdated ones, write "from: ${directory}" instead`);
      } else {
        remarks.leave({ volume, nodeId: current.nodeId, outcome: `the stack starts without it: ${cause}`, remedy });
      }
    }
  }
}

/** The folders whose volume the stack does not mount yet. */
export function newlyNamed(
  project: Project,
  named: readonly NamedFolder[],
  deployTarget: DeployTarget,
): readonly NamedFolder[] {
  const mounts = containersOfStack(project.name, deployTarget).flatMap((container) => container.mounts);
  return named.filter(({ volume }) => !mounts.some(({ source }) => source === volume));
}

/** Several removed stacks may have begun with one directory. A folder that continues on one's volume leaves the others. */
export function noteOtherHeirs(named: readonly NamedFolder[], facts: Facts, remarks: Remarks): void {
  const { deployTarget, copies } = facts;
  const users = new VolumeUsers(deployTarget.services);
  const latestOf = (volume: string) => copies.find((copy) => copy.volume === volume && holdsLatestFiles(copy));
  const bindings = copies.filter(({ directory }) => directory !== '');
  for (const { volume: chosen, path } of named) {
    const own = bindings.filter(({ volume }) => volume === chosen);
    for (const { volume, nodeId, directory } of bindings) {
      if (!own.some((copy) => copy.nodeId === nodeId && copy.directory === directory)) continue;
      const latest = latestOf(volume);
      if (latest === undefined || users.of(volume).length > 0 || named.some((one) => one.volume === volume)) continue;
      remarks.leave({
        volume,
        nodeId: latest.nodeId,
        outcome: `${path} continues on ${chosen} without it`,
        remedy: `to continue with it instead, write ${settingText(path, 'name', volume)}`,
        successor: latestOf(chosen),
      });
    }
  }
}
