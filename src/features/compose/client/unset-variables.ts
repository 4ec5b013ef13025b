import { DataLoss_Kind, stackOf, type DataLoss, type VariableUses } from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { lossOfKind } from '../../../specs/losses.js';
import { swarmctlFor } from '../../manager-address.js';
import { DOT_ENV } from '../../variables/model/variables.js';
import type { DeployTarget } from '../model/placement.js';
import type { ProjectDeps } from './compose-cli.js';
import { namesOfFile } from './project-variables.js';
import { isReadByDeployment } from './variable-uses.js';

/**
 * Finds the variables that had a value from the shell in the last deployment, and have none now. `shellNames`
 * is the list for the next deployment.
 */
export async function unsetVariableLosses(
  deps: Pick<ProjectDeps, 'compose' | 'machine' | 'manager' | 'services'>,
  uses: VariableUses | undefined,
  { services }: Pick<DeployTarget, 'services'>,
): Promise<{ readonly losses: readonly DataLoss[]; readonly shellNames: string[] }> {
  const { compose, machine, manager } = deps;
  const { stack } = compose.invocation;
  const known = await compose.known();
  const earlier = services.some(({ spec }) => stackOf(spec) === stack) ? known.shellNames : [];
  if (uses === undefined) return { losses: [], shellNames: [...earlier] };
  const read = uses.uses.filter((use) => use.file === DOT_ENV && use.services.length > 0);
  const isUnset = await whichAreUnset(deps);
  const unset = read.filter(({ name }) => earlier.includes(name) && isUnset(name));
  const losses = unset
    .filter((use) => isReadByDeployment(deps, use))
    .map(({ name }) => {
      const text = `${name} had a value in the last deployment, and has none now`;
      const store = commandLine(argv`swarmctl stack env set ${stack} ${name}`, swarmctlFor(manager));
      return lossOfKind(
        DataLoss_Kind.SETTING,
        name,
        text,
        `to keep it, set it in your shell, or store it with ${store}`,
      );
    });
  const untouched = unset.filter((use) => !isReadByDeployment(deps, use));
  const inShell = read.filter(({ name }) => machine.environment[name]);
  return { losses, shellNames: [...inShell, ...untouched].map(({ name }) => name).sort() };
}

/**
 * Returns a test for whether nothing sets a variable. An empty value in the shell counts as none, because that is what a
 * pipeline makes of a missing secret, and it overrides the others.
 */
export async function whichAreUnset({
  compose,
  machine,
}: Pick<ProjectDeps, 'compose' | 'machine'>): Promise<(name: string) => boolean> {
  const stored = (await compose.known()).variables.filter(({ file }) => file === DOT_ENV).map(({ name }) => name);
  const elsewhere = new Set([...stored, ...compose.invocation.envFiles.flatMap(namesOfFile)]);
  return (name) => (name in machine.environment ? !machine.environment[name] : !elsewhere.has(name));
}
