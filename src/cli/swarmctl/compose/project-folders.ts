import { Code, isSwarmError, refusal } from '../../../base/index.js';
import type { Checkout } from '../../../features/compose/model/checkout.js';
import { containersOfStack, knownFolders, type FolderFacts } from '../../../features/compose/model/folder-roots.js';
import { folderSettingsOf } from '../../../features/compose/model/folder-settings.js';
import { withFolders, type BoundFolder, type WithFolders } from '../../../features/compose/model/folders.js';
import type { EngineInventory } from '../../../features/compose/model/local-data.js';
import { hostPathsOf, isWithin } from '../../../features/compose/model/mounts.js';
import type { DeployTarget } from '../../../features/compose/model/placement.js';
import { membersOf, type Project } from '../../../features/compose/model/project.js';
import type { Remarks } from '../../../features/compose/model/remarks.js';
import { DIRECTORY_LABEL } from '../../../features/data/model/index.js';
import { openCheckout } from '../../../features/compose/client/checkout.js';
import type { Session } from '../session.js';
import type { ComposeCli } from './compose-cli.js';
import type { Toolchain } from './toolchain.js';

export interface FolderDeps extends Toolchain {
  readonly session: Session;
  readonly compose: ComposeCli;
  /** Only a caller that goes on to {@link bindFolders} may set it. Otherwise a manager's folders stay bind mounts. */
  readonly mayBindFolders?: boolean;
}

export interface ProjectFolders extends WithFolders, Pick<FolderFacts, 'relativePaths'> {
  readonly checkout: Checkout;
}

/** {@link withFolders}, with what this machine and the manager have. */
export async function readFolders(
  tools: FolderDeps,
  project: Project,
  site: DeployTarget,
  remarks: Remarks,
): Promise<ProjectFolders> {
  const { session, docker, compose, isAdmin, mayBindFolders = false } = tools;
  const paths = membersOf(project).flatMap(hostPathsOf);
  const engine = isAdmin && paths.length > 0 ? await engineFacts(tools) : undefined;
  const hasOuterFolders = knownFolders(project, { site, engine }).some(({ path }) => /^(\.\.|~)/.test(path));
  const isUnclear =
    (site.isRemote === true || hasOuterFolders) && paths.some((path) => !isWithin(path, site.directory));
  const relativePaths = isUnclear ? await compose.relativePaths(project) : new Map<string, string>();
  const where = { directory: site.directory, home: session.environment['HOME'] ?? '/' };
  const facts = { ...where, site, relativePaths, settings: folderSettingsOf(project, where, remarks) };
  const checkout = await openCheckout(session, project, { ...facts, docker });
  const folders = withFolders(project, { ...facts, docker: checkout, engine, mayBindFolders }, remarks);
  return { ...folders, relativePaths, checkout };
}

/** Whether the stack has the same files in both states of the swarm. What a checkout sends depends on them. */
export function hasSameFiles(stack: string, one: DeployTarget, other: DeployTarget): boolean {
  const idsIn = (site: DeployTarget): string =>
    containersOfStack(stack, site)
      .flatMap(({ secrets, configs }) => [
        ...secrets.map(({ secretId }) => secretId),
        ...configs.map(({ configId }) => configId),
      ])
      .sort()
      .join();
  return idsIn(one) === idsIn(other);
}

/** The specs name only the volume, so they stay the same wherever the next deployment comes from, and after a move. */
export async function bindFolders({ session, docker }: FolderDeps, bound: readonly BoundFolder[]): Promise<void> {
  for (const { volume, directory } of bound) {
    const options = ['type=none', 'o=bind', `device=${directory}`].map((option) => `--opt=${option}`);
    const args = ['volume', 'create', `--label=${DIRECTORY_LABEL}=true`, ...options, volume];
    const { code, err } = await docker.run(args, {}, session.signal);
    if (code !== 0)
      throw refusal(`cannot create the volume ${volume} for ${directory}, so no service was changed: ${err}`);
  }
}

async function engineFacts({ engine, session }: FolderDeps): Promise<FolderFacts['engine']> {
  const get = <T>(path: string): Promise<T> => engine.json<T>({ method: 'GET', path }, session.signal);
  try {
    const [{ Volumes }, containers] = await Promise.all([
      get<{ readonly Volumes: EngineInventory['volumes'] | null }>('/volumes'),
      get<EngineInventory['containers']>('/containers/json?all=1'),
    ]);
    return { volumes: Volumes ?? [], containers };
  } catch (error) {
    // A manager may have no engine.
    if (isSwarmError(error, Code.NOT_FOUND) || isSwarmError(error, Code.UNIMPLEMENTED)) return undefined;
    throw error;
  }
}
