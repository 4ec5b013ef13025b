// On a manager, the folders of a project stay in place. So two stacks from one checkout would write to the same files,
// although their volumes have different names.
import { DataLoss_Kind, nameOf, type Node, type ServiceSpec } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import {
  DATA_SHARED_LABEL,
  directoryMounts,
  homeCopy,
  overlap,
  serviceAsWriter,
  sharesData,
  type DirectoryMount,
} from '../../data/model/index.js';
import type { WithFolders } from './folders.js';
import type { VolumeHolders } from './local-data.js';
import { projectNodeIdOf, type DeployTarget } from './placement.js';
import type { Remarks } from './remarks.js';

/** Paths that hold no stack's data, such as devices and the engine's socket. Many services mount them writable. */
const SYSTEM_PATH = /^\/($|(dev|proc|sys|run|var\/run|lib\/modules|etc\/(localtime|timezone))(\/|$))/;

const SHARING_ADVICE = `if both are meant to have the same files, add ${DATA_SHARED_LABEL}=true to deploy.labels`;

interface Facts extends Pick<WithFolders, 'bound' | 'placed'> {
  readonly deployTarget: DeployTarget;
  readonly holders: VolumeHolders;
  /** The path without symbolic links, if the directory is on this machine. */
  readonly realPath: (path: string) => string;
}

/**
 * Finds the services that are about to write to the files of another stack's service, unless their own stack does so
 * already. A second copy of a project is refused the project's folders, as it is a volume with `name:`.
 */
export function checkSharedDirectories(specs: readonly ServiceSpec[], facts: Facts, remarks: Remarks): void {
  const { deployTarget } = facts;
  if (deployTarget.isPreview === true) return;
  const deployedSpecs = deployTarget.services.flatMap(({ spec }) => spec ?? []);
  const obstacles = new Map<string, string>();
  for (const node of deployTarget.nodes) {
    const planned = writersOn(node, specs, facts);
    const deployed = planned.length === 0 ? [] : writersOn(node, deployedSpecs, facts);
    for (const own of planned) {
      if (deployed.some(({ stack, directory }) => stack === own.stack && isWithin(own.directory, directory))) continue;
      const others = deployed.filter((other) => isInConflict(own, other));
      const original = others.find((other) => isCopyOf(own, other));
      const folder = newFolderOf(own, facts);
      const rival = original ?? others.find((other) => areRivals(own, other));
      if (original !== undefined && folder !== undefined) {
        obstacles.set(folder, copyRefusal(own, original, deployTarget));
      } else if (rival !== undefined) {
        remarks.lose(DataLoss_Kind.DATA, {
          name: own.directory,
          text: `${nameOf(own)} would write to ${own.directory}, and so to the files of service ${nameOf(rival)} of stack ${rival.stack}`,
          remedy: `mount another directory; or, ${SHARING_ADVICE}`,
        });
      }
    }
  }
  for (const [folder, text] of obstacles) remarks.refuse(folder, text);
}

function writersOn(node: Node, specs: readonly ServiceSpec[], facts: Facts): readonly DirectoryMount[] {
  const realPath = node.id === facts.deployTarget.nodeId ? facts.realPath : (path: string) => path;
  return directoryMounts(specs, node, (volume) => directoryOn(node.id, volume, facts))
    .filter(({ isWritable, directory }) => isWritable && !SYSTEM_PATH.test(directory))
    .map((mount) => ({ ...mount, directory: realPath(mount.directory) }));
}

/** The directory of the node in which tasks find the volume's files, or will. Empty if there is none. */
function directoryOn(nodeId: string, volume: string, { deployTarget, holders, bound }: Facts): string {
  const planned = bound.find((one) => one.volume === volume);
  if (planned !== undefined) return nodeId === projectNodeIdOf(deployTarget) ? planned.directory : '';
  const record = deployTarget.records.find((one) => one.volume === volume);
  if (record !== undefined && record.nodeId !== nodeId) return '';
  return holders.on(nodeId, volume)?.device ?? (record && homeCopy(record)?.directory) ?? '';
}

/** The leader judges stacks that mount a volume under the same name. */
function isInConflict(own: DirectoryMount, other: DirectoryMount): boolean {
  if (other.stack === own.stack || (own.volume !== undefined && own.volume === other.volume)) return false;
  return overlap(own.directory, other.directory) && ![own, other].some(({ spec }) => sharesData(spec.annotations));
}

function isCopyOf(own: DirectoryMount, other: DirectoryMount): boolean {
  const shortName = (mount: DirectoryMount): string => nameOf(mount).slice(mount.stack.length);
  return shortName(own) === shortName(other) && own.target === other.target && own.directory === other.directory;
}

/**
 * Whether both would take the same files for their own: they run the same image, or one is a database server. Different
 * programs share a directory on purpose, as a downloader and a media server do, or a file manager with everything.
 */
function areRivals(own: DirectoryMount, other: DirectoryMount): boolean {
  const programOf = ({ spec }: DirectoryMount) => serviceAsWriter({ id: '', spec }).program;
  const [one, another] = [programOf(own), programOf(other)];
  const hasServer = one.serves !== undefined || another.serves !== undefined;
  return one.repository === another.repository || (hasServer && own.directory === other.directory);
}

/**
 * The project's folder that the mount is part of, as the Compose file writes it, unless it has a volume already. A
 * takeover has none, because Compose writes there already. Nor does a single file count, which mostly is a setting.
 */
function newFolderOf({ directory }: DirectoryMount, { placed, deployTarget, realPath }: Facts): string | undefined {
  if (deployTarget.takeoverContainers !== undefined) return undefined;
  return placed.find((one) => one.isFile !== true && isWithin(directory, realPath(one.directory)))?.path;
}

function copyRefusal(own: DirectoryMount, original: DirectoryMount, deployTarget: DeployTarget): string {
  const checkout = isWithin(own.directory, deployTarget.directory) ? 'deploy from another checkout, or ' : '';
  return (
    `service ${nameOf(original)} writes to ${own.directory}, and ${own.stack} is a second copy of that project: ` +
    `${checkout}mount another folder at ${own.target} in a Compose file that ${original.stack} does not use; ` +
    `${SHARING_ADVICE}; to rename ${original.stack}, remove it first`
  );
}
