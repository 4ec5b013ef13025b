import { Code, isSwarmError, isWithin, refusal } from '../../../base/index.js';
import { listCopies } from '../../data/client/copies.js';
import { DIRECTORY_LABEL } from '../../data/model/index.js';
import { checkFoldersUnused } from '../model/as-preview.js';
import type { Checkout } from '../model/checkout.js';
import { bindsOf, containersOfStack, knownFolders, type FolderFacts } from '../model/folder-roots.js';
import { folderSettingsOf } from '../model/folder-settings.js';
import { withFolders, type BoundFolder, type WithFolders } from '../model/folders.js';
import { formerFolderVolumes } from '../model/former-names.js';
import { checkLinkedFolders } from '../model/linked-folders.js';
import type { EngineInventory } from '../model/local-data.js';
import { hostPathsOf } from '../model/mounts.js';
import { projectNodeIdOf, type DeployTarget } from '../model/placement.js';
import { namedServicesOf, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import { openCheckout } from './checkout.js';
import type { ProjectDeps } from './compose-cli.js';

/** The project after its folders have become volumes, with the checkout from which their files come. */
export interface ProjectFolders extends WithFolders, Pick<FolderFacts, 'relativePaths' | 'settings'> {
  readonly checkout: Checkout;
}

/**
 * Turns the project's folders into volumes. It collects the facts from this machine and the manager, and passes them to
 * {@link withFolders}.
 */
export async function readFolders(
  deps: ProjectDeps,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<ProjectFolders> {
  const { connection, machine, docker, compose, isAdmin, mayBindFolders = false } = deps;
  const paths = namedServicesOf(project).flatMap(hostPathsOf);
  const engine = isAdmin && paths.length > 0 ? await engineFacts(deps) : undefined;
  const hasOuterFolders = knownFolders(project, { deployTarget, engine }).some(({ path }) => /^(\.\.|~)/.test(path));
  const isUnclear =
    (deployTarget.isRemote === true || hasOuterFolders) &&
    paths.some((path) => !isWithin(path, deployTarget.directory));
  const relativePaths = isUnclear ? await compose.relativePaths(project) : new Map<string, string>();
  const where = { directory: deployTarget.directory, home: machine.environment['HOME'] ?? '/' };
  const facts = { ...where, deployTarget, relativePaths, settings: folderSettingsOf(project, where, remarks) };
  checkLinkedFolders(project, facts, remarks);
  if (deployTarget.isPreview === true && engine !== undefined && deps.manager.context === undefined)
    checkFoldersUnused(bindsOf(project, facts), engine, remarks);
  const checkout = await openCheckout(connection, project, { ...facts, disk: docker });
  const folderPaths = deployTarget.isRemote === true ? bindsOf(project, facts).map(({ path }) => path) : [];
  const volumes = formerFolderVolumes(folderPaths, deployTarget);
  const formerCopies = volumes.length === 0 ? [] : (await listCopies(connection, { volumes }))?.copies;
  const folders = withFolders(project, { ...facts, checkout, engine, mayBindFolders, formerCopies }, remarks);
  return { ...folders, relativePaths, settings: facts.settings, checkout };
}

/**
 * Whether the stack's services mount the same secrets and configs in two states of the swarm. These hold the files that
 * were sent before, so if they differ, what this checkout must send has to be worked out again.
 */
export function hasSameFiles(stack: string, one: DeployTarget, other: DeployTarget): boolean {
  const idsIn = (deployTarget: DeployTarget): string =>
    containersOfStack(stack, deployTarget)
      .flatMap(({ secrets, configs }) => [
        ...secrets.map(({ secretId }) => secretId),
        ...configs.map(({ configId }) => configId),
      ])
      .sort()
      .join();
  const isNewIn = (deployTarget: DeployTarget): boolean => containersOfStack(stack, deployTarget).length === 0;
  return idsIn(one) === idsIn(other) && isNewIn(one) === isNewIn(other);
}

/**
 * Creates the volumes that are bound to directories of the project's node. The specs name only the volume and not the
 * directory, so they stay the same if the next deployment comes from another checkout, or after the data have moved.
 */
export async function bindFolders(
  { connection, docker }: Pick<ProjectDeps, 'connection' | 'docker'>,
  bound: readonly BoundFolder[],
  deployTarget: DeployTarget,
): Promise<void> {
  const nodeId = projectNodeIdOf(deployTarget);
  if (bound.length > 0 && (deployTarget.takeoverContainers !== undefined || nodeId !== deployTarget.nodeId)) {
    await connection.adoptions.prepareTakeover({ nodeId, folders: [...bound] }, connection.call);
    return;
  }
  for (const { volume, directory } of bound) {
    const options = ['type=none', 'o=bind', `device=${directory}`].map((option) => `--opt=${option}`);
    const args = ['volume', 'create', `--label=${DIRECTORY_LABEL}=true`, ...options, volume];
    const { code, err } = await docker.run(args, {}, connection.signal);
    if (code !== 0)
      throw refusal(`cannot create the volume ${volume} for ${directory}, so no service was changed: ${err}`);
  }
}

async function engineFacts({
  engine,
  connection,
}: Pick<ProjectDeps, 'engine' | 'connection'>): Promise<FolderFacts['engine']> {
  const get = <T>(path: string): Promise<T> => engine.json<T>({ method: 'GET', path }, connection.signal);
  try {
    const [{ Volumes }, containers] = await Promise.all([
      get<{ readonly Volumes: EngineInventory['volumes'] | null }>('/volumes'),
      get<EngineInventory['containers']>('/containers/json?all=1'),
    ]);
    return { volumes: Volumes ?? [], containers };
  } catch (error) {
    // A manager may run without a Docker Engine. There are no facts about volumes and containers then.
    if (isSwarmError(error, Code.NOT_FOUND) || isSwarmError(error, Code.UNIMPLEMENTED)) return undefined;
    throw error;
  }
}
