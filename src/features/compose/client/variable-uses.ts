import {
  create,
  noteNotice,
  VariableUseSchema,
  VariableUsesSchema,
  type Notice,
  type StackVariable,
  type VariableUse,
  type VariableUses,
} from '../../../api/index.js';
import { argv, commandLine, listOf, looseText, oneLine } from '../../../base/index.js';
import { withPlainBraces } from '../../../specs/template-braces.js';
import { swarmctlFor } from '../../manager-address.js';
import { fingerprintOf, useOf, WHOLE_PROJECT, type Environment } from '../../variables/model/uses.js';
import { DOT_ENV, keyOf } from '../../variables/model/variables.js';
import { mapValues, type Project } from '../model/project.js';
import type { StackFile } from '../model/stack-file.js';
import { swarmName } from '../model/swarm-names.js';
import { variableReaders, type VariableReaders } from '../model/variable-readers.js';
import type { ProjectDeps } from './compose-cli.js';
import { namesOfFile, type EnvFile } from './project-variables.js';

/**
 * The limit on the size of the record of variable uses, counted in pairs of a variable and a service that reads it. The
 * record must fit into one transaction of the store, together with the deployment.
 */
const PAIRS_MAX = 4_000;

/** A project with all its services translated, also those that a deployment leaves out. */
interface Translation {
  readonly project: Project;
  readonly whole: StackFile;
}

/**
 * Makes the record of which service reads which variable, which is stored with the deployment. It also returns notes
 * about stored variables that nothing reads. There is no record if Compose cannot print the project before
 * interpolation, or if the record would be too large.
 */
export async function variableUses(
  deps: ProjectDeps,
  translation: Translation,
): Promise<{ readonly uses: VariableUses | undefined; readonly notes: readonly Notice[] }> {
  const { compose } = deps;
  const written = await compose.written();
  if (written.services === undefined) return { uses: undefined, notes: [] };
  const { variables: stored } = await compose.known();
  const readers = variableReaders({
    written,
    interpolating: compose.invocation.envFiles.map(textOf),
    envFiles: mapValues(await compose.serviceFiles(), (files) => files.map((one) => ({ ...one, text: textOf(one) }))),
    buildArguments: mapValues(written.services, (_, key) =>
      Object.keys(translation.project.services[swarmName(key)]?.build?.args ?? {}),
    ),
    stored,
  });
  const isSmall = readers.reduce((pairs, { services }) => pairs + Math.max(1, services.length), 0) <= PAIRS_MAX;
  const values = new Map((isSmall ? stored : []).map((one) => [keyOf(one), one]));
  const uses = readers.map((one) => recorded(deps, translation, one, values.get(keyOf(one))));
  const unused = stored.filter((one) => useOf(uses, one) === undefined);
  return {
    uses: isSmall ? create(VariableUsesSchema, { uses }) : undefined,
    notes: [...Map.groupBy(unused, ({ file }) => file)].map(([file, own]) => noteNotice(unusedNote(deps, file, own))),
  };
}

/** Whether the project itself reads the variable, or one of the services that this deployment changes. */
export function isReadByDeployment(
  { compose, services: named }: Pick<ProjectDeps, 'compose' | 'services'>,
  use: VariableUse | undefined,
): boolean {
  const isDeployed = (service: string): boolean =>
    named === undefined ||
    service === WHOLE_PROJECT ||
    named.some((key) => service === `${compose.invocation.stack}_${key}`);
  return use?.services.some(isDeployed) === true;
}

/**
 * Makes the record's entry for one variable. The entry of a stored variable has a fingerprint of the deployed value, by
 * which a later change of the stored value is detected.
 */
function recorded(
  { compose, machine, services: named }: Pick<ProjectDeps, 'compose' | 'machine' | 'services'>,
  { project, whole }: Translation,
  { file, name, services }: VariableReaders,
  stored: StackVariable | undefined,
): VariableUse {
  // Services whose profile is off are not listed. If only such services read the variable, it is recorded as read by
  // the whole project, so that it does not count as unused.
  const active = services.map(swarmName).filter((key) => key in whole.services);
  const names = active.map((key) => `${project.name}_${key}`);
  const isOnlyOfProject = services.length > 0 && active.length === 0;
  const use = create(VariableUseSchema, { file, name, services: isOnlyOfProject ? [WHOLE_PROJECT] : names });
  if (stored === undefined) return use;
  const { areEnvFilesGiven, envFiles } = compose.invocation;
  const inShell = file === DOT_ENV ? machine.environment[name] : undefined;
  const deployed = { ...stored, value: inShell ?? stored.value };
  const environments = (keys: readonly string[]) => keys.map((key) => environmentOf(whole, key));
  const leftOut = named === undefined ? [] : active.filter((key) => !named.includes(key));
  const isInGivenFile = file === DOT_ENV && areEnvFilesGiven && envFiles.some((one) => namesOfFile(one).includes(name));
  const isUncertain = isInGivenFile || fingerprintOf(deployed, environments(leftOut)).hasOtherPlaces;
  return { ...use, ...fingerprintOf(deployed, environments(active)), isUncertain };
}

function environmentOf({ services }: StackFile, key: string): Environment {
  const entries = Object.entries(services[key]?.environment ?? {});
  return new Map(entries.map(([name, value]) => [name, withPlainBraces(value ?? '')]));
}

function unusedNote(
  { compose, manager }: Pick<ProjectDeps, 'compose' | 'manager'>,
  file: string,
  unused: readonly StackVariable[],
): string {
  const names = listOf(
    unused.map(({ name }) => name),
    10,
  );
  const list = commandLine(argv`swarmctl stack env ls ${compose.invocation.stack}`, swarmctlFor(manager));
  return oneLine(`nothing reads these stored variables for ${file}: ${names}; see ${list}`);
}

function textOf({ bytes }: EnvFile): string {
  return looseText(bytes);
}
