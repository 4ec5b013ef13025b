import { Code, isSwarmError } from '../../../base/index.js';
import type { BuiltImages } from '../model/builds.js';
import { checkLeader, checkUsersImages } from '../model/leader.js';
import { rivalsOf, VOLUME_LABEL, volumesToClaim, type EngineInventory } from '../model/local-data.js';
import { isWithin } from '../model/mounts.js';
import { homeOf, type DeployTarget } from '../model/placement.js';
import { withProjectFiles } from '../model/project-files.js';
import { membersOf, type Project } from '../model/project.js';
import { Remarks, type Note } from '../model/remarks.js';
import type { StackFile } from '../model/stack-file.js';
import { stackItems } from '../model/stack-items.js';
import { translate } from '../model/translate.js';
import { builtArchitecturesOf } from './architectures.js';
import { withBackups } from './backup-jobs.js';
import type { ProjectDeps } from './compose-cli.js';
import { ProjectRefused, type ComposeDeps } from './deps.js';
import { noteEditedFiles } from './edited-files.js';
import { withImageVolumes } from './image-volumes.js';
import { looseVolumesOf } from './loose-volumes.js';
import { hasSameFiles, readFolders, type ProjectFolders } from './project-folders.js';
import { imageArchitecturesOf, readProject } from './read-project.js';
import { readSite } from './surroundings.js';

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
 * Reads and translates the project, and changes nothing. Reports all obstacles in one message, or else the notes.
 * @param earlier the result from before the images were there. Its notes are not reported again, and its project is
 * read again only if somebody has sent other files since.
 */
export async function prepare(
  tools: ProjectDeps,
  earlier?: Prepared,
  built: BuiltImages = new Map(),
): Promise<Prepared> {
  const { connection, compose, isAdmin } = tools;
  const read = await readSite(tools, compose.invocation.directory);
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
    looseVolumes: await looseVolumesOf(connection, mounted, swarm, remarks),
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
  await refuseObstacles(tools, project.name, remarks);
  const notes = remarks.noted;
  const said = new Set(earlier?.notes.map((note) => JSON.stringify(note)));
  await tools.report({ kind: 'translated', notes: notes.filter((note) => !said.has(JSON.stringify(note))) });
  return {
    folders,
    written,
    project,
    site,
    file,
    claims,
    directories,
    notes,
    conflict: conflictWith(rivalsOf(project, inventory), tools),
  };
}

export async function refuseObstacles({ report }: ComposeDeps, stack: string, { obstacles }: Remarks): Promise<void> {
  if (obstacles.length === 0) return;
  const text = [`cannot deploy ${stack}:`, ...obstacles.toSorted()].join('\n  ');
  await report({ kind: 'refused', reason: text });
  throw new ProjectRefused(text);
}

function conflictWith(rivals: readonly string[], { manager: { context } }: ComposeDeps): string | undefined {
  if (rivals.length === 0) return undefined;
  const [docker, place] = context === undefined ? ['docker', 'here'] : [`docker --context ${context}`, 'there'];
  const stops = rivals.map((name) => `${docker} compose -p ${name} down`);
  return `Compose still runs this project ${place}: run ${stops.join(' and ')} first; named volumes stay`;
}

async function inventoryOf({ engine, connection }: ProjectDeps): Promise<EngineInventory> {
  const get = <T>(path: string): Promise<T | undefined> =>
    engine.json<T>({ method: 'GET', path }, connection.signal).catch((error: unknown) => {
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
  { docker, machine }: ProjectDeps,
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
      } else if (machine.environment['SUDO_USER'] !== undefined && isWithin(source, '/root')) {
        remarks.refuse(key, `${source} does not exist, and under sudo ~ is /root: write the full path, or create it`);
      }
      return [source];
    }),
  );
}
