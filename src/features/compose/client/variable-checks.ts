import { create, UsedEnvFileSchema, type StackVariable, type UsedEnvFile } from '../../../api/index.js';
import { argv, commandLine, shellWord } from '../../../base/index.js';
import { swarmctlFor } from '../../manager-address.js';
import { differing, DOT_ENV, merged, variableOf } from '../../variables/model/variables.js';
import type { Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import { swarmName } from '../model/swarm-names.js';
import type { ProjectDeps } from './compose-cli.js';
import { distinctFiles, namesOfFile, parseEnvFiles, type EnvFile } from './project-variables.js';

/** Names the stored variables that have another value on this machine, and says which value counts. */
export async function noteOverrides(tools: ProjectDeps, remarks: Remarks): Promise<void> {
  const { compose, machine, manager } = tools;
  const { stack, envFiles, areEnvFilesGiven } = compose.invocation;
  const { variables: stored } = await compose.known();
  if (stored.length === 0) return;
  const read = async (file: string, files: readonly EnvFile[], known: readonly StackVariable[] = []) =>
    stored.some((one) => one.file === file)
      ? (await parseEnvFiles(tools, files, { stack, file, known })).variables
      : [];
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
}

/**
 * Refuses to lose values because this machine lacks an env file of the last deployment. Returns the files that the
 * next deployment is checked against.
 */
export async function checkEnvFiles(
  tools: ProjectDeps,
  project: Project,
  isFirst: boolean,
  remarks: Remarks,
): Promise<UsedEnvFile[]> {
  const { compose, manager } = tools;
  const { stack, envFiles, areEnvFilesGiven } = compose.invocation;
  const ofServices = distinctFiles(await compose.serviceFiles());
  const lacking = (isFirst ? [] : (await compose.known()).files).filter(({ file, interpolates }) =>
    interpolates
      ? !areEnvFilesGiven && envFiles.every((one) => one.file !== file)
      : ofServices.some((one) => one.file === file && one.bytes === undefined),
  );
  for (const used of lacking) {
    const lost = await lostNames(tools, project, used);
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
  const present = [...envFiles, ...ofServices].map((one) =>
    create(UsedEnvFileSchema, { file: one.file, interpolates: envFiles.includes(one), names: namesOfFile(one) }),
  );
  return [...lacking, ...present];
}

async function lostNames({ compose }: ProjectDeps, { services }: Project, used: UsedEnvFile): Promise<string[]> {
  if (!used.interpolates) {
    const users = Object.entries(await compose.serviceFiles()).flatMap(([name, files]) =>
      files.some(({ file }) => file === used.file) ? (services[swarmName(name)] ?? []) : [],
    );
    return used.names.filter((name) => users.some(({ environment }) => typeof environment?.[name] !== 'string'));
  }
  const passedOn = Object.values(services).flatMap(({ environment = {} }) =>
    Object.keys(environment).filter((name) => environment[name] === null),
  );
  const unset = await compose.defaulted(['COMPOSE_FILE', ...passedOn]);
  return used.names.filter((name) => unset.includes(name));
}
