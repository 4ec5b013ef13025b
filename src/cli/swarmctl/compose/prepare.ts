import { Code, isSwarmError } from '../../../base/index.js';
import { withBackups } from './backup-jobs.js';
import { ReportedFailure } from '../program.js';
import type { Session } from '../session.js';
import { builtArchitecturesOf } from './architectures.js';
import { type BuiltImages } from '../../../features/compose/model/builds.js';
import { noteEditedFiles } from './edited-files.js';
import { withImageVolumes } from './image-volumes.js';
import { checkLeader, checkUsersImages } from '../../../features/compose/model/leader.js';
import {
  rivalsOf,
  VOLUME_LABEL,
  volumesToClaim,
  type EngineInventory,
} from '../../../features/compose/model/local-data.js';
import { looseVolumesOf } from './loose-volumes.js';
import { isWithin } from '../../../features/compose/model/mounts.js';
import { homeOf, type DeployTarget } from '../../../features/compose/model/placement.js';
import { membersOf, type Project } from '../../../features/compose/model/project.js';
import { withProjectFiles } from '../../../features/compose/model/project-files.js';
import { hasSameFiles, readFolders, type FolderDeps, type ProjectFolders } from './project-folders.js';
import { imageArchitecturesOf, readProject } from './read-project.js';
import { noteLines, Remarks, type Note } from '../../../features/compose/model/remarks.js';
import type { StackFile } from '../../../features/compose/model/stack-file.js';
import { stackItems } from '../../../features/compose/model/stack-items.js';
import { readSite } from './surroundings.js';
import { translate } from '../../../features/compose/model/translate.js';

export interface PreparationDeps extends FolderDeps {
  readonly wantsNewDefaults?: boolean;
  /** The service of a one-off command. The others are left out. */
  readonly only?: string;
}

/** A project that can be deployed. */
export interface Prepared {
  readonly folders: ProjectFolders;
  /** Without the volumes of its images. */
  readonly written: Project;
  readonly project: Project;
  readonly site: DeployTarget;
  readonly file: StackFile;
  /** Volumes to assign to the manager's node. */
  readonly claims: readonly string[];
  /** Sources of bind mounts to create, as Compose would. */
  readonly directories: readonly string[];
  /** Set while `docker compose up` holds what the stack needs. */
  readonly conflict: string | undefined;
  readonly notes: readonly Note[];
}

/**
 * Reads and translates the project, and changes nothing. Prints all obstacles in one message, or else the notes.
 * @param earlier the result from before the images were there. Its notes are not printed again, and its project is
 * read again only if somebody has sent other files since.
 */
export async function prepare(
  tools: PreparationDeps,
  earlier?: Prepared,
  built: BuiltImages = new Map(),
): Promise<Prepared> {
  const { session, compose, engine, address, isAdmin } = tools;
  const read = await readSite(session, engine, { address, directory: compose.invocation.directory });
  const swarm = { ...read, wantsNewDefaults: tools.wantsNewDefaults === true };
  const remarks = new Remarks();
  const valid = earlier && hasSameFiles(earlier.project.name, earlier.site, swarm) ? earlier : undefined;
  const folders =
    valid?.folders ?? (await readFolders(tools, await readProject(tools, swarm, remarks), swarm, remarks));
  const written =
    valid?.written ?? (tools.only === undefined ? await withBackups(tools, folders.project, remarks) : folders.project);
  const mounted = await withImageVolumes({ ...tools, built }, written, swarm, remarks);
  const site = {
    ...swarm,
    imageArchitectures: await imageArchitecturesOf(tools, mounted),
    builtArchitectures: await builtArchitecturesOf(tools, { project: mounted, site: swarm, built }, remarks),
    looseVolumes: await looseVolumesOf(session, mounted, swarm, remarks),
  };
  const project = withProjectFiles(mounted, { ...folders, site, docker: folders.checkout }, remarks);
  if (site.isRemote !== true) await noteEditedFiles(tools, project, site, remarks);
  const file = translate(project, site, remarks);
  // The specs are made after the build, but wrong values are refused before it.
  stackItems(file, { stack: project.name }, remarks);
  checkLeader(project, file, site.nodes, remarks);
  if (!isAdmin) checkUsersImages(project, site, remarks);
  const inventory = isAdmin ? await inventoryOf(tools) : { volumes: [], networks: [], containers: [] };
  const volumes: EngineInventory['volumes'] = [
    ...inventory.volumes,
    ...folders.bound.map(({ volume }) => ({ Name: volume, Driver: 'local' })),
  ];
  const recorded = site.records.map(({ volume }) => volume);
  const mayHaveRun = volumes.some(({ Name, Labels }) => {
    const declared = project.volumes?.[Labels?.[VOLUME_LABEL] ?? ''];
    return declared !== undefined && declared.name !== Name;
  });
  const usualName = mayHaveRun ? await compose.usualName() : project.name;
  const claims = volumesToClaim(project, site, { volumes, recorded, usualName, isAdmin }, remarks);
  const directories = site.isRemote === true ? [] : missingDirectories(tools, project, site, remarks);
  directories.push(...folders.bound.flatMap(({ directory, isHere }) => (isHere ? directory : [])));
  await refuseObstacles(session, project.name, remarks);
  const notes = remarks.noted;
  const said = new Set(earlier?.notes.map((note) => JSON.stringify(note)));
  for (const line of noteLines(notes.filter((note) => !said.has(JSON.stringify(note)))))
    await session.note(`note: ${line}`);
  return {
    folders,
    written,
    project,
    site,
    file,
    claims,
    directories,
    notes,
    conflict: conflictWith(rivalsOf(project, inventory), session),
  };
}

export async function refuseObstacles(session: Session, stack: string, { obstacles }: Remarks): Promise<void> {
  if (obstacles.length === 0) return;
  const text = [`cannot deploy ${stack}:`, ...obstacles.toSorted()].join('\n  ');
  await session.note(`swarmctl: ${text}`);
  throw new ReportedFailure(text);
}

function conflictWith(rivals: readonly string[], { flags: { context } }: Session): string | undefined {
  if (rivals.length === 0) return undefined;
  const [docker, place] = context === undefined ? ['docker', 'here'] : [`docker --context ${context}`, 'there'];
  const stops = rivals.map((name) => `${docker} compose -p ${name} down`);
  return `Compose still runs this project ${place}: run ${stops.join(' and ')} first; named volumes stay`;
}

async function inventoryOf({ engine, session }: PreparationDeps): Promise<EngineInventory> {
  const get = <T>(path: string): Promise<T | undefined> =>
    engine.json<T>({ method: 'GET', path }, session.signal).catch((error: unknown) => {
      // A manager may have no engine.
      if (isSwarmError(error, Code.NOT_FOUND) || isSwarmError(error, Code.UNIMPLEMENTED)) return undefined;
      throw error;
    });
  const [volumes, networks = [], containers = []] = await Promise.all([
    get<{ readonly Volumes: EngineInventory['volumes'] | null }>('/volumes'),
    get<EngineInventory['networks']>('/networks'),
    get<EngineInventory['containers']>('/containers/json'),
  ]);
  return { volumes: volumes?.Volumes ?? [], networks, containers };
}

function missingDirectories(
  { docker, session }: PreparationDeps,
  project: Project,
  site: DeployTarget,
  remarks: Remarks,
): string[] {
  const local = membersOf(project).filter((member) => homeOf(member, site)?.nodeId === site.nodeId);
  return local.flatMap(({ name, service }) =>
    (service.volumes ?? []).flatMap(({ type, source = '', bind }, at) => {
      if (type !== 'bind' || source.includes('{{') || docker.exists(source)) return [];
      const key = `services.${name}.volumes.${at}`;
      if (bind === undefined || bind.create_host_path === false) {
        remarks.refuse(key, `${source} does not exist: create it`);
      } else if (session.environment['SUDO_USER'] !== undefined && isWithin(source, '/root')) {
        remarks.refuse(key, `${source} does not exist, and under sudo ~ is /root: write the full path, or create it`);
      }
      return [source];
    }),
  );
}
