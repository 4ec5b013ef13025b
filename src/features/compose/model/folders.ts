import { posix } from 'node:path';
import { DataLoss_Kind, msFromTimestamp } from '../../../api/index.js';
import { argv, commandLine, isWithin } from '../../../base/index.js';
import { FOLDERS_LABEL } from '../../../specs/labels.js';
import { COPY_LABEL, mountsVolume } from '../../data/model/index.js';
import { keyOfFolder, PLACEHOLDER, projectPath, writtenPath } from '../../folders/model/folder-names.js';
import { managersRunSwarmd } from './defaults.js';
import { FolderArchives } from './folder-archives.js';
import { nameOf, reportUnsent, type SentRoot } from './folder-contents.js';
import { resolveNodeDirectory, canBecomeBoundVolume, type NodeDirectory } from './folder-places.js';
import { bindsOf, knownFolders, rootsOf, type Bind, type FolderFacts, type Root } from './folder-roots.js';
import { FOLDERS_KEY, HERE, settingText, sourceOfPath } from './folder-settings.js';
import type { ExpectedFolder } from './local-data.js';
import type { MountedDirectory, NamedFolder } from './outdated-directories.js';
import { FILES_NOTE, fitsInConfigs, isDeployedAsConfigs } from './project-files.js';
import { mapValues, type Declared, type Mount, type PayloadUse, type Project, type ProjectService } from './project.js';
import type { Remarks } from './remarks.js';

/** A data folder may have millions of files. More than this are hardly a checkout's settings. */
const LISTED_FILES_MAX = 10_000;

/** A volume to create on the project's node, bound to the directory that has a folder's files. */
export interface BoundFolder {
  readonly volume: string;
  readonly directory: string;
  /** Whether the directory is on this machine. The deployment then creates the directory if it is missing. */
  readonly isHere: boolean;
}

/** A project whose folders have become volumes. */
export interface WithFolders {
  readonly project: Project;
  /** The volumes that the deployment must create, each bound to a directory of the project's node. */
  readonly bound: readonly BoundFolder[];
  /** The folders that name a directory in `from`, but have a volume already. `checkExpected` checks them later. */
  readonly expected: readonly ExpectedFolder[];
  /** The directories of nodes from which folders get their files, unless a folder has a volume already. */
  readonly placed: readonly MountedDirectory[];
  /** The folders that continue on a volume that the Compose file names. */
  readonly named: readonly NamedFolder[];
}

/**
 * A root, and how the services get its files: through the root's volume (`hasVolume`), or through bind mounts of a
 * node's directory (`place`).
 */
interface ResolvedRoot extends SentRoot {
  readonly place?: NodeDirectory | undefined;
  readonly hasVolume: boolean;
  /**
   * Whether the services use the files in this checkout in place, so that nothing is sent. That needs a deployment that
   * is not remote.
   */
  readonly isHere: boolean;
  /** The secrets that hold the archives of the root's files. */
  readonly parts: readonly PayloadUse[];
}

/**
 * Turns the project's writable files and folders into volumes, and also the read-only ones that do not fit into
 * configs. If a node already has a folder's data, the volume is bound to that directory, or the mount stays a bind
 * mount.
 */
export function withFolders(project: Project, facts: FolderFacts, remarks: Remarks): WithFolders {
  const binds = bindsOf(project, facts).filter((bind) => isUsable(bind, facts, remarks));
  const written = rootsOf(project, binds, facts);
  const archives = new FolderArchives(project.name, facts, remarks);
  const resolve = (root: Root): ResolvedRoot => {
    const volume = facts.settings.get(root.source)?.name ?? `${project.name}_${keyOfFolder(root)}`;
    const inner = written.flatMap(({ source }) => (isBelow(source, root.source) ? source : []));
    return resolveRoot(project, { ...root, volume, inner }, { facts, archives }, remarks);
  };
  const roots = written.map(resolve);
  const all = [...roots, ...copiesOf(project, binds, roots, facts).map(resolve)];
  reportUnsent(archives.unsent, remarks);
  checkSettings(project, all, facts, remarks);
  const withVolume = all.filter(({ hasVolume }) => hasVolume);
  noteNewVolumes(project.name, withVolume, facts, remarks);
  if (all.length === 0) return { project, bound: [], expected: [], placed: [], named: [] };
  const rootOf = new Map(all.flatMap((root) => root.binds.map(({ mount }) => [mount, root])));
  const volumes = Object.fromEntries(withVolume.map((root) => [keyOfFolder(root), declared(root, facts)]));
  return {
    project: {
      ...project,
      services: mapValues(project.services, (service) => withMounts(service, rootOf, { roots, facts })),
      volumes: { ...project.volumes, ...volumes },
      secrets: { ...project.secrets, ...archives.secrets },
    },
    expected: withVolume.flatMap(({ volume, source, path, place }) => {
      const { from = HERE, name } = facts.settings.get(source) ?? {};
      return from === HERE || place !== undefined || name !== undefined
        ? []
        : { volume, directory: from, path: writtenPath(path) };
    }),
    placed: all.flatMap(({ place, path, source, kind }) => {
      const { from = HERE } = facts.settings.get(source) ?? {};
      const isChosen = from !== HERE || facts.deployTarget.takeoverContainers !== undefined;
      return place === undefined ? [] : { ...place, path: writtenPath(path), isFile: kind === 'file', isChosen };
    }),
    named: withVolume
      .filter(({ source }) => facts.settings.get(source)?.name !== undefined)
      .map(({ volume, path }) => ({ volume, path: writtenPath(path) })),
    bound: withVolume.flatMap(({ volume, source, place, isHere }) =>
      place !== undefined || (isHere && !facts.checkout.exists(source))
        ? { volume, directory: place?.directory ?? source, isHere }
        : [],
    ),
  };
}

/**
 * Whether the source of a bind mount exists, or would be created by Compose. A source with a template such as
 * `{{.Task.Slot}}` is not usable, because only a node can resolve it. A remote deployment refuses an unusable source.
 */
function isUsable({ key, source, mount }: Bind, { deployTarget, checkout }: FolderFacts, remarks: Remarks): boolean {
  const isTemplate = source.includes('{{');
  if (!isTemplate && (checkout.exists(source) || (mount.bind !== undefined && mount.bind.create_host_path !== false))) {
    return true;
  }
  const text = isTemplate ? 'has a template: use a named volume with that template' : 'does not exist: create it';
  if (deployTarget.isRemote === true) remarks.refuse(key, `${source} ${text}`);
  return false;
}

function resolveRoot(
  project: Project,
  root: SentRoot,
  { facts, archives }: { readonly facts: FolderFacts; readonly archives: FolderArchives },
  remarks: Remarks,
): ResolvedRoot {
  const { deployTarget } = facts;
  const path = writtenPath(root.path);
  const [first] = root.binds;
  const isDecided =
    (root.isKnown && deployTarget.takeoverContainers === undefined) ||
    (root.kind === 'copy' && deployTarget.isRemote !== true);
  const place = isDecided ? undefined : resolveNodeDirectory(project, root, facts, remarks);
  const directory = place?.directory ?? directoryOf(root, facts, remarks);
  const isHere = deployTarget.isRemote !== true && directory === root.source;
  if (deployTarget.isRemote !== true && directory !== undefined && !isHere)
    reportOtherDirectory(root, directory, facts, remarks);
  const node = deployTarget.hostnames.get(place?.nodeId ?? '') ?? 'its node';
  const isOutsideProject = isHere && !isWithin(root.source, deployTarget.directory);
  const staysBindMount = place !== undefined && (!canBecomeBoundVolume(root, place, facts) || isOutsideProject);
  if (staysBindMount) {
    const remedy =
      root.kind === 'folder'
        ? 'to make folders volumes, with their files in place, an admin can deploy through that node with --new-defaults'
        : `to send this machine's files instead, write ${settingText(path, 'from', HERE)}`;
    const text = `nothing is sent, because the services keep what ${node} has in`;
    if (!isHere) remarks.note('project-files', path, text, { about: place.directory, remedy });
    return { ...root, place, hasVolume: false, isHere, parts: [] };
  }
  if (!managersRunSwarmd(deployTarget)) {
    const remedy = 'demote it, or use a named volume, or add :ro to a small file that the service only reads';
    remarks.refuse(first?.key ?? path, `${path} is on this machine, and a stock manager cannot keep it: ${remedy}`);
  }
  const parts = isHere ? archives.kept(root) : archives.sent(root, place !== undefined);
  return { ...root, place, hasVolume: true, isHere, parts };
}

function noteNewVolumes(
  stack: string,
  withVolume: readonly ResolvedRoot[],
  facts: FolderFacts,
  remarks: Remarks,
): void {
  const added = withVolume.filter(
    ({ isKnown, isHere, kind, parts }) => !isKnown && !isHere && (kind !== 'copy' || parts.length > 0),
  );
  const isTakeover = facts.deployTarget.takeoverContainers !== undefined;
  const { inPlace = [], fresh = [] } = Object.groupBy(added, ({ place }) =>
    isTakeover && place !== undefined ? 'inPlace' : 'fresh',
  );
  for (const { path } of inPlace.filter(({ parts }) => parts.length > 0)) {
    const text =
      "a file that the server has stays as it is, also if it was edited there: the plan's files are only added";
    remarks.note('project-files', writtenPath(path), text);
  }
  const example = fresh.find(({ kind, binds }) => kind !== 'copy' && binds.length > 0);
  const [bind] = example?.binds ?? [];
  const fetch = argv`swarmctl task cp ${`${stack}_${bind?.namedService.name}.1:${bind?.mount.target}`} FOLDER`;
  const remedy = `swarmctl data ls shows volumes such as ${example?.volume} with their nodes, and ${commandLine(fetch)} fetches files`;
  for (const { path } of fresh) remarks.note('project-files', writtenPath(path), FILES_NOTE, example && { remedy });
  for (const { path } of fresh.filter((root) => root.kind !== 'copy' && root.place === undefined && isOuter(root))) {
    remarks.note(
      'outer-folder',
      path,
      'this stack gets its own volume, which other projects with that path do not see',
      {
        remedy:
          'to share the files, mount the same absolute path of a node or the same external volume in each project',
      },
    );
  }
}

/**
 * The manager's directory to which the root's existing volume is bound. Undefined if the volume is not bound, or has
 * moved to another node. The deployment is refused if the directory is gone, or if `from` names another.
 */
function directoryOf({ volume, source, path }: SentRoot, facts: FolderFacts, remarks: Remarks): string | undefined {
  const { deployTarget, engine, checkout, settings } = facts;
  const device = engine?.volumes.find(({ Name }) => Name === volume)?.Options?.['device'];
  const { nodeId = deployTarget.nodeId } = deployTarget.records.find((record) => record.volume === volume) ?? {};
  if (device === undefined || nodeId !== deployTarget.nodeId) return undefined;
  const { from = HERE } = settings.get(source) ?? {};
  const isMissing = deployTarget.isRemote !== true && !checkout.exists(device);
  if (deployTarget.isRemote !== true && device === source && (isMissing || isMadeAnew(volume, source, facts))) {
    // The deployment would create a missing one, as Compose does. The standby copy would then lose the files too.
    const fate = isMissing ? 'is gone' : 'was made anew';
    remarks.lose(DataLoss_Kind.DATA, {
      name: writtenPath(path),
      text: `${device} has had the files of ${volume}, and ${fate}, so the services would start with an empty folder`,
      remedy: 'move it back, or link that path to its new place',
      source,
      emptiedVolume: volume,
    });
  }
  const isLinked = deployTarget.isRemote !== true && checkout.isSamePlace(device, source);
  if (isLinked && (from === HERE || checkout.isSamePlace(device, from))) return source;
  const isGone = isMissing && device !== source;
  if (isGone || ![HERE, device].includes(from)) {
    const remedy = `for another directory, ${rebindingSteps(volume)}`;
    const text = isGone
      ? `, which is gone: move it back, or link that path to its new place; ${remedy}`
      : `: ${remedy}`;
    remarks.refuse(writtenPath(path), `its volume is bound to ${device}${text}`);
  }
  return device;
}

/** Whether a folder without data has taken the place of the one that was deployed, as a new clone's does. */
function isMadeAnew(volume: string, source: string, facts: FolderFacts): boolean {
  const { deployTarget, engine, checkout } = facts;
  const { CreatedAt = '' } = engine?.volumes.find(({ Name }) => Name === volume) ?? {};
  const users = deployTarget.services.filter((service) => mountsVolume(service, volume));
  // The engine tells whole seconds.
  const deployedMs = Math.max(
    Date.parse(CreatedAt) + 1_000,
    ...users.map(({ meta }) => msFromTimestamp(meta?.updatedAt)),
  );
  return (checkout.createdMs(source) ?? 0) > deployedMs && !hasOwnFiles(source, facts);
}

/**
 * Says that the services use another directory of this machine than the checkout's. If the checkout's has files of its
 * own, the project may have been moved or copied with its data, and the user would take the wrong directory for the
 * live one. That is refused, unless `from` names the directory.
 */
function reportOtherDirectory(root: SentRoot, directory: string, facts: FolderFacts, remarks: Remarks): void {
  const { source, volume } = root;
  const path = writtenPath(root.path);
  if (facts.settings.get(source)?.from === directory || !hasOwnFiles(source, facts)) {
    return remarks.note('other-directory', path, 'the services keep the files in', { about: directory });
  }
  const toKeep = `to continue with those in use, write ${settingText(path, 'from', directory)}`;
  remarks.lose(DataLoss_Kind.DATA, {
    name: path,
    text: `${path}: the services would keep the files in ${directory}, and not get those in ${source}`,
    remedy: `${toKeep}; to use the others, ${rebindingSteps(volume)}`,
    source,
  });
}

/** Whether the path has content that neither git nor a deployment knows. What cannot be listed fully may have some. */
function hasOwnFiles(source: string, { checkout }: FolderFacts): boolean {
  const files = checkout.filesAt(source, LISTED_FILES_MAX);
  if (files === undefined) return checkout.exists(source);
  const isKnown = (path: string) => checkout.isTracked(source, path) || checkout.wasSent(posix.join(source, path));
  return (
    files.length > LISTED_FILES_MAX ||
    files.some(({ path, size }) => size > 0 && !PLACEHOLDER.test(path) && !isKnown(path))
  );
}

/** How the user frees a volume from its directory, so that the next deployment binds it to another. */
function rebindingSteps(volume: string): string {
  const steps = [argv`swarmctl data forget ${volume}`, argv`docker volume rm ${volume}`];
  return `remove its services, and run ${steps.map((step) => commandLine(step)).join(' and ')}, which remove no files`;
}

/**
 * Finds the read-only paths that get a volume with a copy of their files, mostly because they do not fit into configs.
 * A path that already has such a volume keeps it even in a deployment from a manager, because a bind mount would pin
 * the service to that manager.
 */
function copiesOf(
  project: Project,
  binds: readonly Bind[],
  roots: readonly ResolvedRoot[],
  facts: FolderFacts,
): Root[] {
  const { deployTarget, checkout } = facts;
  const taken = new Set(roots.flatMap((root) => root.binds));
  const known = knownFolders(project, { deployTarget, engine: undefined }).filter(({ kind }) => kind === 'copy');
  const rest = binds.filter((bind) => !taken.has(bind));
  return [...Map.groupBy(rest, ({ source }) => source)].flatMap(([source, own]) => {
    const path = own[0]?.path ?? '';
    const isKnown = known.some((one) => one.path === path);
    const below = roots.filter((root) => isBelow(root.source, source));
    const needsVolume = (bind: Bind): boolean =>
      (deployTarget.isRemote === true || isDeployedAsConfigs(bind, deployTarget)) &&
      !fitsInConfigs(bind, deployTarget, checkout);
    const hasData = below.some(({ isHere }) => !isHere);
    return isKnown || hasData || own.some(needsVolume)
      ? { kind: 'copy' as const, path, source, isKnown, binds: own }
      : [];
  });
}

/** Refuses or notes the entries of `x-swarmkit-folders` that have no effect. */
function checkSettings(project: Project, roots: readonly ResolvedRoot[], facts: FolderFacts, remarks: Remarks): void {
  const { settings, deployTarget, checkout } = facts;
  const mounts = Object.values(project.services).flatMap(({ volumes = [] }) => volumes);
  const onNode = mounts.flatMap((mount) => (mount['x-on-node'] === true ? (mount.source ?? []) : []));
  for (const [source, { name, labels, from }] of settings) {
    const key = `${FOLDERS_KEY}.${projectPath(source, deployTarget)}`;
    const overridesTakeover =
      from === HERE && deployTarget.adopted?.binds.some(({ written }) => sourceOfPath(written, facts) === source);
    const isNeeded = roots.some((root) => root.source === source && !root.isKnown);
    if (overridesTakeover && isNeeded && !checkout.exists(source)) {
      const remedy = "put it there, or remove from to keep the server's";
      remarks.refuse(`${key}.from`, `this checkout lacks it, so the services would get an empty folder: ${remedy}`);
    }
    const isFromServer = from !== undefined && onNode.includes(from) && (name ?? labels) === undefined;
    if (overridesTakeover || isFromServer) continue;
    const own = roots.find(
      (root) => root.source === source && (root.kind !== 'copy' || (name ?? labels) === undefined),
    );
    const above = roots.find((root) => isWithin(source, root.source));
    const isOfVolume = (name ?? labels ?? from) !== undefined;
    if (own?.hasVolume === false && labels !== undefined) {
      const remedy = 'as an admin, deploy through its node with --new-defaults, which leaves the files in place';
      remarks.refuse(`${key}.labels`, `only a folder that is a volume has labels, and this is a bind mount: ${remedy}`);
    } else if (own === undefined && isOfVolume && above !== undefined && above.kind !== 'copy') {
      remarks.refuse(key, `it is a part of the volume of ${writtenPath(above.path)}: write that path`);
    } else if (
      own === undefined &&
      (isOfVolume || (above === undefined && (checkout.exists(source) || !checkout.wasSent(source))))
    ) {
      remarks.note('unused-setting', key, 'it has no effect, because no active service may write there');
    }
  }
}

function isOuter({ path }: Root): boolean {
  return /^(\.\.|~)(\/|$)/.test(path);
}

function declared(root: ResolvedRoot, { settings }: FolderFacts): Declared {
  const labels = root.kind === 'copy' ? { [COPY_LABEL]: 'true' } : settings.get(root.source)?.labels;
  return { name: root.volume, ...(labels && { labels }) };
}

/**
 * Replaces the service's bind mounts by the volumes of their roots, and adds the secrets that fill these volumes. A
 * root without a volume stays a bind mount, of the node's directory.
 */
function withMounts(
  service: ProjectService,
  rootOf: ReadonlyMap<Mount, ResolvedRoot>,
  { roots, facts }: { readonly roots: readonly ResolvedRoot[]; readonly facts: FolderFacts },
): ProjectService {
  const { volumes: written = [], deploy } = service;
  const used = new Set<ResolvedRoot>();
  const mountOf = (root: ResolvedRoot, mount: Mount, source: string): Mount => {
    const { target, read_only } = mount;
    used.add(root);
    const below = posix.relative(root.source, source);
    if (!root.hasVolume && root.isHere) return mount;
    if (!root.hasVolume) return { ...mount, source: posix.join(root.place?.directory ?? '', below), 'x-on-node': true };
    const isFile = root.kind === 'file' || (facts.checkout.exists(source) && !facts.checkout.exists(`${source}/.`));
    const subpath = below || (isFile ? nameOf(root) : '');
    const volume = { nocopy: true, ...(subpath !== '' && { subpath }) };
    return { type: 'volume', source: keyOfFolder(root), target, ...(read_only === true && { read_only }), volume };
  };
  const volumes = written.flatMap((mount) => {
    const root = rootOf.get(mount);
    if (root === undefined) return mount;
    const source = posix.resolve(mount.source ?? '');
    const nested = roots
      .filter((inner) => isBelow(inner.source, source) && (root.hasVolume || inner.hasVolume))
      .map((inner) => ({ inner, target: posix.join(mount.target, posix.relative(source, inner.source)) }))
      .filter(({ target }) => !written.some((other) => posix.resolve(other.target) === target))
      .map(({ inner, target }) => mountOf(inner, { ...mount, source: inner.source, target }, inner.source));
    return [mountOf(root, mount, source), ...nested];
  });
  const withVolume = [...used].filter(({ hasVolume }) => hasVolume);
  const nodeIds = [...used].flatMap((root) => (!root.hasVolume && !root.isHere && root.place?.nodeId) || []);
  const constraints = [
    ...new Set([...(deploy?.placement?.constraints ?? []), ...nodeIds.map((id) => `node.id==${id}`)]),
  ];
  return {
    ...service,
    ...(used.size > 0 && { volumes }),
    ...(nodeIds.length > 0 && { deploy: { ...deploy, placement: { ...deploy?.placement, constraints } } }),
    ...(withVolume.length > 0 && {
      labels: { ...service.labels, [FOLDERS_LABEL]: withVolume.map(({ volume }) => volume).join(',') },
      secrets: [...(service.secrets ?? []), ...withVolume.flatMap(({ parts }) => parts)],
    }),
  };
}

function isBelow(path: string, folder: string): boolean {
  return path !== folder && isWithin(path, folder);
}
