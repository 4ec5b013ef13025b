import type { StackVariable } from '../../../api/index.js';
import { invalid } from '../../../base/index.js';
import { longCall } from '../../connection.js';
import { swarmctlFor } from '../../manager-address.js';
import { checkFileSize, checkVariables, differing, DOT_ENV, merged } from '../../variables/model/variables.js';
import type { FoundProject } from '../model/found-projects.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';
import { misreadingOf } from './env-files.js';
import {
  distinctFiles,
  FILE_BYTES_MAX,
  fileName,
  parseEnvFiles,
  untrackedFiles,
  type EnvFile,
} from './project-variables.js';

/** What `swarmctl stack env import` reads, and under which file name it stores the variables. */
export interface Source {
  /**
   * The file to read, or `-` for standard input. If undefined, the command reads .env, and each file under `env_file`
   * that git does not track.
   */
  readonly path: string | undefined;
  /**
   * The env file that the stored variables stand for. The default is `path` if a service lists that under `env_file`,
   * and otherwise .env.
   */
  readonly target: string | undefined;
}

/** Reads the variables to import from files of this machine. */
export async function localVariables(
  deps: ProjectDeps,
  { path, target }: Source,
  remarks: Remarks,
): Promise<StackVariable[]> {
  const { compose, machine } = deps;
  const { stack, envFiles, directory } = compose.invocation;
  const { variables: stored } = await compose.known();
  const parse = async (file: string, files: readonly Omit<EnvFile, 'path'>[], known: readonly StackVariable[] = []) => {
    const { variables, hasUnsetReference } = await parseEnvFiles(deps, files, { stack, file, known });
    const unset = 'a $ in it names a variable that is not set, and so empty: to keep a $, use single quotes';
    for (const one of files) {
      const text = hasUnsetReference ? unset : one.bytes?.includes(0) === false && misreadingOf(one.bytes);
      if (text) remarks.note('misread-file', one.file, text);
    }
    return variables;
  };
  if (path !== undefined) {
    const bytes = await (path === '-' ? machine.readInput(FILE_BYTES_MAX) : machine.readFile(path, FILE_BYTES_MAX));
    const source = path === '-' ? 'standard input' : path;
    checkFileSize(source, bytes);
    const named = distinctFiles(await compose.serviceFiles()).find((one) =>
      target === undefined ? one.path === machine.files.absolute(path) : one.file === target,
    );
    const file = target ?? named?.file ?? DOT_ENV;
    const known = file === DOT_ENV ? [] : merged(await parse(DOT_ENV, envFiles), stored);
    const variables = await parse(file, [{ ...named, file: source, bytes }], known);
    // Another file in its place says nothing about what the project's own file has.
    const isOwn = fileName(directory, machine.files.absolute(path)) === file;
    return isOwn ? variables : variables.map((one) => ({ ...one, fileDigests: [] }));
  }
  for (const { file, bytes } of envFiles) checkFileSize(file, bytes);
  const files = untrackedFiles(deps, await compose.serviceFiles()).filter(({ bytes }) => bytes !== undefined);
  for (const { file, bytes } of files) checkFileSize(file, bytes);
  if (envFiles.length + files.length === 0) throw invalid(`${directory} has no ${DOT_ENV}: name the file to import`);
  const own = await parse(DOT_ENV, envFiles);
  return merged(own, ...(await Promise.all(files.map((one) => parse(one.file, [one], merged(stored, own))))));
}

/**
 * For a takeover, reads the variables from the Compose project's env files on its node, and returns them to be stored.
 * From then on, `deps.compose` reads the project as if they were stored already.
 */
export async function adoptVariables(
  deps: ProjectDeps,
  { node, name: project, directory }: FoundProject,
  remarks: Remarks,
): Promise<StackVariable[]> {
  const { connection, compose, manager } = deps;
  const { stack } = compose.invocation;
  const { variables: stored } = await compose.known();
  const adopt = async (wanted?: EnvFile): Promise<StackVariable[]> => {
    const request = { nodeId: node.nodeId, project, path: wanted?.file ?? '' };
    const { envFiles } = await connection.adoptions.readEnvFiles(request, longCall(connection));
    const files = envFiles.map(({ path, content }) => ({
      ...wanted,
      file: `${path} on ${node.hostname}`,
      bytes: content,
    }));
    for (const { file, bytes } of files) checkFileSize(file, bytes);
    const known = wanted === undefined ? [] : (await compose.known()).variables;
    const parsing = { stack, file: wanted?.file ?? DOT_ENV, known, shell: { PWD: directory } };
    const { variables } = await parseEnvFiles(deps, files, parsing);
    if (variables.length === 0) return [];
    const key = files.map(({ file }) => file).join(', ');
    const text = 'the adoption stores these variables in the swarm, where they override later edits of env files';
    remarks.note('adopted-variables', key, text, { remedy: `change them with ${swarmctlFor(manager)} stack env set` });
    const names = differing(variables, stored)
      .map(({ name }) => name)
      .join(', ');
    if (names !== '') remarks.note('stored-variable', key, `the stored values of ${names} differ, and override it`);
    return variables;
  };
  // The variables of .env are read first, because the paths under `env_file` may depend on them.
  const own = await adopt();
  await compose.assume(own);
  const others = (await Promise.all(untrackedFiles(deps, await compose.serviceFiles()).map(adopt))).flat();
  await compose.assume(others);
  checkVariables(merged(own, others, stored));
  return merged(own, others);
}
