import { create, UsedEnvFileSchema, type StackVariable, type UsedEnvFile } from '../../../api/index.js';
import { argv, commandLine, shellWord } from '../../../base/index.js';
import { swarmctlFor } from '../../manager-address.js';
import { differing, DOT_ENV, merged, variableOf } from '../../variables/model/variables.js';
import { deployedContainer, type DeployTarget } from '../model/placement.js';
import { namedServicesOf, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import { swarmName } from '../model/swarm-names.js';
import type { ComposeCli, ProjectDeps } from './compose-cli.js';
import { distinctFiles, namesOfFile, parseEnvFiles, type EnvFile } from './project-variables.js';

/**
 * Notes the stored variables that have another value in this machine's shell or env files, and says which value wins.
 * Returns the variables of the files that give way to stored ones.
 */
export async function noteOverrides(deps: ProjectDeps, remarks: Remarks): Promise<readonly StackVariable[]> {
  const { compose, machine, manager } = deps;
  const { stack, envFiles, areEnvFilesGiven } = compose.invocation;
  const { variables: stored } = await compose.known();
  if (stored.length === 0) return [];
  const read = async (file: string, files: readonly EnvFile[], known: readonly StackVariable[] = []) =>
    stored.some((one) => one.file === file) ? (await parseEnvFiles(deps, files, { stack, file, known })).variables : [];
  const note = (key: string, given: readonly StackVariable[], wins: boolean): void => {
    const names = differing(given, stored)
      .map(({ name }) => name)
      .join(', ');
    if (names === '') return;
    const remedy = `to change those, use ${swarmctlFor(manager)} stack env set`;
    if (wins) remarks.note('overriding-variable', key, `these override the stored values: ${names}`);
    else remarks.note('stored-variable', key, `the stored values of ${names} differ, and override it`, { remedy });
  };
  const shell = Object.entries(machine.environment).flatMap(([name, value]) =>
    value === undefined ? [] : variableOf(DOT_ENV, name, value),
  );
  note('your shell', shell, true);
  const local = await read(DOT_ENV, envFiles);
  note(areEnvFilesGiven ? '--env-file' : DOT_ENV, local, areEnvFilesGiven);
  const others = distinctFiles(await compose.serviceFiles()).filter(({ file }) => file !== DOT_ENV);
  const contents = await Promise.all(others.map((one) => read(one.file, [one], merged(local, stored))));
  for (const [at, { file }] of others.entries()) note(file, contents[at] ?? [], false);
  return [...(areEnvFilesGiven ? [] : local), ...contents.flat()];
}

/**
 * Refuses a deployment that would lose values, because this machine lacks an env file that the last deployment had.
 * Returns the env files to record in the swarm, against which the next deployment is checked.
 */
export async function checkEnvFiles(
  deps: ProjectDeps,
  project: Project,
  isFirst: boolean,
  remarks: Remarks,
): Promise<UsedEnvFile[]> {
  const { compose, manager } = deps;
  const { stack, envFiles, areEnvFilesGiven } = compose.invocation;
  const ofServices = distinctFiles(await compose.serviceFiles());
  const lacking = (isFirst ? [] : (await compose.known()).files).filter(({ file, interpolates }) =>
    interpolates
      ? !areEnvFilesGiven && envFiles.every((one) => one.file !== file)
      : ofServices.some((one) => one.file === file && one.bytes === undefined),
  );
  for (const used of lacking) {
    const lost = await lostNames(deps, project, used);
    if (lost.length === 0) continue;
    const { file, interpolates } = used;
    const store = commandLine(argv`swarmctl stack env import ${stack} ${file}`, swarmctlFor(manager));
    const bring = interpolates && file !== DOT_ENV ? `add --env-file ${shellWord(file)}` : 'copy the file here';
    const waive = interpolates ? `add --env-file ${shellWord(envFiles[0]?.file ?? '/dev/null')}` : 'create it empty';
    remarks.refuse(
      file,
      `the last deployment had this file, and without it ${lost.join(', ')} would become empty or fall back to defaults: ` +
        `${bring}, or run ${store} where it is. To deploy without these values, ${waive}`,
    );
  }
  const existing = [...envFiles, ...ofServices].map((one) =>
    create(UsedEnvFileSchema, { file: one.file, interpolates: envFiles.includes(one), names: namesOfFile(one) }),
  );
  return [...lacking, ...existing];
}

/** The variables of a missing env file that nothing else sets now. */
async function lostNames(
  { compose }: Pick<ProjectDeps, 'compose'>,
  { services }: Project,
  used: UsedEnvFile,
): Promise<string[]> {
  if (!used.interpolates) {
    const users = Object.entries(await compose.serviceFiles()).flatMap(([name, files]) =>
      files.some(({ file }) => file === used.file) ? (services[swarmName(name)] ?? []) : [],
    );
    return used.names.filter((name) => users.some(({ environment }) => typeof environment?.[name] !== 'string'));
  }
  const passedOn = Object.values(services).flatMap(({ environment = {} }) =>
    Object.keys(environment).filter((name) => environment[name] === null),
  );
  const unset = await compose.unsetVariables(['COMPOSE_FILE', ...passedOn]);
  return used.names.filter((name) => unset.includes(name));
}

/**
 * Under sudo, reports the unset variables about which Compose does not warn, because sudo may have removed them from
 * the user's environment. A variable that `environment` passes on without a value is refused, unless the deployed
 * service lacks it too. Variables that take their defaults get a note.
 */
export async function checkHiddenVariables(
  compose: Pick<ComposeCli, 'unsetVariables'>,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<void> {
  for (const namedService of namedServicesOf(project)) {
    const deployed = deployedContainer(namedService, deployTarget);
    for (const [name, value] of Object.entries(namedService.service.environment ?? {})) {
      if (value !== null) continue;
      const key = `services.${namedService.name}.environment.${name}`;
      const remedy = `use sudo --preserve-env=${name}, set it in .env, or remove it`;
      const runsWithout = deployed?.env.every((entry) => !entry.startsWith(`${name}=`)) === true;
      const text = `it is not set, and sudo hides the variables of your shell: ${remedy}`;
      if (runsWithout) remarks.note('hidden-variable', key, text);
      else remarks.refuse(key, text);
    }
  }
  const names = await compose.unsetVariables();
  if (names.length === 0) return;
  const remedy = `if your shell has other values, use sudo --preserve-env=${names.join(',')}`;
  remarks.note(
    'hidden-variable',
    'sudo',
    `these variables are not set, and take their defaults: ${names.join(', ')}; ${remedy}`,
  );
}
