import { posix } from 'node:path';
import { containerOfSpec, Mount_Type, stackOf, type ComposeContainer, type Service } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { PLACEHOLDER, writtenPath } from '../../folders/model/folder-names.js';
import { composeContainerOf, engineVolumeOf } from '../../inventory/model/index.js';
import { mountedAs } from './adoption.js';
import { hasComposeDefaults } from './defaults.js';
import { containersOfStack, type FolderFacts, type Root } from './folder-roots.js';
import { HERE, settingText } from './folder-settings.js';
import { formerFolderVolume } from './former-names.js';
import { deployedContainer, isSpread, projectNodeIdOf } from './placement.js';
import { namedServicesOf, type Project } from './project.js';
import type { Remarks } from './remarks.js';
import { swarmName } from './swarm-names.js';

/** The first major version of Docker Engine that can mount a `subpath` of a volume. */
const SUBPATH_MAJOR_MIN = 26;

/** The directory on a node that holds a folder of the project. */
export interface NodeDirectory {
  readonly directory: string;
  /** The node that has the directory. Undefined if the deployed service that mounts it is not pinned to a node. */
  readonly nodeId: string | undefined;
}

/**
 * For a root that has no volume yet, finds the directory on a node that already holds its files. Returns undefined if
 * none is known, so that the files are sent. If there are only signs of such a directory, the deployment is refused
 * until the user decides with `from`.
 */
export function resolveNodeDirectory(
  project: Project,
  root: Root,
  facts: FolderFacts,
  remarks: Remarks,
): NodeDirectory | undefined {
  const { deployTarget, checkout, settings } = facts;
  if (deployTarget.isPreview === true) return undefined;
  const { from } = settings.get(root.source) ?? {};
  if (from !== undefined && from !== HERE) return { directory: from, nodeId: projectNodeIdOf(deployTarget) };
  if (deployTarget.takeoverContainers !== undefined && deployTarget.isRemote === true) {
    const directory =
      from === HERE || root.kind === 'copy' ? undefined : directoryIn(deployTarget.takeoverContainers, root);
    return directory === undefined ? undefined : { directory, nodeId: projectNodeIdOf(deployTarget) };
  }
  const earlier = from === HERE ? undefined : earlierPlace(project, root, facts);
  if (deployTarget.isRemote !== true) {
    // The stack may be deployed from another directory (`earlier`) than this checkout. If the checkout's folder has
    // files, the project is taken to have moved here with its data, and this folder is used. If the folder is empty,
    // the project was checked out again without its data, and the deployed directory is kept.
    // Placeholders such as `.gitkeep` do not count as files. They have three names, so only a few files are listed.
    const isEmpty =
      checkout.filesAt(root.source, 3)?.every(({ path }) => PLACEHOLDER.test(path)) ?? !checkout.exists(root.source);
    return earlier !== undefined && isEmpty
      ? earlier
      : { nodeId: deployTarget.nodeId, ...earlier, directory: root.source };
  }
  const isComplete = root.kind === 'copy' && checkout.exists(root.source);
  const evidence =
    earlier === undefined && from === undefined && !isComplete ? evidenceOfData(project, root, facts) : undefined;
  if (evidence !== undefined) {
    const path = writtenPath(root.path);
    // If a removed stack has had the folder, its volume has the current files, even if they have left the directory.
    const former = formerFolderVolume({ ...evidence, path: root.path }, deployTarget, facts.formerCopies);
    const { directory = posix.join('/PROJECT', root.path) } = evidence;
    const setting = former === undefined ? settingText(path, 'from', directory) : settingText(path, 'name', former);
    const remedy = `to continue with them, write ${setting}; to leave them, write "from: ${HERE}"`;
    remarks.refuse(
      root.binds[0]?.key ?? path,
      `${evidence.cause}, so that node may have the data of ${path}: ${remedy}`,
    );
  }
  return earlier;
}

/**
 * Whether the root can become a local volume that is bound to the node's directory, so that its files stay in place.
 * Otherwise the root stays a bind mount, and its services get a constraint for that node.
 */
export function canBecomeBoundVolume(
  { kind, source, binds }: Root,
  { nodeId }: NodeDirectory,
  { deployTarget, engine, mayBindFolders }: FolderFacts,
): boolean {
  const version = deployTarget.nodes.find(({ id }) => id === nodeId)?.description?.engine?.engineVersion ?? '';
  const hasSubpaths = !(Number.parseInt(version) < SUBPATH_MAJOR_MIN);
  // Only a writable folder qualifies, and only if this command can create the volume on the project's node.
  if (kind !== 'folder' || engine === undefined || !mayBindFolders || nodeId !== projectNodeIdOf(deployTarget))
    return false;
  // Every mount of the root must work as a volume mount. Its service must have Compose's defaults, and must not ask for
  // several nodes, because only one has the directory. A mount of a subfolder needs `subpath`. A volume mount has no
  // setting for propagation, so the bind mount must have the default.
  return binds.every(
    ({ namedService, mount, source: own }) =>
      hasComposeDefaults(namedService, deployTarget) &&
      !isSpread(namedService) &&
      (own === source || hasSubpaths) &&
      (mount.bind?.propagation ?? 'rprivate') === 'rprivate',
  );
}

/**
 * Finds the node's directory from which the deployed stack already mounts the root. It looks in all services for a bind
 * mount whose source ends in the root's relative path, as `/srv/shop/data` does for `./data`.
 */
function earlierPlace(project: Project, root: Root, { deployTarget }: FolderFacts): NodeDirectory | undefined {
  const written = new Set(
    namedServicesOf(project).flatMap(({ service }) => service.volumes?.map(({ source }) => source)),
  );
  // Turns `./data`, `../data` or `~/data` into `/data`, with which the absolute path on the node must end.
  const endOf = (path: string): string => posix.resolve('/', path.replace(/^~/, '.')).replace(/^\/$/, '');
  const placeIn = ({ spec }: Service): readonly NodeDirectory[] => {
    const nodeId = spec?.task?.placement?.constraints.findLast((one) => one.startsWith('node.id=='))?.split('==')[1];
    const binds = (containerOfSpec(spec?.task)?.mounts ?? []).filter(({ type }) => type === Mount_Type.BIND);
    return binds.flatMap(({ source: mounted, target, readonly }) => {
      const source = posix.resolve(mounted);
      // The Compose file still names this source for another mount, so it is not an earlier directory of this root.
      if (written.has(mounted) && !isWithin(source, root.source)) return [];
      // The path `.` has no ending to compare, so that mount is recognized by its target in the container.
      const same = root.binds.find(({ path, mount }) =>
        path === '.' ? mount.target === target : endOf(path) !== '' && source.endsWith(endOf(path)),
      );
      // A directory that was mounted read-only cannot hold the data of a writable mount.
      if (same === undefined || (readonly && same.mount.read_only !== true)) return [];
      // The matching mount may be a subfolder of the root, so go up from it to the root's directory.
      return { nodeId, directory: posix.resolve(source, posix.relative(same.source, root.source)) };
    });
  };
  const places = deployTarget.services.filter(({ spec }) => stackOf(spec) === project.name).flatMap(placeIn);
  return places.find(({ directory }) => directory === root.source) ?? places[0];
}

/** The directory from which Compose's containers mount the folder. */
function directoryIn(containers: readonly ComposeContainer[], { binds, source }: Root): string | undefined {
  const directories = binds.flatMap(({ namedService, mount, source: own }) =>
    containers.flatMap((container) => {
      const running = swarmName(container.service) === namedService.name ? mountedAs(container, mount) : undefined;
      return running === undefined ? [] : posix.resolve(running.source, posix.relative(own, source));
    }),
  );
  return directories[0];
}

/**
 * Looks for a sign that a node already has data of the root, such as a container of Compose that mounts it. Returns
 * that sign as text, and the directory if the sign shows it. The user must confirm that with `from`.
 */
function evidenceOfData(
  project: Project,
  { binds, source }: Root,
  { deployTarget, engine }: FolderFacts,
): { readonly cause: string; readonly directory: string | undefined } | undefined {
  const names: readonly unknown[] = [project.name, posix.basename(deployTarget.directory).toLowerCase()];
  const cause = `docker compose has run this project on ${deployTarget.hostnames.get(projectNodeIdOf(deployTarget))}`;
  const { containers, volumes } = deployTarget.inventory?.find(
    ({ nodeId }) => nodeId === deployTarget.projectNodeId && nodeId !== deployTarget.nodeId,
  ) ?? {
    containers: engine?.containers.flatMap((entry) => composeContainerOf(entry) ?? []) ?? [],
    volumes: engine?.volumes.map(engineVolumeOf) ?? [],
  };
  const composeContainers = containers.filter((one) => names.includes(one.project));
  for (const { namedService, mount, source: own } of binds.filter((bind) => bind.mount.read_only !== true)) {
    const above = (directory: string): string => posix.resolve(directory, posix.relative(own, source));
    const earlier = deployedContainer(namedService, deployTarget)?.mounts.find(({ target }) => target === mount.target);
    if (earlier?.type === Mount_Type.BIND && !earlier.readonly) {
      return { cause: `the service mounts ${earlier.source} of its node there now`, directory: above(earlier.source) };
    }
    const [found] = composeContainers.flatMap((container) => mountedAs(container, mount) ?? []);
    if (found !== undefined) return { cause, directory: above(found.source) };
  }
  const hasVolumes = volumes.some((one) => names.includes(one.project));
  const isFirst = containersOfStack(project.name, deployTarget).length === 0;
  return hasVolumes && isFirst ? { cause, directory: undefined } : undefined;
}
