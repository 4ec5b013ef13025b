import { basename, join, relative, resolve } from 'node:path';
import { DataLoss_Kind } from '../../../api/index.js';
import { isWithin, listOf } from '../../../base/index.js';
import { longCall } from '../../connection.js';
import { comparedContainers, type MatchedContainer } from '../model/adoption.js';
import { repositoryFor } from '../model/builds.js';
import { contextsOf, type LocalContext } from '../model/local-contexts.js';
import { patternFor } from '../model/path-pattern.js';
import { projectNodeIdOf, type DeployTarget } from '../model/placement.js';
import { namedServicesOf, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import { readBuildFile, usesLegacyBuilder } from './build-inputs.js';
import type { ProjectDeps } from './compose-cli.js';

const ENV_FILE = /^\.env($|\.)|\.env$/;
const ASSIGNMENT = /^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=/gm;

type Deps = Pick<ProjectDeps, 'connection' | 'docker' | 'machine'>;

/** A context of a build in this checkout, and the container whose image Compose has built from the server's. */
interface ServerBuild {
  readonly context: LocalContext;
  readonly matched: MatchedContainer;
  readonly nodeId: string;
  /** Where the server has a path of this checkout. */
  readonly onServer: (path: string) => string;
}

/**
 * Refuses a takeover whose builds would lack files that only the server has, such as settings that git ignores. Without
 * them an application may well start, and use its defaults.
 */
export async function checkServerBuilds(
  deps: Deps,
  { project, matches }: { readonly project: Project; readonly matches: readonly MatchedContainer[] },
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<void> {
  const nodeId = projectNodeIdOf(deployTarget);
  const hostname = deployTarget.hostnames.get(nodeId) ?? nodeId;
  const reader = { read: (path: string) => readBuildFile(deps, path), isLegacy: usesLegacyBuilder(deps) };
  const compared = comparedContainers(matches);
  for (const namedService of namedServicesOf(project)) {
    const { name, service } = namedService;
    const matched = compared.find((one) => one.namedService.name === name);
    if (!matched?.container.directory || repositoryFor(namedService) === undefined) continue;
    const onServer = (path: string) => resolve(matched.container.directory, relative(deployTarget.directory, path));
    const { context: root = '', dockerfile = 'Dockerfile', dockerfile_inline: inline } = service.build ?? {};
    for (const context of await contextsOf(project, name, reader)) {
      const build = { context, matched, nodeId, onServer };
      const recipe = onServer(inline === undefined ? resolve(root, dockerfile) : root);
      const lacking = await lackingFiles(deps, build, await filesOnServer(deps, build, recipe, matches));
      if (lacking.length === 0) continue;
      const files = `${listOf(lacking)} in ${hostname}:${onServer(context.directory)}`;
      remarks.lose(DataLoss_Kind.SETTING, {
        name: `${project.name}_${name}.build`,
        text: `Compose has built ${name} with ${files}, which a build from this checkout would not get`,
        remedy: `copy what the image needs into ${context.directory}, and list the rest in ${context.list.path}`,
      });
    }
  }
}

/** What the containers mount is left out, because the stack keeps it. So are the Compose files. */
async function filesOnServer(
  { connection }: Deps,
  { context, matched, nodeId, onServer }: ServerBuild,
  dockerfile: string,
  matches: readonly MatchedContainer[],
): Promise<readonly string[]> {
  const directory = onServer(context.directory);
  const { id: containerId, mounts, composeFiles } = matched.container;
  if (mounts.some(({ source }) => source === directory)) return [];
  const mounted = matches.flatMap(({ container }) => container.mounts.map(({ source }) => source));
  const kept = [...mounted, ...composeFiles].filter((path) => path !== directory && isWithin(path, directory));
  const ignoreList = [context.list.text, ...kept.map((path) => patternFor(relative(directory, path)))].join('\n');
  const request = { nodeId, containerId, directory, dockerfile, ignoreList, sources: [...context.sources] };
  return (await connection.adoptions.listBuildFiles(request, longCall(connection))).buildFiles;
}

/** A file that git has deleted is meant to go. Other versions of a file are meant too, except those of an env file. */
async function lackingFiles(deps: Deps, build: ServerBuild, paths: readonly string[]): Promise<readonly string[]> {
  const { docker } = deps;
  const { directory } = build.context;
  const [tracked, deleted] = [docker.trackedIn(directory), docker.deletedIn(directory)];
  const lacking: string[] = [];
  for (const path of paths.filter((one) => tracked?.has(one) !== true && !deleted.has(one))) {
    const local = join(directory, path);
    if (ENV_FILE.test(basename(path)) ? await losesVariables(deps, build, local) : !docker.exists(local))
      lacking.push(path);
  }
  return lacking;
}

/** An image needs no env file whose variables the container gets anyway. */
async function losesVariables(deps: Deps, { matched, nodeId, onServer }: ServerBuild, path: string): Promise<boolean> {
  const { connection } = deps;
  const request = { nodeId, project: matched.container.project, path: onServer(path) };
  const [file] = (await connection.adoptions.readEnvFiles(request, longCall(connection))).envFiles;
  const text = new TextDecoder().decode(file?.content);
  const names = [...text.matchAll(ASSIGNMENT)].map(([, name = '']) => name);
  if (names.every((name) => Object.hasOwn(matched.details.variables, name))) return false;
  return text !== new TextDecoder().decode(await readBuildFile(deps, path));
}
