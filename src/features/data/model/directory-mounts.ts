// The swarm knows a volume by its name. But volumes with different names may be bound to the same directory of a node,
// and a bind mount may lead there too. These functions compare mounts by their directories.
import { posix } from 'node:path';

import {
  containerOfSpec,
  Mount_Type,
  nameOf,
  stackOf,
  type Mount,
  type Node,
  type ServiceSpec,
  type TaskSpec,
} from '../../../api/index.js';
import { argv, commandLine, isWithin } from '../../../base/index.js';
import { mayRunOn } from '../../../specs/constraints.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataRecord } from './data-records.js';
import { cleanPath } from './databases.js';
import { volumeStorage } from './local-volumes.js';
import type { VolumeInstance } from './seen-volumes.js';
import { moveCommand } from './move-command.js';

/** Paths that services mount to reach their node's kernel, engine or clock, often without `:ro`. They hold no data. */
const SYSTEM_PATHS = [
  /^\/(proc|sys|dev|run|var\/run|(usr\/)?lib\/modules|var\/lib\/docker\/containers)(\/|$)/,
  /^\/(|tmp|tmp\/\.X11-unix|etc\/(localtime|timezone|machine-id)|var\/lib\/docker(\/volumes)?)$/,
  /\.sock(et)?$/,
];

/** How a service of a stack mounts a directory of a node. */
export interface DirectoryMount {
  readonly spec: ServiceSpec;
  readonly stack: string;
  readonly directory: string;
  readonly target: string;
  readonly isWritable: boolean;
  /** The volume of a project's folder that is bound to the directory. Undefined if the spec has the path itself. */
  readonly volume: string | undefined;
}

/**
 * The directories of the node that the services of stacks mount, if they may run there.
 * @param directoryOf the directory of this node in which tasks find a volume's files; empty if there is none.
 */
export function directoryMounts(
  specs: readonly ServiceSpec[],
  node: Node,
  directoryOf: (volume: string) => string,
): readonly DirectoryMount[] {
  return specs.flatMap((spec) => {
    const stack = stackOf(spec);
    if (stack === undefined || !isDeclared({ spec })) return [];
    const mounts = (containerOfSpec(spec.task)?.mounts ?? []).flatMap((mount) => {
      const { type, source, target, readonly, volumeOptions } = mount;
      const device = deviceOf(mount);
      const volume = type === Mount_Type.VOLUME && device === undefined ? source : undefined;
      const root = volume === undefined ? (device ?? source) : directoryOf(volume);
      if (!root.startsWith('/')) return [];
      const directory = posix.resolve(root, volumeOptions?.subpath ?? '');
      return { spec, stack, directory, target: cleanPath(target), isWritable: !readonly, volume };
    });
    return mounts.length > 0 && mayRunOn(node, spec.task?.placement?.constraints) ? mounts : [];
  });
}

/** The paths of its node that a spec names, and in which its tasks may keep data. */
export function writtenDirectories(
  spec: { readonly task?: TaskSpec | undefined } | undefined,
): readonly Pick<DirectoryMount, 'directory' | 'target'>[] {
  return (containerOfSpec(spec?.task)?.mounts ?? []).flatMap((mount) => {
    const root = mount.type === Mount_Type.BIND ? mount.source : deviceOf(mount);
    if (mount.readonly || root?.startsWith('/') !== true) return [];
    const directory = posix.resolve(root, mount.volumeOptions?.subpath ?? '');
    return SYSTEM_PATHS.some((path) => path.test(directory)) ? [] : { directory, target: cleanPath(mount.target) };
  });
}

/** The directory to which the options of a volume bind it. */
function deviceOf({ volumeOptions }: Mount): string | undefined {
  const { name, options } = volumeOptions?.driverConfig ?? {};
  return volumeStorage(name, options) === 'bound' ? options?.['device'] : undefined;
}

/**
 * Why the files in a directory must not be replaced: a service of another stack has its own files there. Undefined if
 * there is none. A path of the node counts only if it is writable and lies in the directory, because monitoring and
 * backup programs mount whole disks.
 * @param ownStacks the stacks whose files are meant to be replaced.
 * @param instances the volumes that the node has listed.
 */
export function replacementRefusal(
  tx: ReadTransaction,
  { nodeId, directory }: Readonly<Record<'nodeId' | 'directory', string>>,
  ownStacks: readonly (string | undefined)[],
  instances: readonly VolumeInstance[],
): string | undefined {
  const node = tx.get('node', nodeId);
  if (node === undefined) return undefined;
  const directoryOf = (volume: string): string => {
    const bound = instances.find((one) => one.name === volume && one.nodeId === nodeId && one.hasDriver);
    return bound !== undefined && (dataRecord(tx, volume)?.nodeId ?? nodeId) === nodeId ? bound.directory : '';
  };
  const others = tx
    .find('service', by.all())
    .flatMap(({ spec }) => (spec && !ownStacks.includes(stackOf(spec)) ? spec : []));
  const user = directoryMounts(others, node, directoryOf).find((mount) =>
    mount.volume === undefined
      ? mount.isWritable && isWithin(mount.directory, directory)
      : overlap(mount.directory, directory),
  );
  if (user === undefined) return undefined;
  const remedy =
    user.volume === undefined
      ? 'give it another directory'
      : `take its files elsewhere with ${commandLine(moveCommand([user.volume]))}`;
  return (
    `service ${nameOf(user)} mounts ${user.directory} on ${node.description?.hostname ?? nodeId}, and would lose its ` +
    `files: first ${remedy}, or run ${commandLine(argv`swarmctl stack rm ${user.stack}`)}`
  );
}

/** Whether two directories are the same, or one contains the other. */
export function overlap(one: string, other: string): boolean {
  return isWithin(one, other) || isWithin(other, one);
}
