import { checkHostPaths } from '../model/as-preview.js';
import type { BuiltImages } from '../model/builds.js';
import { describeProject } from '../model/found-projects.js';
import { checkLeader, checkUsersImages } from '../model/leader.js';
import { noteLeftVolumes } from '../model/left-volumes.js';
import { isWithin } from '../model/mounts.js';
import { checkNameLengths } from '../model/name-lengths.js';
import { withNamedServices } from '../model/named-services.js';
import { homeOf, type DeployTarget } from '../model/placement.js';
import { withProjectFiles } from '../model/project-files.js';
import { membersOf, type Project } from '../model/project.js';
import { Remarks, type Note } from '../model/remarks.js';
import type { StackFile } from '../model/stack-file.js';
import { stackItems } from '../model/stack-items.js';
import { translate } from '../model/translate.js';
import { builtArchitecturesOf } from './architectures.js';
import { withBackups } from './backup-jobs.js';
import { noteDifferentSchedules, withInheritedBackups } from './service-backups.js';
import type { ProjectDeps } from './compose-cli.js';
import { ProjectRefused, type ComposeDeps } from './deps.js';
import { noteEditedFiles } from './edited-files.js';
import { checkHeldPorts } from './held-ports.js';
import { withImageVolumes } from './image-volumes.js';
import { looseVolumesOf } from './loose-volumes.js';
import { findData, type NodeData } from './node-data.js';
import { openProject, type OpenedProject } from './open-project.js';
import { hasSameFiles, readFolders, type ProjectFolders } from './project-folders.js';
import { imageArchitecturesOf, readProject } from './read-project.js';
import { readSite } from './surroundings.js';

/** A project that can be deployed. */
export interface Prepared extends NodeData {
  readonly opened: OpenedProject;
  readonly folders: ProjectFolders;
  /** Without the volumes of its images. */
  readonly written: Project;
  readonly project: Project;
  readonly site: DeployTarget;
  readonly file: StackFile;
  /** With the services that this deployment does not name. */
  readonly whole: StackFile;
  /** Sources of bind mounts to create, as Compose would. */
  readonly directories: readonly string[];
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
  const [read] = await Promise.all([readSite(tools, compose.invocation), compose.known()]);
  const remarks = new Remarks();
  const valid = earlier && hasSameFiles(earlier.project.name, earlier.site, read) ? earlier : undefined;
  const opened = valid?.opened ?? (await openProject(tools, read, remarks));
  const swarm = { ...read, ...opened.target, wantsNewDefaults: tools.wantsNewDefaults === true };
  const folders =
    valid?.folders ??
    (await readFolders(tools, await readProject(tools, opened.project, swarm, remarks), swarm, remarks));
  const written =
    valid?.written ?? (tools.only === undefined ? await withBackups(tools, folders.project, remarks) : folders.project);
  const mounted = withInheritedBackups(await withImageVolumes({ ...tools, built }, written, swarm, remarks), remarks);
  noteDifferentSchedules(mounted, remarks);
  const site = {
    ...swarm,
    imageArchitectures: await imageArchitecturesOf(tools, mounted),
    builtArchitectures: await builtArchitecturesOf(tools, { project: mounted, site: swarm, built }, remarks),
    looseVolumes: await looseVolumesOf(connection, mounted, swarm, remarks),
  };
  const project = withProjectFiles(mounted, { ...folders, site, docker: folders.checkout }, remarks);
  if (site.isRemote !== true) await noteEditedFiles(tools, project, site, remarks);
  if (site.isPreview === true) checkHostPaths(project, remarks);
  noteLeftVolumes(project, site, remarks);
  const whole = translate(project, site, remarks);
  const file = tools.services === undefined ? whole : withNamedServices(whole, tools.services, remarks);
  // The specs are made after the build, but wrong values are refused before it.
  const items = stackItems(file, { stack: project.name }, remarks);
  checkNameLengths(items, project.name, remarks);
  await checkHeldPorts(tools, { items, site }, remarks);
  checkLeader(project, file, site.nodes, remarks);
  if (!isAdmin) checkUsersImages(project, site, remarks);
  const data = await findData(tools, project, site, folders, remarks);
  const directories = site.isRemote === true ? [] : missingDirectories(tools, project, site, remarks);
  directories.push(...folders.bound.flatMap(({ directory, isHere }) => (isHere ? directory : [])));
  for (const found of opened.candidates) {
    const text = `if this is ${describeProject(found)}, add ${found.flag} to take it over with its data`;
    if (remarks.obstacles.length > 0) remarks.refuse('--adopt', text);
    else if (data.conflict === undefined) remarks.note('compose-project', '--adopt', text);
  }
  await refuseObstacles(tools, project.name, remarks);
  const notes = remarks.noted;
  const said = new Set(earlier?.notes.map((note) => JSON.stringify(note)));
  await tools.report({ kind: 'translated', notes: notes.filter((note) => !said.has(JSON.stringify(note))) });
  return { ...data, opened, folders, written, project, site, file, whole, directories, notes };
}

export async function refuseObstacles({ report }: ComposeDeps, stack: string, { obstacles }: Remarks): Promise<void> {
  if (obstacles.length === 0) return;
  const text = [`cannot deploy ${stack}:`, ...obstacles.toSorted()].join('\n  ');
  await report({ kind: 'refused', reason: text });
  throw new ProjectRefused(text);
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
