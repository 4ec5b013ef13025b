import { posix } from 'node:path';

import {
  nodeName,
  type AdoptedProject,
  type NodeInventory,
  type StackVariable,
  type UsedEnvFile,
} from '../../../api/index.js';
import { argv, commandLine, refusal } from '../../../base/index.js';
import { hasAbility, SINCE_0_11, SINCE_0_13, SINCE_0_14 } from '../../../specs/abilities.js';
import { longCall } from '../../connection.js';
import { withoutTag } from '../../data/model/index.js';
import { listInventory } from '../../inventory/client/index.js';
import { swarmctlFor } from '../../manager-address.js';
import { withAdopted } from '../model/adopted.js';
import { adoptionOf, composeFilesOf, runningDigest, twinsOf, type Twin } from '../model/adoption.js';
import { asPreview } from '../model/as-preview.js';
import { managersHave } from '../model/defaults.js';
import { containersOfStack, type ProjectPaths } from '../model/folder-roots.js';
import { folderSettingsOf } from '../model/folder-settings.js';
import {
  choiceObstacle,
  hasSameServices,
  projectsNamed,
  projectsOn,
  type FoundProject,
} from '../model/found-projects.js';
import { checkExternalBridges, checkGuests } from '../model/local-networks.js';
import type { DeployTarget } from '../model/placement.js';
import type { Project } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { checkComposeFiles, noteUnreadFiles, type ComposeFiles } from '../model/takeover-files.js';
import type { ProjectDeps } from './compose-cli.js';
import { isInRegistry } from './image-sources.js';
import { adoptVariables } from './import-variables.js';
import { checkEnvFiles, noteOverrides } from './variable-checks.js';

/** The project of the files, joined with what Compose has made of it on the nodes. */
export interface OpenedProject {
  readonly project: Project;
  readonly target: Pick<DeployTarget, 'homeId' | 'isRemote' | 'isPreview' | 'inventory' | 'leaving' | 'adopted'>;
  /** Set if this deployment takes a project over. */
  readonly takeover?: { readonly found: FoundProject; readonly twins: readonly Twin[] };
  /** Otherwise, the running projects that may be this one. */
  readonly candidates: readonly FoundProject[];
  /** Those that a takeover stores. */
  readonly variables: StackVariable[];
  readonly envFiles: UsedEnvFile[];
}

/** Only a first deployment asks the nodes. Later ones follow the record of the takeover, if there was one. */
export async function openProject(tools: ProjectDeps, site: DeployTarget, remarks: Remarks): Promise<OpenedProject> {
  const { connection, compose, isAdmin } = tools;
  const isFirst = containersOfStack(compose.invocation.stack, site).length === 0;
  if (tools.isPreview === true) return openPreview(tools, site, isFirst, remarks);
  // It may fail for lack of variables that a takeover brings.
  const reading = read(tools);
  const [early, inventory] = await Promise.all([
    reading.catch(() => undefined),
    isFirst && isAdmin ? listInventory(connection, { compose: true }) : undefined,
  ]);
  if (inventory === undefined) checkWithoutNodes(tools, site, isFirst);
  const { chosen, candidates = [] } = inventory === undefined ? {} : await choose(tools, early?.project, inventory);
  const variables = chosen === undefined ? [] : await adoptVariables(tools, chosen, remarks);
  const { project, said } = await (variables.length === 0 ? reading : read(tools));
  remarks.add(said);
  const envFiles = await checkEnvFiles(tools, project, isFirst, remarks);
  const opened =
    chosen === undefined
      ? { ...(await continued(tools, project, { ...site, inventory }, remarks)), candidates }
      : await takenOver(tools, project, chosen, site, remarks);
  const target = { ...opened.target, inventory };
  checkExternalBridges(project, { ...site, ...target }, remarks);
  return { ...opened, target, variables, envFiles };
}

/** A preview gets copies of the project's files, as from another machine, and nothing of what Compose has run. */
async function openPreview(
  tools: ProjectDeps,
  site: DeployTarget,
  isFirst: boolean,
  remarks: Remarks,
): Promise<OpenedProject> {
  if (!managersHave(SINCE_0_13, site))
    throw refusal('--preview: a manager runs stock Docker or an older swarmd: upgrade or demote it');
  for (const node of site.nodes.filter((one) => hasAbility(one, SINCE_0_11) && !hasAbility(one, SINCE_0_13))) {
    const text = 'requests to a preview fail if they pass a proxy on';
    remarks.note('older-node', '--preview', text, { about: nodeName(node), remedy: 'upgrade swarmd there' });
  }
  for (const node of site.nodes.filter((one) => hasAbility(one, SINCE_0_13) && !hasAbility(one, SINCE_0_14))) {
    const text = 'a preview does not yield to other stacks under the older swarmd of';
    remarks.note('older-node', '--preview', text, { about: nodeName(node), remedy: 'upgrade swarmd there' });
  }
  const { project, said } = await read(tools);
  remarks.add(said);
  const envFiles = await checkEnvFiles(tools, project, isFirst, remarks);
  const target = { isPreview: true, isRemote: true, adopted: undefined };
  return { project: asPreview(project, remarks), target, candidates: [], variables: [], envFiles };
}

async function read(tools: ProjectDeps): Promise<{ readonly project: Project; readonly said: Remarks }> {
  const [said, overrides] = [new Remarks(), new Remarks()];
  const [project] = await Promise.all([tools.compose.read(said, tools.only), noteOverrides(tools, overrides)]);
  said.add(overrides);
  return { project, said };
}

/** After a takeover, the same command is an ordinary deployment. */
function checkWithoutNodes({ adopt, isAdmin, compose, manager }: ProjectDeps, site: DeployTarget, isFirst: boolean) {
  if (adopt === undefined) return;
  const { stack } = compose.invocation;
  if (isFirst) throw refusal(`--adopt needs ${isAdmin ? 'a newer leader: upgrade the managers' : 'the role admin'}`);
  if (site.adopted !== undefined && (adopt === true || adopt.split('@')[0] === site.adopted.project)) return;
  const remove = commandLine(argv`swarmctl stack rm ${stack}`, swarmctlFor(manager));
  throw refusal(`--adopt: the stack ${stack} exists already: choose another name, or run ${remove} first`);
}

async function choose(
  { adopt, offerTakeover, compose }: ProjectDeps,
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

async function takenOver(
  tools: ProjectDeps,
  project: Project,
  found: FoundProject,
  site: DeployTarget,
  remarks: Remarks,
): Promise<Omit<OpenedProject, 'variables' | 'envFiles'>> {
  const { connection, docker } = tools;
  const request = { nodeId: found.node.nodeId, project: found.name };
  const { containers } = await connection.adoptions.inspectProject(request, longCall(connection));
  const twins = await Promise.all(twinsOf(project, containers, remarks).map((twin) => withRegistrysImage(tools, twin)));
  checkComposeFiles(composeFilesOf(twins), await checkoutOf(tools), found.node.hostname, remarks);
  checkGuests(project, found, remarks);
  const home = homeAt(site, { ...request, directory: found.directory });
  const target = { ...home, leaving: twins.map(({ container }) => container) };
  const paths = await pathsOf(tools, project, { ...site, ...target }, true);
  const adopted = adoptionOf(project, found, twins, { ...paths, disk: docker }, remarks);
  return {
    project: withAdopted(project, adopted, paths, remarks),
    target: { ...target, adopted },
    takeover: { found, twins },
    candidates: [],
  };
}

/** Asks the registry about a running image for which its engine lists no digest. */
async function withRegistrysImage(tools: ProjectDeps, twin: Twin): Promise<Twin> {
  const { member, details } = twin;
  if (member.service.build !== undefined || runningDigest(details) !== undefined) return twin;
  // The containerd image store lists none for an image that has lost its tag, but there the id is the digest.
  const byDigest = `${withoutTag(details.image)}@${details.imageId}`;
  if (details.hasTagMoved && details.imageId !== '' && (await isInRegistry(tools, byDigest)))
    return { ...twin, details: { ...details, imageDigests: [byDigest] } };
  // An image that was loaded from a file has none, and a node would pull another under its name.
  const hasTagMoved = details.hasTagMoved || (await isInRegistry(tools, details.image));
  return { ...twin, details: { ...details, hasTagMoved } };
}

async function checkoutOf({ compose, docker, machine }: ProjectDeps): Promise<ComposeFiles> {
  return {
    read: await compose.files(),
    directory: compose.invocation.directory,
    workingDirectory: machine.files.absolute('.'),
    exists: (path) => docker.exists(path),
  };
}

async function continued(
  tools: ProjectDeps,
  project: Project,
  site: DeployTarget,
  remarks: Remarks,
): Promise<Pick<OpenedProject, 'project' | 'target'>> {
  const { adopted, inventory = [] } = site;
  if (adopted !== undefined) {
    if (adopted.composeFiles.length > 0) noteUnreadFiles(adopted.composeFiles, await checkoutOf(tools), remarks);
    const target = homeAt(site, adopted);
    const paths = await pathsOf(tools, project, { ...site, ...target }, adopted.binds.length > 0);
    return { project: withAdopted(project, adopted, paths, remarks), target };
  }
  const names = [project.name, posix.basename(site.directory).toLowerCase()];
  const traced = inventory.filter((node) =>
    [...node.containers, ...node.volumes].some((one) => names.includes(one.project)),
  );
  const { nodeId = site.nodeId } = traced.find((node) => node.nodeId === site.nodeId) ?? traced[0] ?? {};
  return { project, target: homeAt(site, { nodeId, directory: site.directory }) };
}

/** A checkout on another manager, or in another folder, counts as a laptop's. */
function homeAt(site: DeployTarget, { nodeId, directory }: Pick<AdoptedProject, 'nodeId' | 'directory'>) {
  return {
    homeId: site.hostnames.has(nodeId) ? nodeId : site.nodeId,
    isRemote: site.isRemote === true || nodeId !== site.nodeId || directory !== site.directory,
  };
}

async function pathsOf(
  { machine, compose }: ProjectDeps,
  project: Project,
  site: DeployTarget,
  needsRelativePaths: boolean,
): Promise<ProjectPaths> {
  const where = { directory: site.directory, home: machine.environment['HOME'] ?? '/' };
  const relativePaths = needsRelativePaths ? await compose.relativePaths(project) : new Map<string, string>();
  // Wrong settings are reported where the folders are read.
  return { ...where, site, relativePaths, settings: folderSettingsOf(project, where, new Remarks()) };
}
