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
 * Refuses a preview that would get an untracked env file, or that needs values from the .env which Compose was not
 * given. Returns the absolute paths of the untracked files, which its builds must not get either.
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

  const ofIncludes = (await includedEnvFiles(deps, (await compose.files()) ?? [])).filter(isWithheld);
  for (const path of new Set(ofIncludes))
    refuse(path, 'an included project reads it', 'give that entry under include another env_file');

  const all = [join(directory, DOT_ENV), ...distinctFiles(byService).map(({ path }) => path), ...ofIncludes];
  const withheld = [...new Set(all)].filter(isWithheld);
  for (const path of withheld.filter((one) => isMounted(project, one)))
    refuse(path, 'a service mounts it', 'replace that mount with !override in a second Compose file');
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
async function includedEnvFiles(deps: Deps, files: readonly string[], seen = new Set<string>()): Promise<string[]> {
  const { parse } = await import('yaml');
  const found: string[] = [];
  for (const file of files.filter((one) => !seen.has(one) && deps.docker.exists(one))) {
    seen.add(file);
    const text = decodeText(await deps.machine.readFile(file, FILE_BYTES_MAX), file);
    if (!text.includes('include')) continue;
    const written = parse(text, { logLevel: 'silent', merge: true }) as { include?: (string | Include)[] } | null;
    const absolute = (paths: Include['path'] = []) => [paths].flat().map((path) => resolve(dirname(file), path));
    for (const entry of written?.include ?? []) {
      const { path, project_directory, env_file }: Include = typeof entry === 'string' ? { path: entry } : entry;
      const included = absolute(path);
      const [folder = dirname(included[0] ?? file)] = absolute(project_directory);
      found.push(...(env_file === undefined ? [join(folder, DOT_ENV)] : absolute(env_file)));
      found.push(...(await includedEnvFiles(deps, included, seen)));
    }
  }
  return found;
}
