import { join, relative, resolve, sep } from 'node:path';
import { Deployment_Origin, stockLeaderRefusal, type StackVariable } from '../../../api/index.js';
import { decodeText, encodingOf, invalid, isWithin, looseText } from '../../../base/index.js';
import { emptyStack, planDeployment } from '../../deployments/client/index.js';
import { readDeployments } from '../../deployments/client/records.js';
import { askForVariables, type KnownVariables } from '../../variables/client/stored-variables.js';
import { digestsIn, namesIn } from '../../variables/model/env-file.js';
import { VARIABLES_KIND, variableSources } from '../../variables/model/records.js';
import { DOT_ENV, envFileText, variableOf } from '../../variables/model/variables.js';
import { parseProject, type Named } from '../model/project.js';
import { messageOf } from './compose-messages.js';
import type { Toolchain } from './deps.js';
import type { Environment } from './docker-command.js';

/** The size limit for reading a Compose file or an env file. Real files are far smaller. */
export const FILE_BYTES_MAX = 16 * 2 ** 20;

/** An env file of the project, such as .env or a file under `env_file`. */
export interface EnvFile {
  /**
   * The name under which the swarm stores the file's variables. It is the same for every checkout: see
   * {@link fileName}.
   */
  readonly file: string;
  /** The path at which Compose reads the file, which may be that of a temporary copy. */
  readonly path: string;
  /** The file's content. Undefined if this machine lacks the file, or cannot read it. */
  readonly bytes: Uint8Array | undefined;
  readonly required?: boolean | string | undefined;
  readonly format?: string | undefined;
}

/**
 * Reads the variables that the swarm stores for the stack, and the list of env files that its last deployment used.
 * Throws if the stack has stored variables, but the leader is stock, and cannot return them.
 */
export async function knownVariables(
  { connection, machine, isAdmin }: Pick<Toolchain, 'connection' | 'machine' | 'isAdmin'>,
  stack: string,
): Promise<KnownVariables> {
  const known = await askForVariables(connection, stack);
  if (known !== undefined) return known;
  const { resources } = await connection.control.listResources({ filters: { kind: VARIABLES_KIND } }, connection.call);
  const sources = resources.map(variableSources.recordIn).find((one) => one?.stack === stack);
  // Only an admin is sure to see that record. For other users, the last deployment tells whether the stack has
  // stored variables.
  const deployments = isAdmin ? [] : await readDeployments(connection, stack);
  const last = deployments.findLast(({ origin }) => origin === Deployment_Origin.DEPLOY);
  if (!(sources?.hasStored ?? last?.order?.hasStoredVariables)) {
    const { files = [], shellNames = [], leftOutFiles = [] } = sources ?? {};
    return { variables: [], files, shellNames, leftOutFiles };
  }
  // The real cause may be that the user has no right to this stack. Planning an empty stack then throws that error.
  if (!isAdmin) await planDeployment(connection, emptyStack(stack), machine.files.random);
  throw stockLeaderRefusal(`read the stored variables of ${stack}`);
}

/**
 * The name under which the swarm knows an env file, which is its path relative to the project. Compose prints only
 * absolute paths, so the written form is unknown. A path in another top-level directory than the project, such as
 * /etc/shop.env, is assumed to be written as absolute, and stays absolute.
 */
export function fileName(directory: string, path: string): string {
  return path.split(sep)[1] === directory.split(sep)[1] ? relative(directory, path) : path;
}

/** Whether an env file must be converted or refused: Compose reads no UTF-16, zero bytes or lines that end in CR alone. */
function needsDecoding(bytes: Uint8Array): boolean {
  return encodingOf(bytes) !== 'utf-8' || bytes.includes(0) || (bytes.includes(0x0d) && !bytes.includes(0x0a));
}

/**
 * The env files from which Compose fills in `${NAME}` if no `--env-file` is given. That is usually the project's .env.
 */
export function usualFiles(
  { machine, docker }: Pick<Toolchain, 'machine' | 'docker'>,
  directory: string,
  hasFileFlag: boolean,
): string[] {
  const { COMPOSE_ENV_FILES, COMPOSE_DISABLE_ENV_FILE = '' } = machine.environment;
  if (COMPOSE_ENV_FILES) return COMPOSE_ENV_FILES.split(',').filter(Boolean);
  if (/^(1|t|true)$/i.test(COMPOSE_DISABLE_ENV_FILE)) return [];
  return [...new Set([directory, hasFileFlag ? directory : machine.files.absolute('.')])]
    .map((folder) => join(folder, DOT_ENV))
    .filter((path) => docker.exists(path) && !docker.exists(`${path}/.`));
}

/**
 * Reads an env file. If Compose could not decode the file, `path` in the result is that of a converted temporary copy.
 * A pipe such as /dev/stdin is copied too, because it can be read only once.
 */
export async function openEnvFile(
  { machine, docker }: Pick<Toolchain, 'machine' | 'docker'>,
  directory: string,
  path: string,
) {
  const bytes = await machine.readFile(path, FILE_BYTES_MAX);
  const file = fileName(directory, machine.files.absolute(path));
  if (!needsDecoding(bytes) && !path.startsWith('/dev/')) return { file, path, bytes, isCopy: false };
  const text = decodeText(bytes, path);
  return { file, path: docker.temporaryFile(text), bytes: Buffer.from(text), isCopy: true };
}

/** The names of the variables that an env file sets. */
export function namesOfFile({ bytes }: EnvFile): string[] {
  return namesIn(looseText(bytes));
}

/**
 * Writes the stored variables to a temporary env file, and returns the paths of all env files for interpolation, in
 * order. The temporary file comes first, so that references in .env find the stored values. Unless `--env-file` was
 * given, it also comes last, so that the stored values override those of .env.
 */
export function withStored(
  { docker }: Pick<Toolchain, 'docker'>,
  { envFiles, areEnvFilesGiven }: { readonly envFiles: readonly EnvFile[]; readonly areEnvFilesGiven: boolean },
  stored: readonly StackVariable[],
): readonly string[] {
  const overridden = new Set(areEnvFilesGiven ? envFiles.flatMap(namesOfFile) : []);
  const temporary = docker.temporaryFile(envFileText(stored.filter(({ name }) => !overridden.has(name))));
  return [temporary, ...envFiles.map(({ path }) => path), ...(areEnvFilesGiven ? [] : [temporary])];
}

/**
 * Writes a Compose override file that adds the stored variables to the services' `env_file` lists, and returns its
 * path. Undefined if no variables are stored for any of those env files.
 */
export function envOverrides(
  { docker }: Pick<Toolchain, 'docker'>,
  directory: string,
  byService: Named<readonly EnvFile[]>,
  stored: readonly StackVariable[],
): string | undefined {
  const pathOf = ({ file }: StackVariable): string => {
    // Behind a symbolic link, a stored name may be the way from the project's real path to the shell's path.
    const fromRealPath = resolve(docker.realPath?.(directory) ?? directory, file);
    return isWithin(fromRealPath, directory) ? fromRealPath : resolve(directory, file);
  };
  const byPath = Map.groupBy(stored, pathOf);
  const entriesOf = ({ path, required = true, format }: EnvFile): readonly object[] => {
    const own = { path: path.replaceAll('$', () => '$$'), required, format };
    const variables = byPath.get(path);
    if (variables === undefined) return [own];
    const temporary = () => ({ path: docker.temporaryFile(envFileText(variables)) });
    return docker.exists(path) ? [temporary(), own, temporary()] : [temporary()];
  };
  const lines = Object.entries(byService)
    .filter(([, files]) => files.some(({ path }) => byPath.has(path)))
    .map(([name, files]) => `  "${name}": { env_file: !override ${JSON.stringify(files.flatMap(entriesOf))} }`);
  return lines.length === 0 ? undefined : docker.temporaryFile(['services:', ...lines].join('\n'));
}

interface Parsing {
  readonly stack: string;
  /** The name of the env file under which the parsed variables would be stored. */
  readonly file: string;
  /** The variables to which the files may refer, besides those of the shell. */
  readonly known?: readonly StackVariable[];
  /** Variables to add to Compose's environment. */
  readonly shell?: Environment;
}

/**
 * Has Compose parse env files, and returns their variables. Compose's error messages are replaced, because they would
 * print the values, which may be passwords.
 */
export async function parseEnvFiles(
  { docker, connection }: Pick<Toolchain, 'docker' | 'connection'>,
  files: readonly Omit<EnvFile, 'path'>[],
  { stack, file, known = [], shell = {} }: Parsing,
): Promise<{ readonly variables: StackVariable[]; readonly hasUnsetReference: boolean }> {
  const entries = files.flatMap(({ file: name, bytes, format }) => {
    if (bytes === undefined) return [];
    const path = docker.temporaryFile(needsDecoding(bytes) ? decodeText(bytes, name) : bytes);
    return [format === undefined ? path : { path, format }];
  });
  if (entries.length === 0) return { variables: [], hasUnsetReference: false };
  const context = docker.temporaryFile(envFileText(known.filter((one) => one.file === DOT_ENV)));
  const read = (interpolating: string, env_file: typeof entries) => {
    const flags = [`--project-name=${stack}`, '--file=-', `--env-file=${interpolating}`];
    const input = JSON.stringify({ services: { s: { image: 'i', env_file } } });
    return docker.run(['compose', ...flags, 'config', '--format=json'], { input, variables: shell }, connection.signal);
  };
  const { code, out, err } = await read(context, entries);
  if (code !== 0) {
    // Compose is run again without any variables. If it fails then too, the files are not the cause, and that second
    // message is safe to show, because it cannot contain a value.
    const bare = await read(docker.temporaryFile(''), []);
    if (bare.code !== 0) throw invalid(`docker compose: ${messageOf(bare.err.trim())}`);
    const names = files.map((one) => one.file).join(', ');
    const where = /line \d+/.exec(err)?.[0] ?? 'it';
    throw invalid(
      `${names}: Compose cannot read ${where}: write NAME=value, close all quotes, and put a $ in single quotes`,
    );
  }
  const { environment = {} } = parseProject(out).services['s'] ?? {};
  const digests = new Map(files.flatMap(({ bytes }) => [...digestsIn(looseText(bytes))]));
  return {
    variables: Object.entries(environment).flatMap(([name, value]) =>
      value === null ? [] : { ...variableOf(file, name, value), fileDigests: [digests.get(name) ?? []].flat() },
    ),
    hasUnsetReference: err.includes('variable is not set'),
  };
}

/**
 * The files under `env_file` that git does not track, and whose variables are therefore worth storing in the swarm. A
 * tracked file comes with every checkout, and stored values would override later edits of it.
 */
export function untrackedFiles({ docker }: Pick<Toolchain, 'docker'>, byService: Named<readonly EnvFile[]>): EnvFile[] {
  const files = distinctFiles(byService).filter(({ file }) => file !== DOT_ENV);
  return files.filter(({ path }) => !docker.exists(path) || isUntracked(docker, path));
}

/** Whether this machine has the file, and git does not track it. */
export function isUntracked(docker: Toolchain['docker'], path: string): boolean {
  return docker.exists(path) && !docker.exists(`${path}/.`) && (docker.trackedIn(path)?.size ?? 0) === 0;
}

/** The env files of all services, each once. */
export function distinctFiles(byService: Named<readonly EnvFile[]>): EnvFile[] {
  return [
    ...new Map(Object.values(byService).flatMap((files) => files.map((one) => [one.path, one] as const))).values(),
  ];
}
