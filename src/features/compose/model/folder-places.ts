import { posix } from 'node:path';

import { containerOfSpec, Mount_Type, stackOf, type ComposeContainer, type Service } from '../../../api/index.js';
import { composeContainerOf, engineVolumeOf } from '../../inventory/model/index.js';
import { mountedAs } from './adoption.js';
import { hasComposeDefaults } from './defaults.js';
import { PLACEHOLDER, writtenPath } from '../../folders/model/folder-names.js';
import { containersOfStack, type FolderFacts, type Root } from './folder-roots.js';
import { HERE, settingText } from './folder-settings.js';
import { isWithin } from './mounts.js';
import { deployedContainer, homeIdOf, isSpread } from './placement.js';
import { membersOf, type Project } from './project.js';
import type { Remarks } from './remarks.js';
import { swarmName } from './swarm-names.js';

/** The first Docker Engine that mounts a part of a volume. */
const SUBPATH_MAJOR_MIN = 26;

/** The path on a node at which a folder of the project is. */
export interface Place {
  readonly directory: string;
  /** Undefined if its service could run on any node. */
  readonly nodeId: string | undefined;
}

/** Where the data of a folder without a volume are. Undefined if no node has any. */
export function placeOf(project: Project, root: Root, facts: FolderFacts, remarks: Remarks): Place | undefined {
  const { site, docker, settings } = facts;
  if (site.isPreview === true) return undefined;
  const { from } = settings.get(root.source) ?? {};
  if (from !== undefined && from !== HERE) return { directory: from, nodeId: homeIdOf(site) };
  if (site.leaving !== undefined && site.isRemote === true) {
    const directory = from === HERE || root.kind === 'copy' ? undefined : directoryIn(site.leaving, root);
    return directory === undefined ? undefined : { directory, nodeId: homeIdOf(site) };
  }
  const earlier = from === HERE ? undefined : earlierPlace(project, root, facts);
  if (site.isRemote !== true) {
    // The project may have been moved with its data, or checked out again without them.
    const isEmpty =
      docker.filesAt(root.source, 3)?.every(({ path }) => PLACEHOLDER.test(path)) ?? !docker.exists(root.source);
    return earlier !== undefined && isEmpty ? earlier : { nodeId: site.nodeId, ...earlier, directory: root.source };
  }
  const isComplete = root.kind === 'copy' && docker.exists(root.source);
  const trace = earlier === undefined && from === undefined && !isComplete ? traceOf(project, root, facts) : undefined;
  if (trace !== undefined) {
    const path = writtenPath(root.path);
    const remedy = `to continue with them, write ${settingText(path, 'from', trace.directory)}; to leave them, write "from: ${HERE}"`;
    remarks.refuse(root.binds[0]?.key ?? path, `${trace.cause}, so that node may have the data of ${path}: ${remedy}`);
  }
  return earlier;
}

/** Whether a volume can stand for the place. The alternative is a bind mount, which only ties its services to the node. */
export function takesVolume(
  { kind, source, binds }: Root,
  { nodeId }: Place,
  { site, engine, mayBindFolders }: FolderFacts,
): boolean {
  const version = site.nodes.find(({ id }) => id === nodeId)?.description?.engine?.engineVersion ?? '';
  const hasSubpaths = !(Number.parseInt(version) < SUBPATH_MAJOR_MIN);
  if (kind !== 'folder' || engine === undefined || !mayBindFolders || nodeId !== homeIdOf(site)) return false;
  return binds.every(
    ({ member, mount, source: own }) =>
      hasComposeDefaults(member, site) &&
      !isSpread(member) &&
      (own === source || hasSubpaths) &&
      (mount.bind?.propagation ?? 'rprivate') === 'rprivate',
  );
}

/** A bind mount of the stack whose source ends in the folder's path, whichever service has it and wherever it is mounted. */
function earlierPlace(project: Project, root: Root, { site }: FolderFacts): Place | undefined {
  const written = new Set(membersOf(project).flatMap(({ service }) => service.volumes?.map(({ source }) => source)));
  const endOf = (path: string): string => posix.resolve('/', path.replace(/^~/, '.')).replace(/^\/$/, '');
  const placeIn = ({ spec }: Service): readonly Place[] => {
    const nodeId = spec?.task?.placement?.constraints.findLast((one) => one.startsWith('node.id=='))?.split('==')[1];
    const binds = (containerOfSpec(spec?.task)?.mounts ?? []).filter(({ type }) => type === Mount_Type.BIND);
    return binds.flatMap(({ source: mounted, target, readonly }) => {
      const source = posix.resolve(mounted);
      if (written.has(mounted) && !isWithin(source, root.source)) return [];
      const same = root.binds.find(({ path, mount }) =>
        path === '.' ? mount.target === target : endOf(path) !== '' && source.endsWith(endOf(path)),
      );
      if (same === undefined || (readonly && same.mount.read_only !== true)) return [];
      return { nodeId, directory: posix.resolve(source, posix.relative(same.source, root.source)) };
    });
  };
  const places = site.services.filter(({ spec }) => stackOf(spec) === project.name).flatMap(placeIn);
  return places.find(({ directory }) => directory === root.source) ?? places[0];
}

/** Where the containers of its services have the folder. */
function directoryIn(containers: readonly ComposeContainer[], { binds, source }: Root): string | undefined {
  const directories = binds.flatMap(({ member, mount, source: own }) =>
    containers.flatMap((container) => {
      const running = swarmName(container.service) === member.name ? mountedAs(container, mount) : undefined;
      return running === undefined ? [] : posix.resolve(running.source, posix.relative(own, source));
    }),
  );
  return directories[0];
}

/** A sign that a node has the data, which does not tell for certain where. */
function traceOf(
  project: Project,
  { binds, source, path }: Root,
  { site, engine }: FolderFacts,
): Readonly<Record<'cause' | 'directory', string>> | undefined {
  const names: readonly unknown[] = [project.name, posix.basename(site.directory).toLowerCase()];
  const cause = `docker compose has run this project on ${site.hostnames.get(homeIdOf(site))}`;
  const { containers, volumes } = site.inventory?.find(
    ({ nodeId }) => nodeId === site.homeId && nodeId !== site.nodeId,
  ) ?? {
    containers: engine?.containers.flatMap((entry) => composeContainerOf(entry) ?? []) ?? [],
    volumes: engine?.volumes.map(engineVolumeOf) ?? [],
  };
  const twins = containers.filter((one) => names.includes(one.project));
  for (const { member, mount, source: own } of binds.filter((bind) => bind.mount.read_only !== true)) {
    const above = (directory: string): string => posix.resolve(directory, posix.relative(own, source));
    const earlier = deployedContainer(member, site)?.mounts.find(({ target }) => target === mount.target);
    if (earlier?.type === Mount_Type.BIND && !earlier.readonly) {
      return { cause: `the service mounts ${earlier.source} of its node there now`, directory: above(earlier.source) };
    }
    const [found] = twins.flatMap((twin) => mountedAs(twin, mount) ?? []);
    if (found !== undefined) return { cause, directory: above(found.source) };
  }
  const hasVolumes = volumes.some((one) => names.includes(one.project));
  const isFirst = containersOfStack(project.name, site).length === 0;
  return hasVolumes && isFirst ? { cause, directory: posix.join('/PROJECT', path) } : undefined;
}
