import type { DataLoss } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { findImage } from '../../images/client/push.js';
import { checkHostPaths } from '../model/as-preview.js';
import { localImagesOf, withBuildersFirst, type BuiltImages } from '../model/builds.js';
import { withExternalNetworks } from '../model/closed-ports.js';
import { describeProject } from '../model/found-projects.js';
import { checkLeader } from '../model/leader.js';
import { noteLeftVolumes } from '../model/left-behind.js';
import { withNamedVolumes } from '../model/mounts.js';
import { checkNameLengths } from '../model/name-lengths.js';
import { withNamedServices } from '../model/named-services.js';
import { deployedImage, pinnedNodeOf, type DeployTarget } from '../model/placement.js';
import { withProjectFiles } from '../model/project-files.js';
import { namedServicesOf, type Project } from '../model/project.js';
import { Remarks, type LeftVolume, type Note, type ProjectLoss } from '../model/remarks.js';
import { checkSharedDirectories } from '../model/shared-directories.js';
import type { StackFile } from '../model/stack-file.js';
import { stackItems } from '../model/stack-items.js';
import { translate } from '../model/translate.js';
import { builtArchitecturesOf } from './architectures.js';
import { withBackups } from './backup-jobs.js';
import type { ProjectDeps } from './compose-cli.js';
import { ProjectRefused, type ComposeDeps } from './deps.js';
import { readDeployTarget } from './environment-checks.js';
import { checkCopies, withImageSources } from './image-sources.js';
import { withImageVolumes } from './image-volumes.js';
import { checkInnerMounts } from './inner-mounts.js';
import { checkServerBuilds } from './server-builds.js';
import { checkServerEdits } from './server-edits.js';
import { checkNewDirectories, lossesOf, realPathsOn } from './left-volumes.js';
import { findData, type NodeData } from './node-data.js';
import { openProject, type OpenedProject } from './open-project.js';
import { checkHeldPorts, noteEditedFiles } from './project-checks.js';
import { hasSameFiles, readFolders, type ProjectFolders } from './project-folders.js';
import { noteDifferentSchedules, withInheritedBackups } from './service-backups.js';
import { readSlotTasks } from './slot-tasks.js';
import { unpinnedVolumesOf } from './unpinned-volumes.js';
import { checkHiddenVariables } from './variable-checks.js';

/** A translated and checked project, with the facts from which it was translated. */
export interface Prepared extends NodeData {
  readonly opened: OpenedProject;
  readonly folders: ProjectFolders;
  /**
   * The project after the steps that do not depend on built images: its image sources, folders and backup jobs are
   * decided. It still lacks the volumes that its images declare, and the configs for its files. After a build,
   * `prepare` repeats the remaining steps from here.
   */
  readonly intermediate: Project;
  /** The final project, from which the stack file was made. */
  readonly project: Project;
  readonly deployTarget: DeployTarget;
  /** The stack file with the services that this deployment changes. */
  readonly file: StackFile;
  /** The stack file with all services, also those that the command does not name. */
  readonly whole: StackFile;
  /** The missing sources of bind mounts, which the deployment creates on this machine, as Compose would. */
  readonly directories: readonly string[];
  readonly notes: readonly Note[];
  readonly projectLosses: readonly ProjectLoss[];
  /** The volumes that the deployment leaves behind, as far as the leader cannot know, and what is lost with them. */
  readonly left: readonly LeftVolume[];
  readonly losses: readonly DataLoss[];
}

/**
 * Reads, checks and translates the project, without changing anything in the swarm. If there are obstacles, it reports
 * them all in one message and throws. Otherwise it reports the notes.
 * @param earlier the result of an earlier call. Its notes are not reported again, and the project is read again only if
 * another deployment has changed the stack's files since.
 * @param built the built images, once they exist.
 */
export async function prepare(
  deps: ProjectDeps,
  earlier?: Prepared,
  built: BuiltImages = new Map(),
): Promise<Prepared> {
  const { connection, compose } = deps;
  const [current] = await Promise.all([readDeployTarget(deps, compose.invocation), compose.known()]);
  const remarks = new Remarks();
  const reusable = earlier && hasSameFiles(earlier.project.name, earlier.deployTarget, current) ? earlier : undefined;
  remarks.losses.push(...(reusable?.projectLosses ?? []));
  const opened = reusable?.opened ?? (await openProject(deps, current, remarks));
  const slotTasksOf = await readSlotTasks(connection, opened.project, current);
  const swarm = { ...current, ...opened.targetFacts, slotTasksOf, wantsNewDefaults: deps.wantsNewDefaults === true };
  const folders =
    reusable?.folders ??
    (await readFolders(deps, await completeProject(deps, opened.project, swarm, remarks), swarm, remarks));
  const intermediate =
    reusable?.intermediate ??
    (deps.only === undefined ? await withBackups(deps, folders.project, slotTasksOf, remarks) : folders.project);
  const mounted = withInheritedBackups(
    await withImageVolumes({ ...deps, built }, intermediate, swarm, remarks),
    remarks,
  );
  noteDifferentSchedules(mounted, remarks);
  const deployTarget = {
    ...swarm,
    imageArchitectures: await imageArchitecturesOf(deps, mounted),
    builtArchitectures: await builtArchitecturesOf(deps, { project: mounted, deployTarget: swarm, built }, remarks),
    unpinnedVolumes: await unpinnedVolumesOf(connection, mounted, swarm, remarks),
  };
  const project = withProjectFiles(mounted, { ...folders, deployTarget }, remarks);
  if (deployTarget.isRemote !== true) await noteEditedFiles(deps, project, deployTarget, remarks);
  else if (reusable === undefined) await checkServerEdits(deps, { folders, sent: project }, deployTarget, remarks);
  const matches = opened.takeover?.matches;
  if (matches !== undefined && deployTarget.isRemote === true && reusable === undefined)
    await checkServerBuilds(deps, { project, matches }, deployTarget, remarks);
  if (deployTarget.isPreview === true) checkHostPaths(project, remarks);
  noteLeftVolumes(project, deployTarget, remarks);
  const whole = translate(project, deployTarget, remarks);
  const file = deps.services === undefined ? whole : withNamedServices(whole, deps.services, remarks);
  // The final specs are made after the build. These preliminary specs serve to refuse wrong values before the build.
  const items = stackItems(file, { stack: project.name }, remarks);
  checkNameLengths(items, project.name, remarks);
  await checkHeldPorts(deps, { items, deployTarget }, remarks);
  if (deps.only === undefined) checkCopies(project, Object.keys(file.services), deployTarget, remarks);
  checkLeader(project, file, deployTarget.nodes, remarks);
  const data = await findData(deps, project, deployTarget, folders, remarks);
  await checkNewDirectories(deps, { ...folders, project }, deployTarget, remarks);
  if (reusable === undefined) await checkInnerMounts(deps, folders.bound, deployTarget, remarks);
  const specs = items.flatMap(({ object }) => (object.case === 'service' ? object.value : []));
  const realPath = realPathsOn(deps.docker, deployTarget);
  checkSharedDirectories(specs, { ...folders, deployTarget, holders: data.holders, realPath }, remarks);
  const directories = deployTarget.isRemote === true ? [] : missingDirectories(deps, project, deployTarget, remarks);
  directories.push(...folders.bound.flatMap(({ directory, isHere }) => (isHere ? directory : [])));
  for (const found of opened.candidates) {
    const text = `if this is ${describeProject(found)}, add ${found.flag} to adopt it with its data`;
    if (remarks.obstacles.length > 0) remarks.refuse('--adopt', text);
    else if (data.conflict === undefined) remarks.note('compose-project', '--adopt', text);
  }
  await refuseObstacles(deps, project.name, remarks);
  const notes = remarks.noted;
  const reported = new Set(earlier?.notes.map((note) => JSON.stringify(note)));
  await deps.report({ kind: 'translated', notes: notes.filter((note) => !reported.has(JSON.stringify(note))) });
  const left = [...(reusable?.left ?? []), ...remarks.left];
  const losses = await lossesOf(deps, left, deployTarget);
  const translated = { opened, folders, intermediate, project, deployTarget, file, whole };
  return { ...data, ...translated, directories, notes, projectLosses: remarks.losses, left, losses };
}

/** Reports and throws {@link ProjectRefused} if the remarks have obstacles. */
export async function refuseObstacles(
  { report }: Pick<ComposeDeps, 'report'>,
  stack: string,
  { obstacles }: Remarks,
): Promise<void> {
  if (obstacles.length === 0) return;
  const text = [`cannot deploy ${stack}:`, ...obstacles.toSorted()].join('\n  ');
  await report({ kind: 'refused', reason: text });
  throw new ProjectRefused(text);
}

/**
 * Lists the sources of bind mounts that are missing on this machine. A source is refused if Compose would not create it
 * either.
 */
function missingDirectories(
  { docker, machine }: Pick<ProjectDeps, 'docker' | 'machine'>,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): string[] {
  const local = namedServicesOf(project).filter(
    (namedService) => pinnedNodeOf(namedService, deployTarget)?.nodeId === deployTarget.nodeId,
  );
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

/**
 * Completes the project with what the swarm and the registries know. It looks up external networks, decides whether
 * each image is pulled, pushed or copied, and names the anonymous volumes.
 */
export async function completeProject(
  deps: ProjectDeps,
  opened: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<Project> {
  const { connection, machine, compose } = deps;
  const written = await withExternalNetworks(connection, opened);
  const read = await withImageSources(deps, written, deployTarget, remarks);
  if (machine.environment['SUDO_USER'] !== undefined) await checkHiddenVariables(compose, read, deployTarget, remarks);
  return withNamedVolumes(
    withBuildersFirst(read, (namedService) => deployedImage(namedService, deployTarget)),
    remarks,
  );
}

/**
 * The architectures of the images that this machine supplies without building them, as with `pull_policy: never`, by
 * image name.
 */
export async function imageArchitecturesOf(
  { connection, engine }: Pick<ProjectDeps, 'connection' | 'engine'>,
  project: Project,
): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for (const { name, builder } of localImagesOf(project)) {
    const image = builder === undefined ? await findImage(engine, name, connection.signal) : undefined;
    if (image?.Architecture !== undefined) found.set(name, image.Architecture);
  }
  return found;
}
