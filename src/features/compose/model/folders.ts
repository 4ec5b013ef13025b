import { posix } from 'node:path';

import { argv, commandLine } from '../../../base/index.js';
import { SINCE_0_11 } from '../../../specs/abilities.js';
import { FOLDERS_LABEL } from '../../../specs/labels.js';
import { COPY_LABEL } from '../../data/model/index.js';
import { managersHave } from './defaults.js';
import { FolderArchives } from './folder-archives.js';
import { nameOf, noteUnsent, type SentRoot } from './folder-contents.js';
import { keyOfFolder, projectPath, writtenPath } from '../../folders/model/folder-names.js';
import { placeOf, takesVolume, type Place } from './folder-places.js';
import { bindsOf, knownFolders, rootsOf, type Bind, type FolderFacts, type Root } from './folder-roots.js';
import { HERE, FOLDERS_KEY, settingText, sourceOfPath } from './folder-settings.js';
import type { ExpectedFolder } from './local-data.js';
import { isWithin } from './mounts.js';
import { mapValues, type Declared, type Mount, type PayloadUse, type Project, type ProjectService } from './project.js';
import { FILES_NOTE, hasTravelled, travelsAsConfigs } from './project-files.js';
import type { Remarks } from './remarks.js';

/** A volume to create on the project's node, bound to the directory that has a folder's files. */
export interface BoundFolder {
  readonly volume: string;
  readonly directory: string;
  /** Whether that is on this machine, which creates it if need be. */
  readonly isHere: boolean;
}

export interface WithFolders {
  readonly project: Project;
  readonly bound: readonly BoundFolder[];
  readonly expected: readonly ExpectedFolder[];
}

/** How the services get the files of a root: by its volume, or by bind mounts of its place. */
interface Settled extends SentRoot {
  readonly place?: Place | undefined;
  readonly hasVolume: boolean;
  /** Whether the services use this machine's own files. */
  readonly isHere: boolean;
  readonly parts: readonly PayloadUse[];
}

/**
 * Turns the project's writable files and folders into volumes, and so the read-only ones that configs cannot carry. A
 * folder that a node has already stays where it is.
 */
export function withFolders(project: Project, facts: FolderFacts, remarks: Remarks): WithFolders {
  const binds = bindsOf(project, facts).filter((bind) => isUsable(bind, facts, remarks));
  const written = rootsOf(project, binds, facts);
  const archives = new FolderArchives(project.name, facts, remarks);
  const settle = (root: Root): Settled => {
    const volume = facts.settings.get(root.source)?.name ?? `${project.name}_${keyOfFolder(root)}`;
    const inner = written.flatMap(({ source }) => (isBelow(source, root.source) ? source : []));
    return settled(project, { ...root, volume, inner }, { facts, archives }, remarks);
  };
  const roots = written.map(settle);
  const all = [...roots, ...copiesOf(project, binds, roots, facts).map(settle)];
  noteUnsent(archives.unsent, remarks);
  checkSettings(all, facts, remarks);
  const held = all.filter(({ hasVolume }) => hasVolume);
  noteNewVolumes(project.name, held, remarks);
  if (all.length === 0) return { project, bound: [], expected: [] };
  const rootOf = new Map(all.flatMap((root) => root.binds.map(({ mount }) => [mount, root])));
  const volumes = Object.fromEntries(held.map((root) => [keyOfFolder(root), declared(root, facts)]));
  return {
    project: {
      ...project,
      services: mapValues(project.services, (service) => withMounts(service, rootOf, { roots, facts })),
      volumes: { ...project.volumes, ...volumes },
      secrets: { ...project.secrets, ...archives.secrets },
    },
    expected: held.flatMap(({ volume, source, path, place }) => {
      const { from = HERE, name } = facts.settings.get(source) ?? {};
      return from === HERE || place !== undefined || name !== undefined
        ? []
        : { volume, directory: from, path: writtenPath(path) };
    }),
    bound: held.flatMap(({ volume, source, place, isHere }) =>
      place !== undefined || (isHere && !facts.docker.exists(source))
        ? { volume, directory: place?.directory ?? source, isHere }
        : [],
    ),
  };
}

/** A template stands for several paths, which only a node can resolve. */
function isUsable({ key, source, mount }: Bind, { site, docker }: FolderFacts, remarks: Remarks): boolean {
  const isTemplate = source.includes('{{');
  if (!isTemplate && (docker.exists(source) || (mount.bind !== undefined && mount.bind.create_host_path !== false))) {
    return true;
  }
  const text = isTemplate ? 'has a template: use a named volume with that template' : 'does not exist: create it';
  if (site.isRemote === true) remarks.refuse(key, `${source} ${text}`);
  return false;
}

function settled(
  project: Project,
  root: SentRoot,
  { facts, archives }: { readonly facts: FolderFacts; readonly archives: FolderArchives },
  remarks: Remarks,
): Settled {
  const { site } = facts;
  const [path, [first]] = [writtenPath(root.path), root.binds];
  const isSettled = (root.isKnown && site.leaving === undefined) || (root.kind === 'copy' && site.isRemote !== true);
  const place = isSettled ? undefined : placeOf(project, root, facts, remarks);
  const directory = place?.directory ?? directoryOf(root, facts, remarks);
  const isHere = site.isRemote !== true && directory === root.source;
  const node = site.hostnames.get(place?.nodeId ?? '') ?? 'its node';
  if (
    place !== undefined &&
    !(takesVolume(root, place, facts) && isWithin(root.source, isHere ? site.directory : '/'))
  ) {
    const remedy =
      root.kind === 'folder'
        ? 'to make folders volumes, with their files in place, an admin can deploy through that node with --new-defaults'
        : `to send this machine's files instead, write ${settingText(path, 'from', HERE)}`;
    const text = `nothing is sent, because the services keep what ${node} has in`;
    if (!isHere) remarks.note('project-files', path, text, { about: place.directory, remedy });
    return { ...root, place, hasVolume: false, isHere, parts: [] };
  }
  if (!managersHave(SINCE_0_11, site)) {
    const remedy = 'upgrade it, or use a named volume, or add :ro to a small file that the service only reads';
    remarks.refuse(first?.key ?? path, `${path} is on this machine, and a manager is too old to keep it: ${remedy}`);
  }
  const parts = isHere ? archives.kept(root) : archives.sent(root, place !== undefined);
  return { ...root, place, hasVolume: true, isHere, parts };
}

function noteNewVolumes(stack: string, held: readonly Settled[], remarks: Remarks): void {
  const fresh = held.filter(
    ({ isKnown, isHere, kind, parts }) => !isKnown && !isHere && (kind !== 'copy' || parts.length > 0),
  );
  const example = fresh.find(({ kind, binds }) => kind !== 'copy' && binds.length > 0);
  const [bind] = example?.binds ?? [];
  const fetch = argv`swarmctl task cp ${`${stack}_${bind?.member.name}.1:${bind?.mount.target}`} FOLDER`;
  const remedy = `swarmctl data ls shows volumes such as ${example?.volume} with their nodes, and ${commandLine(fetch)} fetches files`;
  for (const { path } of fresh) remarks.note('project-files', writtenPath(path), FILES_NOTE, example && { remedy });
  for (const { path } of fresh.filter((root) => root.kind !== 'copy' && /^(\.\.|~)(\/|$)/.test(root.path))) {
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

/** The directory of the manager to which the volume is bound, unless the data have moved on. */
function directoryOf({ volume, source, path }: SentRoot, facts: FolderFacts, remarks: Remarks): string | undefined {
  const { site, engine, docker, settings } = facts;
  const device = engine?.volumes.find(({ Name }) => Name === volume)?.Options?.['device'];
  const { nodeId = site.nodeId } = site.records.find((record) => record.volume === volume) ?? {};
  if (device === undefined || nodeId !== site.nodeId) return undefined;
  const { from = HERE } = settings.get(source) ?? {};
  const isGone = site.isRemote !== true && !docker.exists(device) && device !== source;
  if (isGone || ![HERE, device].includes(from)) {
    const steps = [argv`swarmctl data forget ${volume}`, argv`docker volume rm ${volume}`].map((step) =>
      commandLine(step),
    );
    const remedy = `for another directory, remove its services, and run ${steps.join(' and ')}, which remove no files`;
    remarks.refuse(writtenPath(path), `its volume is bound to ${device}${isGone ? ', which is gone' : ''}: ${remedy}`);
  } else if (site.isRemote !== true && device !== source) {
    remarks.note('project-files', writtenPath(path), 'the services keep the files in', { about: device });
  }
  return device;
}

/** A copy stays one, also on a manager, where its bind mount would tie the service to that node. */
function copiesOf(project: Project, binds: readonly Bind[], roots: readonly Settled[], facts: FolderFacts): Root[] {
  const { site, docker } = facts;
  const taken = new Set(roots.flatMap((root) => root.binds));
  const known = knownFolders(project, { site, engine: undefined }).filter(({ kind }) => kind === 'copy');
  const rest = binds.filter((bind) => !taken.has(bind));
  return [...Map.groupBy(rest, ({ source }) => source)].flatMap(([source, own]) => {
    const path = own[0]?.path ?? '';
    const isKnown = known.some((one) => one.path === path);
    const below = roots.filter((root) => isBelow(root.source, source));
    const fitsNot = (bind: Bind): boolean =>
      (site.isRemote === true || hasTravelled(bind, site)) && !travelsAsConfigs(bind, site, docker);
    const hasData = below.some(({ isHere }) => !isHere);
    return isKnown || hasData || own.some(fitsNot) ? { kind: 'copy' as const, path, source, isKnown, binds: own } : [];
  });
}

function checkSettings(roots: readonly Settled[], facts: FolderFacts, remarks: Remarks): void {
  const { settings, site, docker } = facts;
  for (const [source, { name, labels, from }] of settings) {
    const key = `${FOLDERS_KEY}.${projectPath(source, site)}`;
    if (from === HERE && site.adopted?.binds.some(({ written }) => sourceOfPath(written, facts) === source)) continue;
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
      (isOfVolume || (above === undefined && (docker.exists(source) || !docker.wasSent(source))))
    ) {
      remarks.note('project-files', key, 'it has no effect, because no active service may write there');
    }
  }
}

function declared(root: Settled, { settings }: FolderFacts): Declared {
  const labels = root.kind === 'copy' ? { [COPY_LABEL]: 'true' } : settings.get(root.source)?.labels;
  return { name: root.volume, ...(labels && { labels }) };
}

function withMounts(
  service: ProjectService,
  rootOf: ReadonlyMap<Mount, Settled>,
  { roots, facts }: { readonly roots: readonly Settled[]; readonly facts: FolderFacts },
): ProjectService {
  const { volumes: written = [], deploy } = service;
  const used = new Set<Settled>();
  const mountOf = (root: Settled, mount: Mount, source: string): Mount => {
    const { target, read_only } = mount;
    used.add(root);
    const below = posix.relative(root.source, source);
    if (!root.hasVolume && root.isHere) return mount;
    if (!root.hasVolume) return { ...mount, source: posix.join(root.place?.directory ?? '', below), 'x-on-node': true };
    const isFile = root.kind === 'file' || (facts.docker.exists(source) && !facts.docker.exists(`${source}/.`));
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
  const held = [...used].filter(({ hasVolume }) => hasVolume);
  const nodeIds = [...used].flatMap((root) => (!root.hasVolume && !root.isHere && root.place?.nodeId) || []);
  const constraints = [
    ...new Set([...(deploy?.placement?.constraints ?? []), ...nodeIds.map((id) => `node.id==${id}`)]),
  ];
  return {
    ...service,
    ...(used.size > 0 && { volumes }),
    ...(nodeIds.length > 0 && { deploy: { ...deploy, placement: { ...deploy?.placement, constraints } } }),
    ...(held.length > 0 && {
      labels: { ...service.labels, [FOLDERS_LABEL]: held.map(({ volume }) => volume).join(',') },
      secrets: [...(service.secrets ?? []), ...held.flatMap(({ parts }) => parts)],
    }),
  };
}

function isBelow(path: string, folder: string): boolean {
  return path !== folder && isWithin(path, folder);
}
