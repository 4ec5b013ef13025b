// An env file that git does not track usually holds production's keys. A preview gets one only if `--env-file` names it.
import { dirname, join, resolve } from 'node:path';
import { decodeText, isWithin, shellWord } from '../../../base/index.js';
import { DOT_ENV } from '../../variables/model/variables.js';
import type { Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';
import { distinctFiles, FILE_BYTES_MAX, fileName, isUntracked, namesOfFile } from './project-variables.js';

type Deps = Pick<ProjectDeps, 'compose' | 'docker' | 'machine'>;

/** An entry under `include` in a Compose file. */
interface Include {
  readonly path?: string | readonly string[];
  readonly project_directory?: string;
  readonly env_file?: string | readonly string[];
}

/**
 * Refuses a preview that would get an untracked env file or secret, or that needs values from the .env which Compose was
 * not given. Returns the absolute paths of the untracked env files, which its builds must not get either.
 */
export async function checkPreviewEnvFiles(deps: Deps, project: Project, remarks: Remarks): Promise<readonly string[]> {
  const { compose, docker, machine } = deps;
  const { directory, envFiles, withheldFiles, areEnvFilesGiven } = compose.invocation;
  const named = new Set(envFiles.map(({ file }) => resolve(directory, file)));
  const isWithheld = (path: string): boolean => !named.has(path) && isUntracked(docker, path);
  const refuse = (path: string, use: string, otherwise: string): void => {
    const asTyped = fileName(machine.files.absolute('.'), path);
    remarks.refuse(
      fileName(directory, path),
      `git does not track this file, so it may hold production's keys, and ${use}: ${otherwise}. ` +
        `If the preview may have its values, add --env-file ${shellWord(asTyped)}`,
    );
  };

  if (!areEnvFilesGiven && withheldFiles.length > 0) {
    const unset = await compose.unsetVariables(namesWithoutValue(project));
    for (const file of withheldFiles) {
      const needed = namesOfFile(file).filter((name) => name === 'COMPOSE_FILE' || unset.includes(name));
      const remedy = 'set test values in the shell, or in a file that you name with --env-file';
      if (needed.length > 0) refuse(resolve(directory, file.file), `the preview needs ${needed.join(', ')}`, remedy);
    }
  }

  const byService = await compose.serviceFiles();
  const active = Object.keys(project.services).map((name) => compose.writtenName(name));
  const ofActive = distinctFiles(Object.fromEntries(active.map((name) => [name, byService[name] ?? []])));
  for (const { path } of ofActive.filter((one) => isWithheld(one.path)))
    refuse(path, 'a service has it as its env_file', 'replace that with env_file: !override in a second Compose file');

  const ofIncludes = (await includedEnvFiles(deps)).filter(isWithheld);
  for (const path of new Set(ofIncludes))
    refuse(path, 'an included project reads it', 'give that entry under include another env_file');

  const all = [join(directory, DOT_ENV), ...distinctFiles(byService).map(({ path }) => path), ...ofIncludes];
  const withheld = [...new Set(all)].filter(isWithheld);
  for (const path of withheld.filter((one) => isMounted(project, one)))
    refuse(path, 'a service mounts it', 'replace that mount with !override in a second Compose file');

  for (const [key, { file = '', found }] of Object.entries(project.secrets ?? {})) {
    // A secret from a variable has only a temporary file, and nothing was found for it.
    if (found === undefined || withheld.includes(file) || !isWithheld(file)) continue;
    remarks.refuse(
      `secrets.${key}`,
      `git does not track its file ${fileName(directory, file)}, so that may hold production's key: ` +
        `in a second Compose file, give the preview its own with ${key}: !override { environment: VARIABLE }`,
    );
  }
  return withheld;
}

/** The variables that services take over from the shell or .env, and that have no value there. */
function namesWithoutValue({ services }: Project): readonly string[] {
  return Object.values(services).flatMap(({ environment = {} }) =>
    Object.keys(environment).filter((name) => environment[name] === null),
  );
}

function isMounted({ services, secrets = {}, configs = {} }: Project, path: string): boolean {
  const binds = Object.values(services).flatMap(({ volumes = [] }) => volumes.filter(({ type }) => type === 'bind'));
  const payloads = [...Object.values(secrets), ...Object.values(configs)];
  return binds.some(({ source }) => source && isWithin(path, source)) || payloads.some(({ file }) => file === path);
}

/** The env files that Compose reads for the projects under `include`, whatever its flags say. It prints none of them. */
async function includedEnvFiles(deps: Deps): Promise<readonly string[]> {
  const { compose, docker, machine } = deps;
  const found: string[] = [];
  // The loop below also visits the files that `search` adds.
  const files = new Set(await compose.filesOnDisk());
  const search = async (text: string, folder: string): Promise<void> => {
    const absolute = (paths: Include['path'] = []) => [paths].flat().map((path) => resolve(folder, path));
    for (const { path, project_directory, env_file } of await includesIn(text)) {
      const included = absolute(path);
      const [home = dirname(included[0] ?? folder)] = absolute(project_directory);
      found.push(...(env_file === undefined ? [join(home, DOT_ENV)] : absolute(env_file)));
      for (const file of included) files.add(file);
    }
  };
  await search(compose.invocation.input ?? '', compose.invocation.directory);
  for (const file of files) {
    if (docker.exists(file))
      await search(decodeText(await machine.readFile(file, FILE_BYTES_MAX), file), dirname(file));
  }
  return found;
}

async function includesIn(text: string): Promise<readonly Include[]> {
  if (!text.includes('include')) return [];
  const { parse } = await import('yaml');
  const written = parse(text, { logLevel: 'silent', merge: true }) as { include?: (string | Include)[] } | null;
  return (written?.include ?? []).map((entry) => (typeof entry === 'string' ? { path: entry } : entry));
}
