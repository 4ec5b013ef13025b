import { posix } from 'node:path';
import { type AdoptedProject, type NodeInventory, type StackVariable, type UsedEnvFile } from '../../../api/index.js';
import { argv, commandLine, refusal } from '../../../base/index.js';
import { longCall } from '../../connection.js';
import { withoutTag } from '../../data/model/index.js';
import { listInventory } from '../../inventory/client/index.js';
import { swarmctlFor } from '../../manager-address.js';
import { registryAnswer } from '../../images/client/registry.js';
import { withAdopted } from '../model/adopted.js';
import {
  adoptionOf,
  comparedContainers,
  composeFilesOf,
  isDatabase,
  matchContainers,
  runningDigest,
  type MatchedContainer,
} from '../model/adoption.js';
import { asPreview } from '../model/as-preview.js';
import { managersRunSwarmd } from '../model/defaults.js';
import { containersOfStack } from '../model/folder-roots.js';
import { folderSettingsOf } from '../model/folder-settings.js';
import {
  choiceObstacle,
  hasSameServices,
  projectsNamed,
  projectsOn,
  type FoundProject,
} from '../model/found-projects.js';
import { checkOwnData } from '../model/left-behind.js';
import { checkExternalBridges, checkOutsideContainers } from '../model/local-networks.js';
import type { CheckoutPaths } from '../model/node-files.js';
import type { DeployTarget } from '../model/placement.js';
import type { Project } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { checkComposeFiles, leftOutFiles, type ComposeFiles, type LeftOutFiles } from '../model/takeover-files.js';
import { noteVolumesOfRenamed } from '../model/unmatched-containers.js';
import type { ProjectDeps } from './compose-cli.js';
import { adoptVariables } from './import-variables.js';
import { checkPreviewEnvFiles } from './preview-env-files.js';
import { checkIgnoredFiles, previewSource } from './preview-ignored-files.js';
import { checkEnvFiles, noteOverrides } from './variable-checks.js';

/** The project as its files describe it, adjusted to what `docker compose up` has created on the nodes. */
export interface OpenedProject {
  readonly project: Project;
  /**
   * The fields of the {@link DeployTarget} that are known only once the project has been read and found on the nodes.
   */
  readonly targetFacts: Pick<
    DeployTarget,
    'projectNodeId' | 'isRemote' | 'isPreview' | 'inventory' | 'takeoverContainers' | 'adopted'
  >;
  /** Set if this deployment takes a project over. */
  readonly takeover?: { readonly found: FoundProject; readonly matches: readonly MatchedContainer[] };
  /** The running Compose projects that may be the project which is being deployed. Empty in a takeover. */
  readonly candidates: readonly FoundProject[];
  /** Set if the stack was adopted, or is being adopted. */
  readonly leftOut?: LeftOutFiles;
  /** The variables from the node's env files, which a takeover stores in the swarm. */
  readonly variables: StackVariable[];
  /** The variables of this machine's env files that give way to stored ones. */
  readonly overridden: readonly StackVariable[];
  /** The env files to record in the swarm, so that the next deployment notices if it lacks one. */
  readonly envFiles: UsedEnvFile[];
  /** The absolute paths of the env files that a preview must not get. */
  readonly withheldFiles?: readonly string[];
}

/**
 * Reads the project, and decides whether the deployment takes over a running Compose project. Only a stack's first
 * deployment looks for such projects on the nodes. Later deployments apply the record of the takeover, if there was
 * one.
 */
export async function openProject(
  deps: ProjectDeps,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<OpenedProject> {
  const { connection, compose, isAdmin } = deps;
  const isFirst = containersOfStack(compose.invocation.stack, deployTarget).length === 0;
  if (deps.isPreview === true) return openPreview(deps, deployTarget, isFirst, remarks);
  // This first reading may fail for lack of variables that a takeover fetches from the node. So its error is thrown
  // only further down, if no such variables were found.
  const reading = read(deps);
  const [firstReading, inventory] = await Promise.all([
    reading.catch(() => undefined),
    isFirst && isAdmin ? listInventory(connection, { compose: true }) : undefined,
  ]);
  if (inventory === undefined) checkWithoutNodes(deps, deployTarget, isFirst);
  const { chosen, candidates = [] } =
    inventory === undefined ? {} : await chooseTakeover(deps, firstReading?.project, inventory);
  const variables = chosen === undefined ? [] : await adoptVariables(deps, chosen, remarks);
  const { project, readRemarks, overridden } = await (variables.length === 0 ? reading : read(deps));
  remarks.add(readRemarks);
  const envFiles = await checkEnvFiles(deps, project, isFirst, remarks);
  const opened =
    chosen === undefined
      ? { ...(await openWithoutTakeover(deps, project, { ...deployTarget, inventory }, remarks)), candidates }
      : await openForTakeover(deps, project, chosen, deployTarget, remarks);
  const targetFacts = { ...opened.targetFacts, inventory };
  checkExternalBridges(project, { ...deployTarget, ...targetFacts }, remarks);
  return { ...opened, targetFacts, variables, overridden, envFiles };
}

/**
 * Opens the project as a preview. A preview takes over nothing, and always counts as remote, so that it gets copies of
 * the project's files instead of mounting them.
 */
async function openPreview(
  deps: ProjectDeps,
  deployTarget: DeployTarget,
  isFirst: boolean,
  remarks: Remarks,
): Promise<OpenedProject> {
  if (!managersRunSwarmd(deployTarget)) throw refusal('--preview: a manager runs stock Docker: upgrade or demote it');
  const { project, readRemarks, overridden } = await read(deps);
  remarks.add(readRemarks);
  const envFiles = await checkEnvFiles(deps, project, isFirst, remarks);
  const withheldFiles = await checkPreviewEnvFiles(deps, project, remarks);
  await checkIgnoredFiles(project, previewSource(deps, withheldFiles), remarks);
  const targetFacts = { isPreview: true, isRemote: true, adopted: undefined };
  const ofVariables = { variables: [], overridden, envFiles, withheldFiles };
  return { project: asPreview(project, remarks), targetFacts, candidates: [], ...ofVariables };
}

async function read(
  deps: ProjectDeps,
): Promise<Pick<OpenedProject, 'project' | 'overridden'> & { readonly readRemarks: Remarks }> {
  const readRemarks = new Remarks();
  const overrides = new Remarks();
  const [project, overridden] = await Promise.all([
    deps.compose.read(readRemarks, deps.only),
    noteOverrides(deps, overrides),
  ]);
  readRemarks.add(overrides);
  return { project, readRemarks, overridden };
}

/**
 * Checks `--adopt` in a deployment that has no inventory of the nodes, and so cannot take anything over. The flag is
 * refused, unless the stack has already taken that project over. Then the flag has no effect.
 */
function checkWithoutNodes(
  { adopt, isAdmin, compose, manager }: Pick<ProjectDeps, 'adopt' | 'isAdmin' | 'compose' | 'manager'>,
  deployTarget: DeployTarget,
  isFirst: boolean,
) {
  if (adopt === undefined) return;
  const { stack } = compose.invocation;
  if (isFirst) throw refusal(`--adopt needs ${isAdmin ? 'a newer leader: upgrade the managers' : 'the role admin'}`);
  if (deployTarget.adopted !== undefined && (adopt === true || adopt.split('@')[0] === deployTarget.adopted.project))
    return;
  const remove = commandLine(argv`swarmctl stack rm ${stack}`, swarmctlFor(manager));
  throw refusal(`--adopt: the stack ${stack} exists already: choose another name, or run ${remove} first`);
}

/**
 * Chooses the Compose project to take over. With `--adopt`, that is the named project. Otherwise the user is asked
 * about each running project with the same name or the same services, and the declined projects are returned as
 * `candidates`.
 */
async function chooseTakeover(
  { adopt, offerTakeover, compose }: Pick<ProjectDeps, 'adopt' | 'offerTakeover' | 'compose'>,
  project: Project | undefined,
  nodes: readonly NodeInventory[],
): Promise<{ readonly chosen?: FoundProject; readonly candidates?: readonly FoundProject[] }> {
  const found = projectsOn(nodes);
  if (found.length === 0 && adopt === undefined) return {};
  const names = typeof adopt === 'string' ? [adopt] : [compose.invocation.stack, await compose.usualName()];
  const named = projectsNamed(found, names);
  if (adopt !== undefined) {
    if (named[0] === undefined || named.length > 1) throw refusal(`--adopt: ${choiceObstacle(nodes, names)}`);
    return { chosen: named[0] };
  }
  const alike =
    named.length > 0 ? named : found.filter((one) => project !== undefined && hasSameServices(one, project));
  const candidates = alike.filter(({ isRunning }) => isRunning);
  for (const one of candidates) if (await offerTakeover?.(one)) return { chosen: one };
  return { candidates };
}

async function openForTakeover(
  deps: ProjectDeps,
  project: Project,
  found: FoundProject,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<Omit<OpenedProject, 'variables' | 'overridden' | 'envFiles'>> {
  const { connection, compose } = deps;
  const request = { nodeId: found.node.nodeId, project: found.name };
  const { containers } = await connection.adoptions.inspectProject(request, longCall(connection));
  const matches = await Promise.all(
    matchContainers(project, containers, remarks).map((matched) => withRegistrysImage(deps, matched)),
  );
  const checkout = await checkoutOf(deps);
  checkComposeFiles(composeFilesOf(matches), checkout, found.node.hostname, remarks);
  checkOutsideContainers(project, found, remarks);
  for (const matched of comparedContainers(matches)) checkOwnData(matched, found.node.hostname, remarks);
  const projectNode = projectNodeAt(deployTarget, { ...request, directory: found.directory });
  const targetFacts = { ...projectNode, takeoverContainers: matches.map(({ container }) => container) };
  const paths = await pathsOf(deps, project, { ...deployTarget, ...targetFacts }, true);
  const writableSources = projectNode.isRemote ? await compose.writableSources() : [];
  const adopted = adoptionOf(project, found, matches, { ...paths, writableSources }, remarks);
  const withKeptData = withAdopted(project, adopted, paths, remarks);
  noteVolumesOfRenamed(withKeptData, containers, found.node.nodeId, remarks);
  return {
    project: withKeptData,
    targetFacts: { ...targetFacts, adopted },
    takeover: { found, matches },
    // `checkComposeFiles` has judged them.
    leftOut: { ...leftOutFiles(adopted.composeFiles, [], checkout), losses: [] },
    candidates: [],
  };
}

/**
 * Completes the details of a container whose engine lists no digest for its image. It asks the registry for the digest,
 * or else whether the image's name means another image there.
 */
async function withRegistrysImage(deps: ProjectDeps, matched: MatchedContainer): Promise<MatchedContainer> {
  const { namedService, details } = matched;
  if (namedService.service.build !== undefined || runningDigest(details) !== undefined) return matched;
  // The containerd image store lists no digest for an image that has lost its tag. In that store the image's id is its
  // digest, so the registry is asked for the id.
  const byDigest = `${withoutTag(details.image)}@${details.imageId}`;
  const answerFor = async (name: string) => (await registryAnswer(deps.connection, deps.engine, name)).kind;
  if (details.hasTagMoved && details.imageId !== '' && (await answerFor(byDigest)) === 'found')
    return { ...matched, details: { ...details, imageDigests: [byDigest] } };
  // An image that was loaded from a file has no digest. If the registry has an image of that name, a node would pull
  // that other image, so the tag counts as moved. A database takes no such risk if the registry does not answer.
  if (details.hasTagMoved) return matched;
  const answer = await answerFor(details.image);
  const hasTagMoved = answer === 'found' || (answer === 'failed' && isDatabase(matched));
  return { ...matched, details: { ...details, hasTagMoved } };
}

async function checkoutOf({
  compose,
  docker,
  machine,
}: Pick<ProjectDeps, 'compose' | 'docker' | 'machine'>): Promise<ComposeFiles> {
  return {
    read: await compose.files(),
    directory: compose.invocation.directory,
    workingDirectory: machine.files.absolute('.'),
    exists: (path) => docker.exists(path),
  };
}

/**
 * Applies the record of an earlier takeover, or else finds the node on which Compose has left containers or volumes.
 */
async function openWithoutTakeover(
  deps: ProjectDeps,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<Pick<OpenedProject, 'project' | 'targetFacts' | 'leftOut'>> {
  const { adopted, inventory = [] } = deployTarget;
  if (adopted !== undefined) {
    const { leftOutFiles: earlier } = await deps.compose.known();
    const leftOut = leftOutFiles(adopted.composeFiles, earlier, await checkoutOf(deps));
    const targetFacts = projectNodeAt(deployTarget, adopted);
    const paths = await pathsOf(deps, project, { ...deployTarget, ...targetFacts }, adopted.binds.length > 0);
    return { project: withAdopted(project, adopted, paths, remarks), targetFacts, leftOut };
  }
  const names = [project.name, posix.basename(deployTarget.directory).toLowerCase()];
  const nodesWithProject = inventory.filter((node) =>
    [...node.containers, ...node.volumes].some((one) => names.includes(one.project)),
  );
  const { nodeId = deployTarget.nodeId } =
    nodesWithProject.find((node) => node.nodeId === deployTarget.nodeId) ?? nodesWithProject[0] ?? {};
  return { project, targetFacts: projectNodeAt(deployTarget, { nodeId, directory: deployTarget.directory }) };
}

/**
 * Returns the project's node, and whether the deployment is remote, given the node and folder in which Compose ran the
 * project. The deployment is remote unless it runs on that very node and in that very folder.
 */
function projectNodeAt(
  deployTarget: DeployTarget,
  { nodeId, directory }: Pick<AdoptedProject, 'nodeId' | 'directory'>,
) {
  return {
    projectNodeId: deployTarget.hostnames.has(nodeId) ? nodeId : deployTarget.nodeId,
    isRemote: deployTarget.isRemote === true || nodeId !== deployTarget.nodeId || directory !== deployTarget.directory,
  };
}

async function pathsOf(
  { machine, compose, docker }: Pick<ProjectDeps, 'machine' | 'compose' | 'docker'>,
  project: Project,
  deployTarget: DeployTarget,
  needsRelativePaths: boolean,
): Promise<CheckoutPaths> {
  const where = { directory: deployTarget.directory, home: machine.environment['HOME'] ?? '/' };
  const relativePaths = needsRelativePaths ? await compose.relativePaths(project) : new Map<string, string>();
  // Mistakes in `x-swarmkit-folders` are ignored here, because `readFolders` reports them.
  const settings = folderSettingsOf(project, where, new Remarks());
  return { ...where, deployTarget, relativePaths, settings, disk: docker };
}
